import { expect, test } from "bun:test";
import type { Node } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { previousVersionOf, type Revision } from "./changes.ts";
import { outOfServicePatch, quickFixFor } from "./remedies.ts";

const key = "node.kubernetes.io/out-of-service";

test.each([
  ["agent rollout undo deployment/web -n shop", { type: "rollBack" }],
  [`agent taint node m3 ${key}=nodeshutdown:NoExecute`, { type: "outOfService", node: "m3", isOut: true }],
  [`agent taint node m3 ${key}-`, { type: "outOfService", node: "m3", isOut: false }],
  ["agent volume include m1:/srv", { type: "page", pageRef: { page: "feature", name: "volumes" } }],
  ["agent volume restore data -n shop", { type: "restoreVolume", namespace: "shop", claim: "data" }],
  ["agent volume restore m1:/srv", undefined],
] as const)("maps the remedy %s to a button", (command, remedy) => expect(quickFixFor(command)).toEqual(remedy));

test("removing a node's out-of-service taint keeps its other taints", () => {
  const other = { key: "gpu", effect: "NoSchedule" } as const;
  const node: Node = {
    metadata: liveMeta({ resourceVersion: "7" }),
    spec: { taints: [other, { key, effect: "NoExecute" }] },
  };
  expect(outOfServicePatch(node, false).body).toEqual({
    metadata: { resourceVersion: "7" },
    spec: { taints: [other] },
  });
});

test("a rollback skips revisions that were only restarts", () => {
  const revision = (number: number, image: string) => {
    const metadata = { annotations: { "kubectl.kubernetes.io/restartedAt": String(number) } };
    return { number, template: { metadata, spec: { containers: [{ name: "web", image }] } } } as unknown as Revision;
  };
  expect(previousVersionOf([revision(3, "b"), revision(2, "b"), revision(1, "a")])?.number).toBe(1);
  expect(previousVersionOf([revision(2, "a"), revision(1, "a")])).toBeUndefined();
});
