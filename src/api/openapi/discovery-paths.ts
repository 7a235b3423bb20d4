/** Non-resource paths: discovery, the version, and the ServiceAccount token keys. */
import type { ResourceDefinition } from "../kinds/resource-definition.ts";
import type { OpenApiOperation, PathItem, OpenApiSchema } from "./dialect.ts";
import { builtInMediaTypes, groupVersionPath, openApiTagOf, upperFirst } from "./paths.ts";
import type { SchemaCollector } from "./schemas.ts";

export interface DiscoveryPath {
  /** The path is also the name of its v3 document. */
  readonly path: string;
  item(schemas: SchemaCollector): PathItem;
}

/** As upstream, the documents do not describe the discovery of custom resources. */
export function discoveryPaths(served: readonly ResourceDefinition[]): readonly DiscoveryPath[] {
  const resources = served.filter(({ custom }) => custom === undefined);
  const groups = [...new Set(resources.map(({ group }) => group))];
  const byPath = new Map(resources.map((resource) => [groupVersionPath(resource), resource]));
  const api = (type: string) => (schemas: SchemaCollector) => schemas.ref(`meta/v1.${type}`);
  const text = (): OpenApiSchema => ({ type: "string" });
  return [
    discovery("api", { id: "getCoreAPIVersions", tag: "core" }, api("APIVersions")),
    discovery("apis", { id: "getAPIVersions", tag: "apis" }, api("APIGroupList")),
    ...groups
      .filter((group) => group !== "")
      .map((group) => {
        const tag = openApiTagOf(group);
        return discovery(`apis/${group}`, { id: `get${upperFirst(tag)}APIGroup`, tag }, api("APIGroup"));
      }),
    ...[...byPath].map(([path, { group, version }]) => {
      const tag = openApiTagOf(group);
      const id = `get${upperFirst(tag)}${upperFirst(version)}APIResources`;
      return discovery(path, { id, tag: `${tag}_${version}` }, api("APIResourceList"));
    }),
    discovery("version", { id: "getCodeVersion", tag: "version", types: json }, (schemas) => schemas.versionInfo()),
    discovery(
      ".well-known/openid-configuration",
      { id: "getServiceAccountIssuerOpenIDConfiguration", tag: "WellKnown", types: json, consumes: [] },
      text,
    ),
    discovery(
      "openid/v1/jwks",
      { id: "getServiceAccountIssuerOpenIDKeyset", tag: "openid", types: ["application/jwk-set+json"], consumes: [] },
      text,
    ),
  ];
}

const json = ["application/json"];

interface Labels {
  readonly id: string;
  readonly tag: string;
  readonly types?: readonly string[];
  readonly consumes?: readonly string[];
}

function discovery(
  path: string,
  { id, tag, types = builtInMediaTypes, consumes = types }: Labels,
  result: (schemas: SchemaCollector) => OpenApiSchema,
): DiscoveryPath {
  const get = (schemas: SchemaCollector): OpenApiOperation => ({
    id,
    tag,
    parameters: [],
    consumes,
    results: types,
    result: result(schemas),
  });
  return { path, item: (schemas) => ({ parameters: [], operations: { get: get(schemas) } }) };
}
