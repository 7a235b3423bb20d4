import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import { expireCaches, expiryIntervalMs } from "#lib/cache/index.ts";
import { OwnerGraph, type GraphNode } from "./graph.ts";
import { planGarbageCollection, type OwnerState } from "./plan.ts";

const resource = { group: "", version: "v1", plural: "things", kind: "Thing", namespaced: true };
const at = "2026-01-01T00:00:00Z";

function node(uid: string, owners: readonly string[] = [], metadata: Partial<ObjectMeta> = {}): GraphNode {
  const ownerReferences = owners.map((each) => ({
    apiVersion: "v1",
    kind: "Thing",
    name: each.replace("!", ""),
    uid: each.replace("!", ""),
    // `!` after the name: blockOwnerDeletion.
    blockOwnerDeletion: each.endsWith("!"),
  }));
  return { resource, metadata: { name: uid, namespace: "default", uid, ownerReferences, ...metadata } };
}

const foreground = { deletionTimestamp: at, finalizers: ["foregroundDeletion"] };

function decide(of: GraphNode, states: Record<string, OwnerState> = {}, dependents: readonly GraphNode[] = []) {
  return planGarbageCollection({ node: of, dependents, stateOf: (owner) => states[owner.uid] ?? "absent" });
}

describe("planGarbageCollection", () => {
  const table: readonly (readonly [why: string, ReturnType<typeof decide>, object])[] = [
    ["no owners", decide(node("a")), { type: "keep" }],
    ["its owner exists", decide(node("a", ["o"]), { o: "present" }), { type: "keep" }],
    ["one owner is unknown", decide(node("a", ["o", "p"]), { o: "unknown", p: "absent" }), { type: "keep" }],
    [
      "its only owner is gone",
      decide(node("a", ["o"])),
      { type: "delete", propagation: "Background", unblockOwners: false },
    ],
    [
      "both owners are gone",
      decide(node("a", ["o", "p"])),
      { type: "delete", propagation: "Background", unblockOwners: false },
    ],
    [
      "its owner waits for it",
      decide(node("a", ["o!"]), { o: "waiting" }),
      { type: "delete", propagation: "Background", unblockOwners: false },
    ],
    [
      "its owner waits and it has dependents of its own",
      decide(node("a", ["o!"]), { o: "waiting" }, [node("b", ["a"])]),
      { type: "delete", propagation: "Foreground", unblockOwners: false },
    ],
    [
      "its owner waits for it and it would wait for its owner",
      decide(node("a", ["o!"]), { o: "waiting" }, [node("o", ["a!"], foreground)]),
      { type: "delete", propagation: "Foreground", unblockOwners: true },
    ],
    [
      "its owner is gone and it has dependents of its own",
      decide(node("a", ["o"]), {}, [node("b", ["a"])]),
      { type: "delete", propagation: "Background", unblockOwners: false },
    ],
    [
      "one owner waits and the other is gone",
      decide(node("a", ["o!", "p"]), { o: "waiting" }, [node("b", ["a"])]),
      { type: "delete", propagation: "Foreground", unblockOwners: false },
    ],
    [
      "foreground, blocked by a dependent that has another owner",
      decide(node("a", [], foreground), {}, [node("b", ["o", "a!"])]),
      { type: "wakeDependents", dependents: [node("b", ["o", "a!"])] },
    ],
    ["it is already being deleted", decide(node("a", ["o"], { deletionTimestamp: at })), { type: "keep" }],
    [
      "orphaning, with dependents",
      decide(node("a", [], { deletionTimestamp: at, finalizers: ["orphan"] }), {}, [node("b", ["a"])]),
      { type: "orphanDependents", dependents: [node("b", ["a"])] },
    ],
    [
      "orphaning, without dependents",
      decide(node("a", [], { deletionTimestamp: at, finalizers: ["orphan"] })),
      { type: "removeFinalizer", finalizer: "orphan" },
    ],
    [
      "foreground, no dependent blocks",
      decide(node("a", [], foreground), {}, [node("b", ["a", "o!"])]),
      { type: "removeFinalizer", finalizer: "foregroundDeletion" },
    ],
    [
      "foreground, blocked",
      decide(node("a", [], foreground), {}, [node("b", ["a!"])]),
      { type: "wakeDependents", dependents: [node("b", ["a!"])] },
    ],
  ];
  for (const [why, plan, expected] of table)
    test(`decides what to do with an object: ${why}`, () => expect(plan).toEqual(expected as never));

  test("an object is kept while one owner exists, and its reference to the deleted owner is removed", () => {
    for (const state of ["absent", "waiting"] as const) {
      const plan = decide(node("a", ["o", "p"]), { o: state, p: "present" });
      expect(plan.type === "setOwners" && plan.ownerReferences.map((each) => each.uid)).toEqual(["p"]);
    }
  });
});

describe("OwnerGraph", () => {
  test("deleting an object requeues its dependents and owners in foreground deletion", () => {
    const graph = new OwnerGraph();
    for (const each of [node("o"), node("a", ["o"]), node("b", ["o", "a"])]) graph.put(each);
    expect(graph.dependentsOf("o").map((each) => each.metadata.uid)).toEqual(["a", "b"]);
    expect(graph.delete("o")).toEqual(["a", "b"]);
    expect([graph.isAbsent("o"), graph.isAbsent("a")]).toEqual([true, false]);
  });

  test("duplicate owner references are tolerated", () => {
    const graph = new OwnerGraph();
    graph.put(node("a", ["o", "o!"]));
    expect([graph.delete("a"), graph.dependentsOf("o")]).toEqual([[], []]);
  });

  test.each([
    [9, true],
    [11, false],
  ])("an absent owner is still cached after %d minutes: %p", (minutes, isRemembered) => {
    const graph = new OwnerGraph();
    graph.noteAbsent("o");
    for (let ms = 0; ms < minutes * 60_000; ms += expiryIntervalMs) expireCaches();
    expect(graph.isAbsent("o")).toBe(isRemembered);
  });

  test("an update with unchanged ownerReferences and finalizers requeues nothing", () => {
    const graph = new OwnerGraph();
    expect(graph.put(node("a", ["o"]))).toEqual(["a"]);
    expect(graph.put(node("a", ["o"], { labels: { x: "y" }, resourceVersion: "9" }))).toEqual([]);
    expect(graph.get("a")!.metadata.resourceVersion).toBe("9");
  });

  test("an owner in foreground deletion is requeued when a dependent is removed", () => {
    const graph = new OwnerGraph();
    graph.put(node("o", [], foreground));
    graph.put(node("a", ["o!"]));
    expect(graph.put(node("a"))).toEqual(["a", "o"]);
    graph.put(node("b", ["o!"]));
    expect(graph.delete("b")).toEqual(["o"]);
  });

  test("after any sequence of changes the dependents match the owner references", async () => {
    const uids = ["a", "b", "c", "d"];
    const step = fc.record({ uid: fc.constantFrom(...uids), owners: fc.subarray(uids), remove: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const graph = new OwnerGraph();
        const model = new Map<string, readonly string[]>();
        for (const { uid, owners, remove } of steps) {
          if (remove) {
            graph.delete(uid);
            model.delete(uid);
          } else {
            graph.put(node(uid, owners));
            model.set(uid, owners);
          }
          for (const owner of uids) {
            const expected = [...model].filter(([, of]) => of.includes(owner)).map(([each]) => each);
            expect(
              graph
                .dependentsOf(owner)
                .map((each) => each.metadata.uid!)
                .sort(),
            ).toEqual(expected.sort());
          }
        }
      }),
    );
  });
});
