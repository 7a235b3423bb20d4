import { expect, test } from "bun:test";
import { defineResource, resources, type ResourceDefinition } from "#api/index.ts";
import { ApiScheme } from "../registry/scheme.ts";
import {
  aggregatedDiscovery,
  apiGroup,
  apiGroupList,
  apiResourceList,
  prioritizedVersionsOf,
  type DiscoverySource,
} from "./documents.ts";

const source = sourceOf(resources);

function sourceOf(definitions: readonly ResourceDefinition[]): DiscoverySource {
  return { catalogue: new ApiScheme(definitions), serverAddress: "192.0.2.1:6443", remotes: [] };
}

test("legacy and aggregated discovery list the same resources", () => {
  const legacy = new Set<string>();
  for (const { group, version } of resources) {
    for (const { name } of apiResourceList(source, { group, version })!.resources)
      legacy.add(`${group}/${version}/${name}`);
  }
  type Item = {
    metadata: { name?: string };
    versions: { version: string; resources: { resource: string; subresources?: { subresource: string }[] }[] }[];
  };
  const items = (["core", "groups"] as const).flatMap(
    (which) => (aggregatedDiscovery(source, which, "v2", () => undefined) as { items: Item[] }).items,
  );
  const modern = items.flatMap(({ metadata, versions }) =>
    versions.flatMap(({ version, resources: list }) =>
      list.flatMap(({ resource, subresources = [] }) =>
        ["", ...subresources.map((each) => `/${each.subresource}`)].map(
          (suffix) => `${metadata.name ?? ""}/${version}/${resource}${suffix}`,
        ),
      ),
    ),
  );
  expect(modern.sort()).toEqual([...legacy].sort());
});

test("the preferred version of a group is one of its versions", () => {
  for (const { name, preferredVersion, versions } of apiGroupList(source).groups) {
    expect(versions).toContainEqual(preferredVersion!);
    expect(apiGroup(source, name)?.name).toBe(name);
  }
  expect([
    apiGroup(source, "nowhere"),
    apiGroup(source, ""),
    apiResourceList(source, { group: "", version: "v9" }),
  ]).toEqual([undefined, undefined, undefined]);
});

test("versions are ordered by stability, then newest first", () => {
  const versions = ["v1beta1", "v2", "v1alpha1", "v10", "v1", "v2beta2"];
  const list = versions.map((version) =>
    defineResource({ group: "g", version, kind: "K", plural: "ks", namespaced: true, type: "x", columns: [] }),
  );
  expect(prioritizedVersionsOf(sourceOf(list), "g")).toEqual(["v10", "v2", "v1", "v2beta2", "v1beta1", "v1alpha1"]);
});
