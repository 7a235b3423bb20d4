import { expect, test } from "bun:test";
import type { DiscoveredResource } from "#api/client/index.ts";
import { mergeDiscoveredKinds } from "./served-kinds.ts";

const kind = (group: string, version: string, plural = "things"): DiscoveredResource => ({
  group,
  version,
  plural,
  kind: "Thing",
  namespaced: true,
  singular: "thing",
  shortNames: [],
  categories: [],
  verbs: [],
});

const kindsAfter = (...rounds: { served: readonly DiscoveredResource[]; stale?: readonly string[] }[]) => {
  let known: ReadonlyMap<string, DiscoveredResource> = new Map();
  for (const { served, stale = [] } of rounds) known = mergeDiscoveredKinds(known, served, new Set(stale));
  return [...known.values()].map(({ group, version, plural }) => `${plural}.${version}.${group}`);
};

const v1 = kind("a", "v1");
const v2 = kind("a", "v2");

test("each kind is listed once, in its preferred version", () => {
  expect(kindsAfter({ served: [v2, v1, kind("b", "v1"), kind("a", "v1", "others")] })).toEqual([
    "things.v2.a",
    "things.v1.b",
    "others.v1.a",
  ]);
});

test("a kind keeps its version while that version is served", () => {
  expect(kindsAfter({ served: [v1] }, { served: [v2, kind("a", "v1")] })).toEqual(["things.v1.a"]);
  expect(kindsAfter({ served: [v1] }, { served: [v2] })).toEqual(["things.v2.a"]);
});

test("a kind that is missing from discovery is removed, unless its group is stale", () => {
  expect(kindsAfter({ served: [v1] }, { served: [] })).toEqual([]);
  expect(kindsAfter({ served: [v1] }, { served: [], stale: ["a/v1"] })).toEqual(["things.v1.a"]);
});
