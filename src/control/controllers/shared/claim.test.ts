import { expect, test } from "bun:test";
import { selectorFromLabels } from "#api/index.ts";
import { claimChildren } from "./claim.ts";
import { testPod } from "./test-objects.ts";

const owner = { metadata: { name: "rs", uid: "me" } };
const owned = (by: string) => [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: by, uid: by, controller: true }];

function claim(of: typeof owner & { metadata: { deletionTimestamp?: string } }) {
  const selector = selectorFromLabels({ app: "a" });
  const other = { app: "b" };
  const children = [
    ["mine", {}, "me"],
    ["mine-leaving", { deleting: true }, "me"],
    ["mine-relabelled", { labels: other }, "me"],
    ["orphan", {}, undefined],
    ["orphan-leaving", { deleting: true }, undefined],
    ["orphan-other", { labels: other }, undefined],
    ["other", {}, "them"],
  ] as const;
  const pods = children.map(([name, input, by]) => {
    const pod = testPod(name, input);
    if (by) pod.metadata.ownerReferences = owned(by);
    return pod;
  });
  const result = claimChildren(of, selector, pods);
  const names = (of: readonly { metadata: { name?: string } }[]) => of.map((each) => each.metadata.name);
  return { owned: names(result.owned), adopt: names(result.adopt), release: names(result.release) };
}

test("the selector decides which pods are owned, adopted and released", () => {
  expect(claim(owner)).toEqual({ owned: ["mine", "mine-leaving"], adopt: ["orphan"], release: ["mine-relabelled"] });
});

test("an owner that is being deleted neither adopts nor releases", () => {
  const leaving = { metadata: { ...owner.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" } };
  expect(claim(leaving)).toEqual({ owned: ["mine", "mine-leaving"], adopt: [], release: [] });
});
