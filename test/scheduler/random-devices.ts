/** Random devices and ResourceClaims; some of the claims are allocated. */
import * as fc from "fast-check";
import type { DeviceRequest, ResourceClaim, ResourceSlice } from "#api/types/resource.v1.ts";
import { testClaim, testDriver, testRequest, testSlice } from "#control/scheduler/devices/test-devices.ts";

export interface RandomDevices {
  readonly slices: readonly ResourceSlice[];
  readonly claims: readonly ResourceClaim[];
}

export const claimNames = ["c1", "c2", "c3"] as const;

const model = fc.constantFrom("a", "b");
/** Selectors fail on a device without a model. */
const modelIfAny = fc.option(model, { freq: 12 });
const isModel = (name: string) => ({
  selectors: [{ cel: { expression: `device.attributes["${testDriver}"].model == "${name}"` } }],
});

const request: fc.Arbitrary<DeviceRequest> = fc.oneof(
  fc.record({ model, count: fc.constantFrom(1, 1, 2) }).map((drawn) => {
    return testRequest("r", { ...isModel(drawn.model), count: drawn.count });
  }),
  fc.constant({
    name: "r",
    firstAvailable: ["a", "b"].map((name) => ({ name, ...testRequest("", isModel(name)).exactly! })),
  }),
);

/** Each node has up to three devices, and the nodes of zone `a` share some more. */
export function randomDevices(
  nodeNames: readonly string[],
  namespaces: readonly string[],
): fc.Arbitrary<RandomDevices> {
  const devices = (most: number) =>
    fc.array(modelIfAny, { maxLength: most }).map((models) => {
      return models.map((each, at) => ({ name: `d${at}`, ...(each && { attributes: { model: { string: each } } }) }));
    });
  const isNear = { key: "zone", operator: "In" as const, values: ["a"] };
  const local = fc.tuple(...nodeNames.map(() => devices(3))).map((perNode) => {
    return perNode.map((each, at) => testSlice(nodeNames[at]!, each, { nodeName: nodeNames[at]! }));
  });
  const shared = devices(2).map((each) => {
    return testSlice("shared", each, { nodeSelector: { nodeSelectorTerms: [{ matchExpressions: [isNear] }] } });
  });
  const nodeName = fc.option(fc.constantFrom(...nodeNames));
  const claims = fc.tuple(...claimNames.map(() => fc.record({ request, nodeName, isUsed: fc.boolean() })));
  return fc.record({ local, shared, claims }).map((drawn) => ({
    slices: [...drawn.local, drawn.shared],
    claims: drawn.claims.flatMap((each, at) => {
      const { metadata, spec } = testClaim(claimNames[at]!, { requests: [each.request] });
      return namespaces.map((namespace) => allocated({ metadata: { ...metadata, namespace }, spec }, each));
    }),
  }));
}

function allocated(
  claim: ResourceClaim,
  { nodeName, isUsed }: { readonly nodeName: string | null; readonly isUsed: boolean },
): ResourceClaim {
  if (nodeName === null) return claim;
  const results = [{ request: "r", driver: testDriver, pool: nodeName, device: "d0" }];
  const isThere = { key: "metadata.name", operator: "In" as const, values: [nodeName] };
  const allocation = { devices: { results }, nodeSelector: { nodeSelectorTerms: [{ matchFields: [isThere] }] } };
  const reservedFor = isUsed ? [{ resource: "pods", name: "other", uid: "other" }] : [];
  return { ...claim, status: { allocation, reservedFor } };
}
