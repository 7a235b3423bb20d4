/** Parses one YAML file into its values, the line numbers of its keys, and the paths tagged `!reset` or `!override`. */
import { isJsonObject, type JsonObject, lineAt } from "#lib/base/index.ts";
import { locatePath, parseYamlNodes, toJsonValue, YamlError, type YamlNode } from "#lib/yaml/index.ts";
import type { YamlPath } from "../model.ts";
import { ComposeError } from "../diagnostics.ts";
import type { LoadBudget } from "./budget.ts";

export interface YamlDocument {
  readonly value: JsonObject;
  /** Paths at which values from earlier files are dropped. */
  readonly replaced: readonly YamlPath[];
  /** Returns the line number and length of the longest prefix of `path` that exists in the document. */
  find(path: YamlPath): { readonly line: number; readonly depth: number };
}

/** Approximate memory overhead per value. */
const valueBytes = 16;

/** `name` is used in messages. Throws ComposeError. */
export function parseYamlFile(name: string, text: string, budget: LoadBudget): readonly YamlDocument[] {
  const read = (root: YamlNode): YamlDocument[] => {
    budget.spend(root.expandedNodes * valueBytes + root.expandedCharacters, `${name} and its aliases`);
    // Very large integers are IDs in environment variables and labels, which must keep all their digits.
    const value = toJsonValue(withoutResets(root), {
      dialect: "v3",
      onDuplicateKey: rejectDuplicate,
      convertBigint: String,
    });
    if (value === null) return [];
    if (!isJsonObject(value)) throw new ComposeError(`${name}: a Compose file must be a mapping with a services key`);
    const find = (path: YamlPath) => {
      const { node, depth } = locatePath(root, path);
      return { line: depth === 0 ? 1 : lineAt(text, node.start), depth };
    };
    return [{ value, replaced: taggedPaths(root, []), find }];
  };
  try {
    const documents = parseYamlNodes(text).flatMap(read);
    if (documents.length === 0) throw new ComposeError(`${name}: the file is empty`);
    return documents;
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw new ComposeError(`${name}:${lineAt(text, error.offset)}: ${error.message}`, { cause: error });
  }
}

function rejectDuplicate(key: string, offset: number): never {
  throw new YamlError(`mapping key ${JSON.stringify(key)} is already defined`, offset);
}

function withoutResets(node: YamlNode): YamlNode {
  if (node.type === "scalar") return node;
  if (node.type === "sequence")
    return { ...node, items: node.items.filter(({ tag }) => tag !== "!reset").map(withoutResets) };
  const kept = node.pairs.filter(({ value }) => value.tag !== "!reset");
  return { ...node, pairs: kept.map(({ key, value }) => ({ key, value: withoutResets(value) })) };
}

/** Returns the paths of the values with `!reset` or `!override`. */
function taggedPaths(node: YamlNode, path: YamlPath): readonly YamlPath[] {
  if (node.type !== "mapping") return [];
  return node.pairs.flatMap(({ key, value }) => {
    const own = key.type === "scalar" && key.text !== "<<" ? [...path, key.text] : path;
    return value.tag === "!reset" || value.tag === "!override" ? [own] : taggedPaths(value, own);
  });
}
