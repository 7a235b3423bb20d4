/** Compares OpenAPI documents, and groups their differences by kind. Pure. */
import { canonicalJson } from "#api/index.ts";
import { isJsonObject, type JsonObject, mapValues } from "#lib/base/index.ts";

export interface DocumentDifference {
  readonly path: readonly string[];
  readonly theirs: unknown;
  readonly ours: unknown;
}

/** Keywords whose lists are unordered. */
const sets = new Set(["required", "consumes", "produces", "x-kubernetes-group-version-kind"]);
/** Members whose keys are names, not schema keywords. */
const maps = new Set(["paths", "schemas", "properties"]);
const intended = [
  // Only kubun serves these groups by default.
  /^\w+ \S*(kubun|\/metrics\.k8s\.io|k8s\.metrics\.|scheduling(\.k8s\.io\/|\.)v1beta1)/,
  // These paths are deprecated.
  /^paths \S*\/watch\//,
  // This feature is disabled.
  /shardSelector in query$/,
  // Upstream also lists the versions that it does not serve.
  /\.(DeleteOptions|WatchEvent) x-kubernetes-group-version-kind$/,
];

export function diffDocuments(theirs: JsonObject, ours: JsonObject): readonly DocumentDifference[] {
  return [...walk(contentOf(theirs), contentOf(ours), [])].filter(
    ({ path }) => !intended.some((pattern) => pattern.test(path.join(" "))),
  );
}

/** Returns a grouping key that includes the keyword, but not the type, field or path. */
export function differenceGroupKey({ path, theirs, ours }: DocumentDifference): string {
  const steps = path.map((step, at) => (maps.has(path[at - 1] ?? "") ? "*" : step));
  const verdict = theirs === undefined ? "only kubun has" : ours === undefined ? "only upstream has" : "unequal";
  return `${verdict} ${steps[0]} … ${steps.slice(-2).join(".")}`;
}

/** Normalizes an OpenAPI v2 or v3 document, so that each operation lists all its parameters by name. */
function contentOf(document: JsonObject): JsonObject {
  const shared = (document["parameters"] ?? {}) as Record<string, JsonObject>;
  const resolve = (parameter: JsonObject) => shared[String(parameter["$ref"]).split("/").at(-1)!] ?? parameter;
  const operationsOf = ({ parameters: common = [], ...operations }: JsonObject): JsonObject =>
    mapValues(operations as Record<string, JsonObject>, (operation) => {
      const parameters = ([common, operation["parameters"] ?? []].flat() as JsonObject[]).map(resolve);
      const named = parameters.map((each) => [`${each["name"]} in ${each["in"]}`, each]);
      return { ...operation, parameters: Object.fromEntries(named) };
    });
  return {
    schemas: document["definitions"] ?? (document["components"] as JsonObject | undefined)?.["schemas"] ?? {},
    paths: mapValues((document["paths"] ?? {}) as Record<string, JsonObject>, operationsOf),
  };
}

/** Removes an `allOf` wrapper around a single reference, which does not change its meaning. */
function unwrapped(schema: JsonObject): JsonObject {
  const { allOf, ...rest } = schema;
  return Array.isArray(allOf) && allOf.length === 1 && allOf[0].$ref ? { ...rest, ...allOf[0] } : schema;
}

function* walk(theirs: unknown, ours: unknown, path: readonly string[]): Generator<DocumentDifference> {
  if (theirs === ours || isOwnText(path)) return;
  if (isJsonObject(theirs) && isJsonObject(ours)) {
    const left = unwrapped(theirs);
    const right = unwrapped(ours);
    for (const key of Object.keys({ ...left, ...right })) yield* walk(left[key], right[key], [...path, key]);
    return;
  }
  const textOf = (value: unknown) =>
    Array.isArray(value) && sets.has(path.at(-1)!) ? value.map(canonicalJson).sort().join() : canonicalJson(value);
  if (textOf(theirs) !== textOf(ours)) yield { path, theirs, ours };
}

/** Matches descriptions that the server supplies itself, whose wording differs between servers. */
function isOwnText(path: readonly string[]): boolean {
  if (path.at(-1) !== "description" || path.at(-2) === "properties") return false;
  const [section, name = ""] = path;
  const isCommonField = ["apiVersion", "kind", "metadata"].includes(path.at(-2)!);
  return section === "paths" || isCommonField || /^io\.k8s\.(api|kube-aggregator)|List$/.test(name);
}
