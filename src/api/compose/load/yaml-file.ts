/** Reads one YAML file: its values, the lines of its keys, and the places of the tags `!reset` and `!override`. */
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
  type Tags,
} from "yaml";
import { errorMessage, isJsonObject, type JsonObject } from "#lib/base/index.ts";
import type { Path } from "../model.ts";
import { ComposeError } from "../notes.ts";

export interface YamlDocument {
  readonly value: JsonObject;
  /** The values of earlier files at these paths are dropped. */
  readonly replaced: readonly Path[];
  /** Returns the line of the longest beginning of `path` that the document has, and the length of that beginning. */
  find(path: Path): { readonly line: number; readonly depth: number };
}

const customTags: Tags = ["!reset", "!override"].flatMap((tag) => [
  { tag, resolve: (text: string) => text },
  { tag, collection: "map", resolve: (node) => node },
  { tag, collection: "seq", resolve: (node) => node },
]) as Tags;

/** Docker reads `0440` as an octal number, as YAML 1.1 does. */
const octal = {
  tag: "tag:yaml.org,2002:int",
  default: true,
  test: /^0[0-7]+$/,
  resolve: (text: string) => Number.parseInt(text, 8),
};

/** Aliases may repeat values this often. More is an attack on the memory. */
const maxAliasCount = 10_000;

/** `name` is for messages. Throws ComposeError. */
export function parseYamlFile(name: string, text: string): readonly YamlDocument[] {
  const lineCounter = new LineCounter();
  const options = {
    lineCounter,
    merge: true,
    prettyErrors: false,
    customTags: (tags: Tags) => [octal, ...tags, ...customTags],
  };
  const documents = parseAllDocuments(text, options).flatMap((document): YamlDocument[] => {
    const [error] = document.errors;
    if (error) throw new ComposeError(`${name}:${lineCounter.linePos(error.pos[0]).line}: ${error.message}`);
    const replaced = takeTags(document.contents, []);
    const value = valueOf(name, document);
    if (value === null) return [];
    if (!isJsonObject(value)) throw new ComposeError(`${name}: a Compose file is a mapping with the key services`);
    return [{ value, replaced, find: (path) => find(document, lineCounter, path) }];
  });
  if (documents.length === 0) throw new ComposeError(`${name}: the file is empty`);
  return documents;
}

function valueOf(name: string, document: Document): unknown {
  try {
    // The copy shares no values between the aliases of an anchor, and fails for an anchor that contains itself.
    return JSON.parse(JSON.stringify(document.toJS({ maxAliasCount }) ?? null));
  } catch (error) {
    throw new ComposeError(`${name}: ${errorMessage(error)}`, { cause: error });
  }
}

/** Returns the paths of tagged values, and removes those with `!reset`. */
function takeTags(node: unknown, path: Path): readonly Path[] {
  if (!isMap(node)) return [];
  const tagOf = (value: unknown) => (isNode(value) ? value.tag : undefined);
  const paths = node.items.flatMap(({ key, value }) => {
    const own = [...path, String(isScalar(key) ? key.value : key)];
    return tagOf(value) === "!reset" || tagOf(value) === "!override" ? [own] : takeTags(value, own);
  });
  node.items = node.items.filter(({ value }) => tagOf(value) !== "!reset");
  return paths;
}

function find(document: Document, lines: LineCounter, path: Path): ReturnType<YamlDocument["find"]> {
  let node: unknown = document.contents;
  let offset = 0;
  let depth = 0;
  for (const step of path) {
    if (isAlias(node)) node = node.resolve(document);
    const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && String(key.value) === step) : undefined;
    const place: unknown = isSeq(node) && typeof step === "number" ? node.items[step] : pair?.key;
    if (!isNode(place)) break;
    node = pair ? pair.value : place;
    offset = place.range?.[0] ?? offset;
    depth++;
  }
  return { line: lines.linePos(offset).line, depth };
}
