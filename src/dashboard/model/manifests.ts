/** YAML parsing for the editor, which marks fields and errors in the text. */
import { parseLocatedYamlDocuments } from "#api/index.ts";
import { formatYaml, locatePath, YamlError, type YamlNode } from "#lib/yaml/index.ts";
import type { SchemaFieldPath } from "./schema.ts";

export const toYaml = (value: unknown): string => formatYaml(value, { sortsKeys: false, indentsLists: true });

/** A range of offsets in the text. */
export interface TextRange {
  readonly from: number;
  readonly to: number;
}

export interface Manifest {
  /** Undefined if there are errors. */
  readonly value: unknown;
  readonly errors: readonly (TextRange & { readonly message: string })[];
  /** Returns the span of a field's key, or the start of a list item or of the document. */
  readonly spanOf: (path: SchemaFieldPath) => TextRange;
}

/** Omits empty documents. If the text has an error, returns one manifest with that error. */
export function parseManifests(text: string): readonly Manifest[] {
  try {
    return parseLocatedYamlDocuments(text).map(({ root, value }) => ({
      value,
      errors: [],
      spanOf: (path) => spanIn(root, path, text),
    }));
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    const span = within(text, error.offset, error.offset + 1);
    return [{ value: undefined, errors: [{ ...span, message: error.message }], spanOf: () => span }];
  }
}

function spanIn(root: YamlNode, path: SchemaFieldPath, text: string): TextRange {
  const { node } = locatePath(root, path);
  const { start, end } = node.type === "mapping" ? (node.pairs[0]?.key ?? node) : node;
  return within(text, start, end);
}

const within = ({ length }: string, from: number, to: number): TextRange => ({
  from: Math.min(from, length),
  to: Math.min(to, length),
});
