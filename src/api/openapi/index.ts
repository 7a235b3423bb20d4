/**
 * The API's OpenAPI documents: for v3 an index and one document per group version, and for v2 a single document. They
 * are built from the resource definitions and type data on first request, and cached as bytes.
 */
import { kubernetesTag } from "../release.ts";
import { canonicalJson, fnv1a32 } from "../meta/hash.ts";
import type { ResourceDefinition } from "../kinds/resource-definition.ts";
import { typeDataText } from "../schema/type-data.ts";
import { descriptionsText } from "./descriptions.ts";
import type { OpenApiDialect, OpenApiSchema } from "./dialect.ts";
import { type DiscoveryPath, discoveryPaths } from "./discovery-paths.ts";
import { groupVersionPath, openApiPathsOf } from "./paths.ts";
import { joinOpenApiV2, type OpenApiV2, OpenApiV2Part, type OpenApiSections, withoutDuplicateNames } from "./parts.ts";
import { SchemaCollector } from "./schemas.ts";
import { createOpenApiV2 } from "./v2.ts";
import { openApiV3 } from "./v3.ts";

export { type AggregatedOpenApi, mergeOpenApiV2 } from "./merge.ts";
export type { OpenApiV2 } from "./parts.ts";

export interface OpenApiV3 {
  /** Returns the JSON body of `/openapi/v3`. */
  index(): Uint8Array;
  /**
   * Returns the body of `/openapi/v3/<path>`. `path` is `api/v1`, `apis/apps/v1`, `version`, and so on. Returns
   * undefined if it is not served.
   */
  document(path: string): OpenApiDocument | undefined;
}

export interface OpenApiDocument {
  /** The document as JSON. */
  readonly bytes: Uint8Array;
  /** The hash changes with the content. Responses to requests with `?hash=` can be cached without expiry. */
  readonly hash: string;
}

/** Increment this when the documents change without a change to the types, because clients cache them by hash. */
const FORMAT = 5;

/**
 * `documents` holds the results of an earlier call, by path. Unchanged documents are reused, and the rest are removed
 * from the map.
 */
export function buildOpenApiV3(
  resources: readonly ResourceDefinition[],
  version = kubernetesTag,
  documents = new Map<string, OpenApiDocument>(),
): OpenApiV3 {
  const contents = new Map([...contentsByPath(resources)].toSorted(([a], [b]) => (a < b ? -1 : 1)));
  const groupVersions = groupVersionsOf(resources);
  const hashes = once(() => new Map([...contents].map(([path, own]) => [path, hashOf(own, version)])));
  for (const path of [...documents.keys()]) if (!contents.has(path)) documents.delete(path);

  const index = once(() =>
    encode({
      paths: Object.fromEntries(
        [...hashes()].map(([path, hash]) => [path, { serverRelativeURL: `/openapi/v3/${path}?hash=${hash}` }]),
      ),
    }),
  );
  const document = (path: string): OpenApiDocument | undefined => {
    const own = contents.get(path);
    if (!own) return undefined;
    const hash = hashes().get(path)!;
    const known = documents.get(path);
    if (known?.hash === hash) return known;
    const bytes = encode(buildDocument(openApiV3, own, { groupVersions, version }));
    const built = { bytes, hash };
    documents.set(path, built);
    return built;
  };
  return { index, document };
}

/**
 * `known` holds the parts from an earlier call, by name. Unchanged parts are reused, and the rest are removed from the
 * map.
 */
export function buildOpenApiV2(
  resources: readonly ResourceDefinition[],
  version = kubernetesTag,
  known = new Map<string, OpenApiV2Part>(),
): OpenApiV2 {
  const groupVersions = groupVersionsOf(resources);
  const byPart = Map.groupBy(resources, ({ group, custom }) => `${custom ? "custom " : ""}${group}`);
  for (const name of [...known.keys()]) if (!byPart.has(name)) known.delete(name);
  const partOf = (name: string, own: readonly ResourceDefinition[], others: readonly OpenApiV2Part[]) => {
    const contents = { resources: own, discovery: discoveryPaths(own) };
    const hash = hashOf(contents, version);
    const before = known.get(name);
    if (before?.hash === hash) return before;
    const build = () => buildDocument(createOpenApiV2(), contents, { groupVersions, version }) as OpenApiSections;
    const part = new OpenApiV2Part(hash, () => withoutDuplicateNames(build(), others));
    known.set(name, part);
    return part;
  };
  const builtIn: OpenApiV2Part[] = [];
  const parts: OpenApiV2Part[] = [];
  for (const [name, own] of byPart) {
    const part = partOf(name, own, [...builtIn]);
    if (own[0].custom === undefined) builtIn.push(part);
    parts.push(part);
  }
  const hash = hashOf({ resources, discovery: discoveryPaths(resources) }, version);
  return joinOpenApiV2({ version, hash, parts });
}

interface Contents {
  readonly resources: readonly ResourceDefinition[];
  readonly discovery: readonly DiscoveryPath[];
}

interface ServedApi {
  readonly version: string;
  readonly groupVersions: readonly GroupVersion[];
}

interface GroupVersion {
  readonly group: string;
  readonly version: string;
}

function contentsByPath(resources: readonly ResourceDefinition[]): ReadonlyMap<string, Contents> {
  const byPath = Map.groupBy(resources, groupVersionPath);
  const discovery = Map.groupBy(discoveryPaths(resources), ({ path }) => path);
  const paths = [...discovery.keys(), ...byPath.keys()];
  return new Map(
    paths.map((path) => [path, { resources: byPath.get(path) ?? [], discovery: discovery.get(path) ?? [] }]),
  );
}

/**
 * Kinds that all groups share (DeleteOptions) list the built-in group versions only. Otherwise all documents would
 * change with every new custom resource.
 */
function groupVersionsOf(resources: readonly ResourceDefinition[]): readonly GroupVersion[] {
  const builtIn = resources.filter(({ custom }) => custom === undefined);
  const byPath = new Map(builtIn.map((each) => [groupVersionPath(each), each]));
  return [...byPath.values()].map(({ group, version }) => ({ group, version }));
}

function buildDocument(
  dialect: OpenApiDialect,
  contents: Contents,
  { groupVersions, version }: ServedApi,
): OpenApiSchema {
  const schemas = new SchemaCollector(dialect, groupVersions);
  const items = [
    ...contents.discovery.map(({ path, item }) => [`/${path}/`, item(schemas)] as const),
    ...contents.resources.flatMap((resource) => Object.entries(openApiPathsOf(resource, schemas))),
  ];
  if (contents.resources.some(({ custom, verbs }) => custom === undefined && verbs.includes("watch"))) {
    schemas.ref("meta/v1.WatchEvent");
  }
  const paths = items.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([path, item]) => [path, dialect.pathItem(item)]);
  return dialect.document({ version, paths: Object.fromEntries(paths), schemas: schemas.schemas() });
}

/** Hashes the definitions instead of the document, so that the index can be built without building every document. */
function hashOf({ resources, discovery }: Contents, version: string): string {
  const input = resources.map(inputOf);
  input.push(...discovery.map(({ path }) => path));
  const common = `${FORMAT} ${version} ${sourcesHash()}`;
  const forward = fnv1a32(`${common} ${input.join()}`);
  const backward = fnv1a32(`${input.toReversed().join()} ${common}`);
  return [forward, backward].map((each) => each.toString(16).padStart(8, "0").toUpperCase()).join("");
}

const knownInput = new WeakMap<ResourceDefinition, string>();

function inputOf(resource: ResourceDefinition): string {
  let input = knownInput.get(resource);
  if (input === undefined) {
    const { plural, kind, namespaced, verbs, subresources, custom } = resource;
    const path = groupVersionPath(resource);
    input = canonicalJson({ path, plural, kind, namespaced, type: custom?.id ?? resource.type, verbs, subresources });
    knownInput.set(resource, input);
  }
  return input;
}

const sourcesHash = once(() => `${fnv1a32(typeDataText)} ${fnv1a32(descriptionsText())}`);

const encode = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

function once<T>(build: () => T): () => T {
  let built: { value: T } | undefined;
  return () => (built ??= { value: build() }).value;
}
