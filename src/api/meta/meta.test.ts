import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { findCondition, isConditionTrue, removeCondition, setCondition } from "./conditions.ts";
import type { ConditionLike } from "./conditions.ts";
import { describeDifferences, semanticallyEqual } from "./equality.ts";
import { canonicalJson, fnv1a32, podTemplateHash } from "./hash.ts";
import { percentOf, resolveIntOrPercent } from "./intstr.ts";
import { formatKey, keyOf, parseKey } from "./keys.ts";
import { controllerOf, isControlledBy, newControllerRef } from "./owners.ts";

test("percentages are rounded up or down", async () => {
  expect(resolveIntOrPercent("25%", 10, "up")).toBe(3);
  expect(resolveIntOrPercent("25%", 10, "down")).toBe(2);
  expect(resolveIntOrPercent(4, 10, "down")).toBe(4);
  expect(resolveIntOrPercent("4", 10, "down")).toBeUndefined();
  expect(percentOf("0%")).toBe(0);
  await fc.assert(
    fc.property(fc.nat(200), fc.nat(1000), (percent, total) => {
      const up = resolveIntOrPercent(`${percent}%`, total, "up")!;
      const down = resolveIntOrPercent(`${percent}%`, total, "down")!;
      expect(up * 100).toBeGreaterThanOrEqual(percent * total);
      expect(down * 100).toBeLessThanOrEqual(percent * total);
      expect(up - down).toBeLessThanOrEqual(1);
    }),
  );
});

test("builds keys for objects with and without namespace", () => {
  expect(keyOf({ metadata: { name: "a", namespace: "n" } })).toBe("n/a");
  expect(keyOf({ metadata: { name: "a" } })).toBe("a");
  for (const key of ["n/a", "a"]) expect(formatKey(parseKey(key))).toBe(key);
});

test("a condition's lastTransitionTime changes only when its status changes", () => {
  const first = setCondition<ConditionLike>([], { type: "Ready", status: "False", reason: "A" }, "t1");
  const second = setCondition(first, { type: "Ready", status: "False", reason: "B" }, "t2");
  const third = setCondition(second, { type: "Ready", status: "True" }, "t3");
  expect([first, second, third].map((list) => list[0]?.lastTransitionTime)).toEqual(["t1", "t1", "t3"]);
  expect(findCondition(second, "Ready")?.reason).toBe("B");
  expect(isConditionTrue(third, "Ready")).toBe(true);
  expect(removeCondition(third, "Ready")).toEqual([]);
  expect(first[0]?.status).toBe("False");
});

test("compares controller references by UID", () => {
  const owner = { metadata: { name: "web", uid: "u1" } };
  const child = {
    metadata: { ownerReferences: [newControllerRef(owner, { apiVersion: "apps/v1", kind: "ReplicaSet" })] },
  };
  expect(controllerOf(child)).toEqual({
    apiVersion: "apps/v1",
    kind: "ReplicaSet",
    name: "web",
    uid: "u1",
    controller: true,
    blockOwnerDeletion: true,
  });
  expect(isControlledBy(child, owner)).toBe(true);
  expect(isControlledBy(child, { metadata: { name: "web", uid: "u2" } })).toBe(false);
});

test("hashes depend on everything except the order of keys", () => {
  expect(canonicalJson({ b: 1, a: [undefined, { d: null, c: "x" }], e: undefined })).toBe(
    '{"a":[null,{"c":"x","d":null}],"b":1}',
  );
  expect(fnv1a32("")).toBe(0x811c9dc5);
  expect(fnv1a32("foobar")).toBe(0xbf9cf968);
  const template = { spec: { containers: [{ name: "a", image: "b" }] } };
  const reordered = { spec: { containers: [{ image: "b", name: "a" }] } };
  expect(podTemplateHash(template)).toBe(podTemplateHash(reordered));
  expect(podTemplateHash(template)).toMatch(/^[bcdfghjklmnpqrstvwxz2456789]+$/);
  expect(podTemplateHash(template, 1)).not.toBe(podTemplateHash(template));
  expect(podTemplateHash(template, 1)).not.toBe(podTemplateHash(template, 2));
});

test.each([
  [{ readOnly: false, hostNetwork: false, name: "" }, {}, true],
  [{ list: [], nodeSelector: {} }, {}, true],
  [{ runAsNonRoot: false }, {}, false],
  [{ replicas: 0 }, {}, false],
  [{ emptyDir: {} }, {}, false],
  [{ labels: { a: "" } }, { labels: {} }, false],
  [{ args: [""] }, { args: [] }, false],
  [{ a: 1, b: 2 }, { b: 2, a: 1 }, true],
  [[1, 2], [2, 1], false],
  [{ a: [1] }, { a: { 0: 1 } }, false],
  [{ a: null }, {}, true],
])("%j and %j are equal: %p", (a, b, equal) => {
  expect(semanticallyEqual(a, b)).toBe(equal);
  expect(semanticallyEqual(b, a)).toBe(equal);
});

test("object equality is an equivalence relation", async () => {
  const value = fc.letrec((tie) => ({
    value: fc.oneof(
      fc.constantFrom<unknown>(null, false, true, 0, 1, "", "x"),
      fc.array(tie("value"), { maxLength: 2 }),
      fc.dictionary(fc.constantFrom("labels", "replicas", "name"), tie("value"), { maxKeys: 2 }),
    ),
  })).value;
  await fc.assert(
    fc.property(value, value, (a, b) => {
      expect(semanticallyEqual(a, structuredClone(a))).toBe(true);
      expect(semanticallyEqual(a, b)).toBe(semanticallyEqual(b, a));
    }),
  );
});

test("lists the fields that differ", () => {
  expect(describeDifferences({ a: [{ x: 1 }], b: 1 }, { a: [{ x: 2 }, { y: 3 }], b: 1 }, "spec")).toEqual([
    "spec.a[0].x: 1 → 2",
    'spec.a[1]: unset → {"y":3}',
  ]);
});
