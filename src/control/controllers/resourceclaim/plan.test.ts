import { expect, test } from "bun:test";
import { deviceFinalizer, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { claimFromTemplate, planResourceClaim } from "./plan.ts";

const pod = (name: string): Pod => ({
  metadata: { name, namespace: "ns", uid: `uid-${name}` },
  spec: { containers: [] },
});

test("a ResourceClaim created from a template is owned by its pod and records the pod claim name", () => {
  const spec = { devices: { requests: [{ name: "gpu", exactly: { deviceClassName: "gpu" } }] } };
  const template = {
    metadata: namespacedMeta({ name: "t" }),
    spec: { metadata: { labels: { team: "red" }, annotations: { why: "so" } }, spec },
  };
  const claim = claimFromTemplate(pod("p"), { name: "gpu", resourceClaimTemplateName: "t" }, template);
  expect(claim).toEqual({
    metadata: {
      generateName: "p-gpu-",
      namespace: "ns",
      labels: { team: "red" },
      annotations: { why: "so", "resource.kubernetes.io/pod-claim-name": "gpu" },
      finalizers: [deviceFinalizer],
      ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "p", uid: "uid-p", controller: true }],
    },
    spec,
  });
});

test("a ResourceClaim's generateName truncates both the pod name and the claim name", () => {
  const { metadata } = claimFromTemplate(
    pod("p".repeat(60)),
    { name: "c".repeat(20) },
    { metadata: namespacedMeta(), spec: { spec: {} } },
  );
  expect(metadata.generateName).toBe(`${"p".repeat(41)}-${"c".repeat(13)}`);
});

const allocation = { devices: { results: [{ request: "r", driver: "d", pool: "p", device: "x" }] } };
const user = (name: string) => ({ resource: "pods", name, uid: name });

function claim(users: readonly string[], metadata: KubeObject["metadata"] = {}): ResourceClaim {
  const finalizers = ["resource.kubernetes.io/delete-protection"];
  return {
    metadata: namespacedMeta({ finalizers, ...metadata }),
    spec: {},
    status: { allocation, reservedFor: users.map(user) },
  };
}

const owned = { ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "a", uid: "a", controller: true }] };
const deleted = { deletionTimestamp: "2026-01-01T00:00:00Z" };

const table: readonly (readonly [string, ResourceClaim, readonly string[], ReturnType<typeof planResourceClaim>])[] = [
  ["all of its consumers exist", claim(["a", "b"]), [], { isReleased: false, isUnneeded: false }],
  [
    "one of two consumers is gone",
    claim(["a", "b"]),
    ["a"],
    { status: { allocation, reservedFor: [user("b")], devices: undefined }, isReleased: false, isUnneeded: false },
  ],
  ["the last consumer is gone", claim(["a"]), ["a"], { status: {}, isReleased: true, isUnneeded: false }],
  ["the pod it was made for is done", claim(["a"], owned), ["a"], { status: {}, isReleased: true, isUnneeded: true }],
  ["no pod has used it yet", claim([]), [], { isReleased: false, isUnneeded: false }],
  ["it is deleted and unused", claim([], deleted), [], { status: {}, isReleased: true, isUnneeded: false }],
  ["it is deleted and in use", claim(["a"], deleted), [], { isReleased: false, isUnneeded: false }],
];
for (const [why, of, done, expected] of table) {
  test(`plans a ResourceClaim's cleanup when ${why}`, () =>
    expect(planResourceClaim(of, ({ uid }) => done.includes(uid))).toEqual(expected));
}
