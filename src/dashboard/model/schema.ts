/**
 * Queries a kind's OpenAPI schema for editor completion, help and diagnostics. The server's validation is
 * authoritative.
 */
import { isJsonObject } from "#lib/base/index.ts";

export interface Schema {
  readonly $ref?: string;
  readonly allOf?: readonly Schema[];
  readonly type?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly enum?: readonly unknown[];
  readonly "x-kubernetes-preserve-unknown-fields"?: boolean;
  readonly "x-kubernetes-embedded-resource"?: boolean;
  readonly "x-kubernetes-group-version-kind"?: readonly { readonly kind: string }[];
}

/** `components.schemas` from `/openapi/v3/apis/GROUP/VERSION`. */
export type Schemas = Readonly<Record<string, Schema>>;

/** Field names and list indexes. */
export type SchemaFieldPath = readonly (string | number)[];

export type SchemaViolation = { readonly path: SchemaFieldPath } & (
  | { readonly type: "unknownField" }
  | { readonly type: "missingField"; readonly field: string }
  | { readonly type: "wrongType"; readonly expected: string }
  | { readonly type: "wrongValue"; readonly allowed: readonly unknown[] }
);

export class KindSchema {
  readonly #schemas: Schemas;
  readonly #root: Schema | undefined;

  constructor(schemas: Schemas, kind: string) {
    this.#schemas = schemas;
    this.#root = Object.values(schemas).find((each) =>
      each["x-kubernetes-group-version-kind"]?.some((named) => named.kind === kind),
    );
  }

  /** Returns undefined if the schema does not cover the path. */
  at(path: SchemaFieldPath): Schema | undefined {
    return path.reduce((schema, step) => schema && this.#child(schema, step), this.#root);
  }

  violations(object: unknown): readonly SchemaViolation[] {
    return this.#root ? [...this.#check(object, this.#root, [])] : [];
  }

  #child({ items, properties = {}, additionalProperties }: Schema, step: string | number): Schema | undefined {
    const child =
      typeof step === "number" ? items : Object.hasOwn(properties, step) ? properties[step] : additionalProperties;
    if (typeof child !== "object") return undefined;
    const name = (child.$ref ?? child.allOf?.[0]?.$ref)?.split("/").at(-1);
    return name === undefined ? child : { ...this.#schemas[name], ...child };
  }

  *#check(value: unknown, schema: Schema, path: SchemaFieldPath): Iterable<SchemaViolation> {
    if (value === null || value === undefined) return;
    if (schema.type && !hasType(value, schema.type)) return yield { type: "wrongType", path, expected: schema.type };
    if (schema.enum && typeof value !== "object" && !schema.enum.includes(value)) {
      return yield { type: "wrongValue", path, allowed: schema.enum };
    }
    if (isJsonObject(value)) {
      for (const field of schema.required ?? [])
        if (!Object.hasOwn(value, field)) yield { type: "missingField", path, field };
    }
    const isOpen = schema["x-kubernetes-preserve-unknown-fields"] || schema["x-kubernetes-embedded-resource"];
    const isClosed = schema.properties && !schema.additionalProperties && !isOpen;
    for (const [step, item] of Array.isArray(value)
      ? value.entries()
      : isJsonObject(value)
        ? Object.entries(value)
        : []) {
      const child = this.#child(schema, step);
      if (child) yield* this.#check(item, child, [...path, step]);
      else if (isClosed) yield { type: "unknownField", path: [...path, step] };
    }
  }
}

function hasType(value: unknown, type: string): boolean {
  if (typeof value === "bigint") return type === "integer" || type === "number";
  if (type === "integer") return Number.isInteger(value);
  if (type === "array") return Array.isArray(value);
  return type === "object" ? isJsonObject(value) : typeof value === type;
}

export interface YamlCursor {
  /** Path of the mapping that contains the cursor. All indexes are 0. */
  readonly path: SchemaFieldPath;
  /** Set if the cursor is in this field's value. */
  readonly field?: string;
  /** The partial word typed so far. */
  readonly word: string;
}

/**
 * `before` is the text up to the cursor. Only indentation is used, because YAML rarely parses while it is being typed.
 */
export function yamlCursorAt(before: string): YamlCursor | undefined {
  const lines = before
    .split(/^---.*\n/m)
    .at(-1)!
    .split("\n");
  const [, lead, field, word = ""] = /^([ -]*)(?:([\w./-]+): +)?([\w./-]*)$/.exec(lines.pop()!) ?? [];
  if (lead === undefined) return undefined;
  const path: (string | number)[] = [];
  // Keys left of this column are parents. A list's dashes may be in the same column as its key.
  let column = lead.length;
  const enterLists = (dashes: string) => {
    for (let at = Math.min(dashes.length, column) - 1; at >= 0; at--) {
      if (dashes[at] !== "-" || at + 1 >= column) continue;
      path.unshift(0);
      column = at + 1;
    }
  };
  enterLists(lead);
  for (const line of lines.reverse()) {
    const [, dashes = "", key] = /^((?: |- )*)(?:([\w./-]+):(?: |$))?/.exec(line)!;
    if (key !== undefined && dashes.length < column) {
      path.unshift(key);
      column = dashes.length;
    }
    enterLists(dashes);
  }
  return { path, word, ...(field === undefined ? {} : { field }) };
}

/** Returns the `apiVersion` and `kind` of the document around `offset`. */
export function typeMetaAt(text: string, offset: number): { readonly apiVersion?: string; readonly kind?: string } {
  const document = text.slice(0, offset).split(/^---/m).at(-1)! + text.slice(offset).split(/^---/m)[0]!;
  const valueOf = (field: string) => new RegExp(`^${field}: +["']?([\\w./-]+)`, "m").exec(document)?.[1];
  return { apiVersion: valueOf("apiVersion"), kind: valueOf("kind") };
}
