import { expect, test } from "bun:test";
import { defineResource, type ResourceDefinition } from "#api/index.ts";
import { ApiScheme } from "./scheme.ts";

const define = (group: string, plural: string, version = "v1"): ResourceDefinition =>
  defineResource({
    group,
    version,
    kind: `Kind of ${plural}`,
    plural,
    namespaced: true,
    type: "core/v1.Pod",
    columns: [],
  });

const pods = define("", "pods");
const jobs = define("batch", "jobs");
const catalogue = (): ApiScheme => new ApiScheme([pods, jobs]);
const names = (definitions: readonly ResourceDefinition[]) =>
  definitions.map(({ group, version, plural }) => `${plural}.${version}.${group}`);

test("resource definitions are added and removed by source, in group order", () => {
  const versions = catalogue();
  versions.replace("b", [define("b.example", "bees"), define("b.example", "bees", "v2")]);
  versions.replace("a", [define("a.example", "ants")]);
  const everything = ["pods.v1.", "jobs.v1.batch", "ants.v1.a.example", "bees.v1.b.example", "bees.v2.b.example"];
  expect(names(versions.all)).toEqual(everything);
  const bees = { group: "b.example", version: "v2", resource: "bees" };
  expect(versions.find(bees)?.version).toBe("v2");
  expect(versions.findKind("b.example/v1", "Kind of bees")?.version).toBe("v1");
  versions.replace("b", []);
  expect([versions.find(bees), versions.groups.get("b.example")]).toEqual([undefined, undefined]);
  expect(names(versions.all)).toEqual(everything.slice(0, 3));
});

test("an array of definitions is replaced only if it changes", () => {
  const versions = catalogue();
  const ants = [define("a.example", "ants")];
  versions.replace("a", ants);
  const { all, groups } = versions;
  versions.replace("a", [...ants]);
  expect([versions.all === all, versions.groups === groups]).toEqual([true, true]);
  versions.replace("b", [define("b.example", "bees")]);
  expect(versions.all).not.toBe(all);
  expect(versions.groups.get("a.example")).toBe(groups.get("a.example"));
  expect(names(all)).toEqual(["pods.v1.", "jobs.v1.batch", "ants.v1.a.example"]);
});

test("`whenGone` is called after the resource definition is removed", () => {
  const versions = catalogue();
  const first = define("a.example", "ants");
  const second = define("a.example", "ants", "v2");
  versions.replace("a", [first, second]);
  const heard: unknown[] = [];
  const note = (name: string) => () => heard.push([name, names(versions.groups.get("a.example") ?? [])]);
  versions.whenGone(first, note("first"));
  versions.whenGone(second, note("second"));
  versions.whenGone(second, note("cancelled"))();
  versions.replace("a", [second]);
  expect(heard).toEqual([["first", ["ants.v2.a.example"]]]);
  versions.replace("a", []);
  expect(heard.slice(1)).toEqual([["second", []]]);
});

test("a built-in resource cannot be replaced", () => {
  const versions = catalogue();
  versions.replace("x", [define("batch", "jobs"), define("batch", "jobs", "v7"), define("batch", "races")]);
  expect(names(versions.all)).toEqual(["pods.v1.", "jobs.v1.batch", "races.v1.batch"]);
  versions.replace("x", []);
  expect(versions.find({ group: "batch", version: "v1", resource: "jobs" })).toBe(jobs);
  expect(versions.isStorage(jobs)).toBe(true);
});
