/** Merges the v2 document of this API server with those of extension API servers. */
import { getKey } from "#lib/base/index.ts";
import { fnv1a32 } from "../meta/hash.ts";
import { joinOpenApiV2, type OpenApiV2, OpenApiV2Part, type OpenApiSections, withoutDuplicateNames } from "./parts.ts";
import { encodeOpenApiV2 } from "./protobuf.ts";

export interface AggregatedOpenApi {
  /** Path of the group version that the server serves, such as `/apis/metrics.k8s.io/v1beta1`. */
  readonly path: string;
  /** The JSON of its `/openapi/v2`, which may include other group versions. */
  readonly text: string;
}

/** If several servers define the same path or definition, this API server wins. */
export function mergeOpenApiV2(own: OpenApiV2, foreign: readonly AggregatedOpenApi[]): OpenApiV2 {
  const others = own.parts.slice(0, 1);
  for (const each of foreign) {
    const before = [...others];
    const hash = fnv1a32(`${each.path} ${each.text}`).toString(16).padStart(8, "0");
    others.push(new OpenApiV2Part(hash, () => withoutDuplicateNames(sectionsOf(each), before)));
  }
  const added = others.slice(1);
  const hash = [own.hash, ...added.map((part) => part.hash)].join("-");
  return joinOpenApiV2({ version: own.version, hash, parts: [...own.parts, ...added] });
}

const methods = ["get", "put", "post", "delete", "patch", "parameters"];

/**
 * Returns the paths of the group version, and the definitions they refer to. The result is empty if they cannot be
 * encoded.
 */
function sectionsOf({ path, text }: AggregatedOpenApi): OpenApiSections {
  try {
    const found = JSON.parse(text) as OpenApiSections;
    const paths = Object.entries(found.paths ?? {})
      .filter(([each]) => each === path || each.startsWith(`${path}/`))
      .map(([each, item]) => [each, pick(item, methods)] as const);
    const names = referredTo(paths, found);
    const definitions = pick(found.definitions, names);
    const part = { paths: Object.fromEntries(paths), definitions, parameters: pick(found.parameters, names) };
    encodeOpenApiV2(part);
    return part;
  } catch {
    // One server's invalid document must not affect the others.
    return {};
  }
}

function pick<T>(from: Readonly<Record<string, T>> = {}, names: Iterable<string>): Record<string, T> {
  return Object.fromEntries([...names].flatMap((name) => (Object.hasOwn(from, name) ? [[name, from[name]!]] : [])));
}

/** Returns the names of all definitions and parameters that `start` refers to, directly or indirectly. */
function referredTo(start: unknown, { definitions = {}, parameters = {} }: OpenApiSections): ReadonlySet<string> {
  const names = new Set<string>();
  const waiting = [start];
  while (waiting.length > 0) {
    for (const [, name] of JSON.stringify(waiting.pop()).matchAll(/"#\/(?:definitions|parameters)\/([^"]+)"/g)) {
      if (names.has(name!)) continue;
      names.add(name!);
      waiting.push(getKey(definitions, name!) ?? getKey(parameters, name!) ?? null);
    }
  }
  return names;
}
