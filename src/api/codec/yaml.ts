/**
 * Reads and writes YAML as Kubernetes does.
 *
 * @see sigs.k8s.io/yaml
 */
import { lineAt } from "#lib/base/index.ts";
import { formatYaml, parseYamlNodes, toJsonValue, YamlError, type YamlNode } from "#lib/yaml/index.ts";
import { DecodeError } from "./errors.ts";

/** Limits alias expansion: the documents may have at most this many more nodes than the text has characters. */
const aliasedNodesMax = 50_000;
/** The documents' strings may have at most this many more characters than the text. */
const aliasedCharactersMax = 3 * 1024 * 1024;

export interface YamlDocument {
  /** Undefined if the text has no document. */
  readonly value: unknown;
  /** The first duplicate key, with upstream's message. The last duplicate wins. */
  readonly problems: readonly string[];
  /** Set if a later document has content, which is ignored. */
  readonly warning?: string | undefined;
}

/** Reads the first document of `text`, as the API server does. Throws DecodeError. */
export function parseYaml(text: string): YamlDocument {
  const problems: string[] = [];
  const onDuplicateKey = (key: string, offset: number): void => {
    problems[0] ??= `yaml: unmarshal errors:\n  line ${lineAt(text, offset)}: key ${JSON.stringify(key)} already set in map`;
  };
  return orDecodeError(text, () => {
    const [root, ...ignored] = parseWithinLimits(text);
    const warning = ignored.every(isEmptyDocument) ? undefined : ignoredDocumentsWarning;
    return { value: root && toJsonValue(root, { dialect: "v2", onDuplicateKey }), problems, warning };
  });
}

const ignoredDocumentsWarning =
  "only the first YAML document in the request body was read; send each object in its own request";

const isEmptyDocument = (root: YamlNode): boolean => root.type === "scalar" && root.text === "";

/** Reads all documents that are not empty, as kubectl does. The last of several equal keys wins. Throws DecodeError. */
export const parseYamlDocuments = (text: string): unknown[] =>
  orDecodeError(text, () => parseLocatedYamlDocuments(text).map(({ value }) => value));

/** Like `parseYamlDocuments`, but keeps the positions in the text. Throws YamlError. */
export function parseLocatedYamlDocuments(text: string): { readonly value: unknown; readonly root: YamlNode }[] {
  // kubectl splits the documents itself. It terminates the last line, and allows a comment right after a separator.
  const normalized = (text.endsWith("\n") ? text : `${text}\n`).replace(/^---#.*/gm, (line) =>
    "---".padEnd(line.length),
  );
  return parseWithinLimits(normalized)
    .map((root) => ({ root, value: toJsonValue(root, { dialect: "v2" }) }))
    .filter(({ value }) => value !== null);
}

/** Like `parseYamlDocuments`, but refuses duplicate keys, and passes each document through `convert` first. */
export function parseStrictYamlDocuments(text: string, convert: (root: YamlNode) => YamlNode): unknown[] {
  const onDuplicateKey = (key: string, offset: number): never => {
    throw new YamlError(`the key ${JSON.stringify(key)} appears twice`, offset);
  };
  const valueOf = (root: YamlNode) => toJsonValue(convert(root), { dialect: "v2", onDuplicateKey });
  return orDecodeError(text, () => parseWithinLimits(text).map(valueOf)).filter((value) => value !== null);
}

/** Formats as kubectl does. */
export const dumpYaml = (value: unknown): string => formatYaml(value, { sortsKeys: true, indentsLists: false });

function parseWithinLimits(text: string): readonly YamlNode[] {
  const roots = parseYamlNodes(text);
  let nodesLeft = text.length + aliasedNodesMax;
  let charactersLeft = text.length + aliasedCharactersMax;
  for (const { expandedNodes, expandedCharacters, start } of roots) {
    nodesLeft -= expandedNodes;
    charactersLeft -= expandedCharacters;
    if (nodesLeft < 0 || charactersLeft < 0) throw new YamlError("document contains excessive aliasing", start);
  }
  return roots;
}

function orDecodeError<Result>(text: string, parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    throw new DecodeError(`error converting YAML to JSON: yaml: line ${lineAt(text, error.offset)}: ${error.message}`);
  }
}
