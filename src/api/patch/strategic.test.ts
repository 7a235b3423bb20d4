import { cloneJson, type JsonObject } from "#lib/base/index.ts";
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { resolveStructType } from "../schema/index.ts";
import { PatchError } from "./errors.ts";
import { applyStrategicMergePatch } from "./strategic.ts";
import { threeWayPatch } from "./three-way.ts";

const podSpec = resolveStructType("core/v1.PodSpec");
const deploymentSpec = resolveStructType("apps/v1.DeploymentSpec");
const objectMeta = resolveStructType("meta/v1.ObjectMeta");

const patched = (target: JsonObject, patch: JsonObject, type = podSpec): JsonObject =>
  applyStrategicMergePatch(cloneJson(target), patch, type);

const containers = (...list: JsonObject[]): JsonObject => ({ containers: list });
const a = { name: "a", image: "a:1" };
const b = { name: "b", image: "b:1" };
const c = { name: "c", image: "c:1" };

describe("applying", () => {
  const cases: [name: string, target: JsonObject, patch: JsonObject, expected: JsonObject][] = [
    [
      "list elements merge by key",
      containers(a, b),
      containers({ name: "b", image: "b:2" }),
      containers(a, { name: "b", image: "b:2" }),
    ],
    ["null deletes", { nodeName: "n", hostname: "h" }, { nodeName: null }, { hostname: "h" }],
    [
      "maps merge",
      { nodeSelector: { x: "1", y: "1" } },
      { nodeSelector: { x: "2" } },
      { nodeSelector: { x: "2", y: "1" } },
    ],
    [
      "atomic lists are replaced",
      { tolerations: [{ key: "a" }] },
      { tolerations: [{ key: "b" }] },
      { tolerations: [{ key: "b" }] },
    ],
    ["$patch: delete removes an element", containers(a, b), containers({ $patch: "delete", name: "a" }), containers(b)],
    ["$patch: replace replaces the list", containers(a, b), containers({ $patch: "replace" }, c), containers(c)],
    [
      "$patch: replace replaces an object",
      { nodeSelector: { x: "1" } },
      { nodeSelector: { $patch: "replace", y: "1" } },
      { nodeSelector: { y: "1" } },
    ],
    [
      "$patch: delete empties an object",
      { securityContext: { runAsUser: 1 } },
      { securityContext: { $patch: "delete" } },
      { securityContext: {} },
    ],
    ["directives without a target leave no trace", {}, containers({ $patch: "delete", name: "a" }, c), containers(c)],
    ["nulls without a target leave no trace", {}, { securityContext: { runAsUser: null } }, { securityContext: {} }],
    [
      "$setElementOrder sorts",
      containers(a, b, c),
      { "$setElementOrder/containers": [{ name: "c" }, { name: "a" }, { name: "b" }] },
      containers(c, a, b),
    ],
    [
      "elements only the server knows keep their place",
      containers(a, b),
      { "$setElementOrder/containers": [{ name: "b" }, { name: "c" }], containers: [c] },
      containers(a, b, c),
    ],
    [
      "$retainKeys clears the other sources of a volume",
      { volumes: [{ name: "v", emptyDir: {} }] },
      { volumes: [{ $retainKeys: ["name", "configMap"], name: "v", configMap: { name: "x" } }] },
      { volumes: [{ name: "v", configMap: { name: "x" } }] },
    ],
    ["fields the type does not have are set as they are", { x: { a: 1 } }, { x: { b: 1 } }, { x: { a: 1, b: 1 } }],
  ];
  for (const [name, target, patch, expected] of cases) {
    test(name, () => expect(patched(target, patch)).toEqual(expected));
  }

  test("lists of primitives merge as sets", () => {
    const target = { finalizers: ["a", "b"] };
    expect(patched(target, { finalizers: ["c"] }, objectMeta)).toEqual({ finalizers: ["c", "a", "b"] });
    expect(patched(target, { "$deleteFromPrimitiveList/finalizers": ["a"] }, objectMeta)).toEqual({
      finalizers: ["b"],
    });
    expect(patched(target, { "$setElementOrder/finalizers": ["b", "a"] }, objectMeta)).toEqual({
      finalizers: ["b", "a"],
    });
  });

  test("$retainKeys switches a Deployment's strategy type", () => {
    const target = { strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: 1 } } };
    const patch = { strategy: { $retainKeys: ["type"], type: "Recreate" } };
    expect(patched(target, patch, deploymentSpec)).toEqual({ strategy: { type: "Recreate" } });
  });

  const refused: [name: string, patch: JsonObject, code: 400 | 422][] = [
    ["an element without its key", containers({ image: "x" }), 400],
    ["an unknown directive", { securityContext: { $patch: "forget" } }, 422],
    ["keys that are not retained", { securityContext: { $retainKeys: ["runAsUser"], fsGroup: 1 } }, 400],
    [
      "a list in another order than it asks for",
      { "$setElementOrder/containers": [{ name: "a" }], containers: [c] },
      400,
    ],
    ["an order that is not a list", { "$setElementOrder/containers": { name: "a" } }, 400],
    ["lists in lists", containers([] as unknown as JsonObject), 422],
  ];
  for (const [name, patch, code] of refused) {
    test(`rejects ${name}`, () => {
      try {
        patched({ ...containers(a), securityContext: {} }, patch);
        expect.unreachable();
      } catch (error) {
        expect(error).toBeInstanceOf(PatchError);
        expect((error as PatchError).code).toBe(code);
      }
    });
  }
});

describe("creating patches", () => {
  test("a patch contains only the changes", () => {
    const input = {
      original: containers(a, b),
      modified: containers(a, { ...b, image: "b:2" }),
      current: containers(a, b),
    };
    expect(threeWayPatch(input, podSpec)).toEqual({
      containers: [{ name: "b", image: "b:2" }],
      "$setElementOrder/containers": [{ name: "a" }, { name: "b" }],
    });
  });

  test("the patch is empty if nothing changed", () => {
    const current = containers({ ...a, terminationMessagePath: "/dev/termination-log" }, c);
    expect(threeWayPatch({ original: containers(a), modified: containers(a), current }, podSpec)).toEqual({});
  });

  test("keeps a container added by another client and removes one that is no longer applied", () => {
    const input = { original: containers(a, b), modified: containers(b), current: containers(a, b, c) };
    const patch = threeWayPatch(input, podSpec);
    expect(patched(input.current, patch)).toEqual(containers(b, c));
  });

  test("list elements with duplicate merge keys are replaced as a whole", () => {
    const ports = [
      { containerPort: 53, protocol: "TCP" },
      { containerPort: 53, protocol: "UDP" },
    ];
    const input = { original: containers({ ...a, ports }), modified: containers({ ...a, ports: ports.slice(1) }) };
    const patch = threeWayPatch({ ...input, current: input.original }, podSpec);
    expect(patched(input.original, patch)).toEqual(input.modified);
  });

  const names = fc.constantFrom("a", "b", "c", "d", "e");
  const labels = fc.dictionary(names, names, { maxKeys: 4 });
  const env = fc.uniqueArray(fc.record({ name: names, value: names }), { selector: (each) => each.name, maxLength: 4 });
  const container = fc.record(
    {
      name: names,
      image: names,
      env,
      command: fc.array(names, { maxLength: 3 }),
      securityContext: fc.record({ runAsUser: fc.nat(3), privileged: fc.boolean() }, { requiredKeys: [] }),
    },
    { requiredKeys: ["name"] },
  );
  const volume = fc.oneof(
    fc.record({ name: names, emptyDir: fc.constant({}) }),
    fc.record({ name: names, configMap: fc.record({ name: names }) }),
  );
  const spec = fc.record(
    {
      containers: fc.uniqueArray(container, { selector: (each) => each.name, maxLength: 4 }),
      volumes: fc.uniqueArray(volume, { selector: (each) => each.name, maxLength: 4 }),
      nodeSelector: labels,
      hostname: names,
      tolerations: fc.array(fc.record({ key: names }), { maxLength: 3 }),
    },
    { requiredKeys: [] },
  );

  test("applying a two-way patch yields the target object", async () => {
    await fc.assert(
      fc.property(spec, spec, (left, right) => {
        const original = cloneJson(left) as JsonObject;
        const modified = cloneJson(right) as JsonObject;
        const patch = threeWayPatch({ original, modified, current: original }, podSpec);
        expect(patched(original, patch)).toEqual(modified);
      }),
      { numRuns: 1000 },
    );
  });

  test("a three-way patch sets all desired values and is idempotent", async () => {
    await fc.assert(
      fc.property(spec, spec, spec, (first, second, third) => {
        const [original, modified, current] = [first, second, third].map((each) => cloneJson(each) as JsonObject) as [
          JsonObject,
          JsonObject,
          JsonObject,
        ];
        const result = patched(current, threeWayPatch({ original, modified, current }, podSpec));
        expect(threeWayPatch({ original: modified, modified, current: result }, podSpec)).toEqual({});
        for (const key in modified) expect(result[key]).toBeDefined();
        for (const key in original) if (!(key in modified)) expect(result[key]).toBeUndefined();
      }),
      { numRuns: 1000 },
    );
  });
});
