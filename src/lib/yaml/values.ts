/** Converts nodes to JSON values. */
import { type JsonObject, setKey } from "#lib/base/index.ts";
import { yamlDepthMax, type YamlMapping, type YamlNode, type YamlPair } from "./nodes.ts";
import { type YamlDialect, resolveScalar } from "./scalars.ts";
import { YamlError } from "./text.ts";

export interface YamlToJsonOptions {
  readonly dialect: YamlDialect;
  /** Called for a key that a mapping has twice. Unless it throws, the last value wins. */
  readonly onDuplicateKey?: (key: string, offset: number) => void;
  /** Integers beyond 2^53 are bigints, unless this converts them. */
  readonly convertBigint?: (value: bigint) => unknown;
}

/** Returns a value that shares no objects, so check the node's expanded size first. Throws YamlError. */
export function toJsonValue(node: YamlNode, options: YamlToJsonOptions, depth = 0): unknown {
  checkDepth(node, depth);
  if (node.type === "sequence") return node.items.map((item) => toJsonValue(item, options, depth + 1));
  if (node.type === "mapping") return assignPairs({}, node, options, depth);
  const value = resolveScalar(node, options.dialect);
  if (typeof value === "number" && !Number.isFinite(value))
    throw new YamlError(`unsupported value: JSON has no ${node.text}`, node.start);
  return typeof value === "bigint" && options.convertBigint ? options.convertBigint(value) : value;
}

function assignPairs(target: JsonObject, node: YamlMapping, options: YamlToJsonOptions, depth: number): JsonObject {
  checkDepth(node, depth);
  // In v2, a merge overwrites the keys above it. In v3, a mapping's own keys always win.
  const pairs =
    options.dialect === "v2" ? node.pairs : node.pairs.toSorted((a, b) => Number(isMerge(b)) - Number(isMerge(a)));
  const ownKeys = new Set<string>();
  for (const pair of pairs) {
    if (isMerge(pair)) {
      for (const source of mergeSources(pair).toReversed()) assignPairs(target, source, options, depth + 1);
      continue;
    }
    const key = keyText(pair.key, options.dialect);
    if (ownKeys.has(key)) options.onDuplicateKey?.(key, pair.key.start);
    ownKeys.add(key);
    setKey(target, key, toJsonValue(pair.value, options, depth + 1));
  }
  return target;
}

const isMerge = ({ key }: YamlPair): boolean =>
  key.type === "scalar" && key.text === "<<" && (key.tag === "" ? key.isPlain : key.tag === "!!merge");

/** Returns the mappings to merge, in order of precedence. */
function mergeSources({ key, value }: YamlPair): readonly YamlMapping[] {
  const sources = value.type === "sequence" ? value.items : [value];
  if (sources.every((source) => source.type === "mapping")) return sources;
  throw new YamlError("<< merges only mappings, such as the alias of a mapping", key.start);
}

function keyText(key: YamlNode, dialect: YamlDialect): string {
  const value = key.type === "scalar" ? resolveScalar(key, dialect) : null;
  if (value === null) throw new YamlError("a key must be a string, a number or a boolean", key.start);
  return String(value);
}

/** Aliases can nest a value more deeply than its text. */
function checkDepth({ start }: YamlNode, depth: number): void {
  if (depth > yamlDepthMax) throw new YamlError(`exceeded max depth of ${yamlDepthMax}`, start);
}
