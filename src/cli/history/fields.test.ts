import { describe, expect, test } from "bun:test";
import { changedFieldManagers, blame, fieldChangesBetween, type ObjectVersion } from "./fields.ts";

const container = (name: string, image: string) => ({ name, image });

function version(revision: number, spec: object, managers: Readonly<Record<string, string>> = {}): ObjectVersion {
  const managedFields = Object.entries(managers).map(([manager, time]) => ({ manager, time }));
  const metadata = { name: "web", resourceVersion: String(revision), managedFields };
  return { revision: String(revision), time: `t${revision}`, object: { metadata, spec } as never };
}

test("field paths identify list elements by their key field", () => {
  const before = version(1, { replicas: 2, containers: [container("a", "x:1"), container("b", "y:1")] });
  const after = version(2, {
    replicas: 2,
    containers: [container("b", "y:2"), container("c", "z:1")],
    args: ["1", "2"],
  });
  expect(fieldChangesBetween(before.object, after.object)).toEqual([
    { path: "spec.containers[name=a].name", before: "a", after: undefined },
    { path: "spec.containers[name=a].image", before: "x:1", after: undefined },
    { path: "spec.containers[name=b].image", before: "y:1", after: "y:2" },
    { path: "spec.containers[name=c].name", before: undefined, after: "c" },
    { path: "spec.containers[name=c].image", before: undefined, after: "z:1" },
    { path: "spec.args", before: undefined, after: '["1","2"]' },
  ]);
});

test("blame attributes a re-added field to the revision that re-added it", () => {
  const made = version(1, { replicas: 1, paused: true }, { kubectl: "1" });
  const scaled = version(2, { replicas: 2 }, { kubectl: "1", autoscaler: "2" });
  const paused = version(3, { replicas: 2, paused: true }, { kubectl: "3", autoscaler: "2" });
  const lines = blame([paused, scaled, made]).map(
    ({ path, value, since, by }) => `${since.revision} ${by} ${path}=${value}`,
  );
  expect(lines).toEqual(["1 kubectl metadata.name=web", "2 autoscaler spec.replicas=2", "3 kubectl spec.paused=true"]);
});

test("blame resets after a deletion, and is empty for a deleted object", () => {
  const made = version(1, { a: 1 });
  const deleted: ObjectVersion = { revision: "2", time: "t2" };
  const again = version(3, { a: 1 });
  expect(blame([again, deleted, made]).map(({ since }) => since.revision)).toEqual(["3", "3"]);
  expect(blame([deleted, made])).toEqual([]);
  expect(changedFieldManagers(again, deleted)).toBe("-");
});

describe("change attribution", () => {
  const replicas = { "f:replicas": {} };
  const paused = { "f:paused": {} };
  const image = (name: string) => ({ "f:containers": { [`k:{"name":"${name}"}`]: { ".": {}, "f:image": {} } } });

  /** Without `time`, all writes were in the same second. */
  function managed(
    spec: object,
    managers: Readonly<Record<string, object>>,
    time: Record<string, string> = {},
  ): ObjectVersion {
    const managedFields = Object.entries(managers).map(([manager, fields]) => ({
      manager,
      time: time[manager] ?? "0",
      fieldsV1: { "f:spec": fields },
    }));
    return { revision: "1", time: "t", object: { metadata: { managedFields }, spec } as never };
  }

  test("ignores the field manager that lost ownership", () => {
    const applied = managed({ replicas: 1, paused: true }, { apply: { ...paused, ...replicas } });
    const scaled = managed({ replicas: 2, paused: true }, { scale: replicas, apply: paused });
    expect(changedFieldManagers(scaled, applied)).toBe("scale");
  });

  test("finds the field manager even if managedFields is unchanged", () => {
    const managers = { one: image("a"), other: image("b") };
    const before = managed({ containers: [container("a", "x:1"), container("b", "y:1")] }, managers);
    const after = managed({ containers: [container("b", "y:2"), container("a", "x:1")] }, managers);
    expect(changedFieldManagers(after, before)).toBe("other");
  });

  test("ignores the owner of a map or set that another field manager added to", () => {
    const first = { "f:labels": {}, "f:finalizers": { ".": {}, 'v:"a"': {} } };
    const second = { "f:labels": { "f:b": {} }, "f:finalizers": { 'v:"b"': {} } };
    const before = managed({ labels: {}, finalizers: ["a"] }, { first });
    const after = managed({ labels: { b: "1" }, finalizers: ["a", "b"] }, { first, second });
    expect(changedFieldManagers(after, before)).toBe("second");
  });

  test("attributes a removal to the field manager whose timestamp changed, if any", () => {
    const before = managed({ replicas: 1, paused: true }, { apply: { ...paused, ...replicas } });
    expect(changedFieldManagers(managed({ replicas: 1 }, { apply: replicas }, { apply: "1" }), before)).toBe("apply");
    expect(changedFieldManagers(managed({ replicas: 1 }, { apply: replicas }), before)).toBe("-");
  });
});
