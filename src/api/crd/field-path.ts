/** Resolves paths to fields in a schema: `.spec.color`, `.metadata['name']`. Wildcards are not allowed. */
import { getKey } from "#lib/base/index.ts";
import { type Schema, mapValueSchemaOf } from "./schema.ts";

export interface ResolvedSchemaField {
  /** The path as written in error messages: `spec.color`, `spec.labels[a/b]`. */
  readonly path: string;
  /** The keys that lead from the object to the field. */
  readonly keys: readonly string[];
  readonly schema: Schema;
}

/** Returns the field, or upstream's error message. */
export function findField(
  text: string,
  root: Schema,
  options: { readonly allowBrackets: boolean } = { allowBrackets: true },
): ResolvedSchemaField | string {
  const tokens = tokensOf(text);
  const keys: string[] = [];
  let schema = root;
  let path = "";
  for (let at = 0; at < tokens.length;) {
    const token = tokens[at++]!;
    let key: string;
    if (token === ".") {
      if (at === tokens.length) return "unexpected end of JSON path";
      key = tokens[at++]!;
    } else if (token === "[") {
      if (!options.allowBrackets) return "array notation is not allowed";
      const quoted = tokens[at++];
      if (quoted === undefined) return "unexpected end of JSON path";
      if (!/^'.*'$/s.test(quoted) || quoted.length < 2) return `expected single quoted string but got ${quoted}`;
      key = quoted.slice(1, -1).replaceAll(/\\(['\\])/g, "$1");
      const end = tokens[at++];
      if (end !== "]") return end === undefined ? "unexpected end of JSON path" : `expected ] but got ${end}`;
    } else {
      return `expected [ or . but got: ${token}`;
    }
    const isNamed = schema.properties !== undefined;
    const next: Schema | undefined = isNamed ? getKey(schema.properties, key) : mapValueSchemaOf(schema);
    if (next === undefined) return "does not refer to a valid field";
    path = isNamed ? (path === "" ? key : `${path}.${key}`) : `${path}[${key}]`;
    keys.push(key);
    schema = next;
  }
  return { path, keys, schema };
}

const tokensOf = (text: string): readonly string[] => text.match(/'(?:[^'\\]|\\.)*'|[.[\]]|[^.[\]]+/gs) ?? [];
