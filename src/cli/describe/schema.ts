/** Formats a kind's OpenAPI v3 schema for `agent explain`, in kubectl's layout. */
import { getKey } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

interface Schema {
  readonly $ref?: string;
  readonly allOf?: readonly Schema[];
  readonly type?: string;
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly enum?: readonly unknown[];
  readonly "x-kubernetes-group-version-kind"?: readonly GroupVersionKind[];
}

/** `components.schemas` from `/openapi/v3/apis/GROUP/VERSION`. */
export type OpenApiSchemas = Readonly<Record<string, Schema>>;

interface GroupVersionKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
}

const descriptionColumns = 76;
/** A list of fields shows this many of a field's allowed values. */
const enumValuesMax = 4;

export class SchemaExplainer {
  readonly #schemas: OpenApiSchemas;
  readonly #kind: GroupVersionKind;

  constructor(schemas: OpenApiSchemas, kind: GroupVersionKind) {
    this.#schemas = schemas;
    this.#kind = kind;
  }

  /** Returns a field's schema, with its reference resolved. Throws a UsageError if there is no such field. */
  schemaAt(path: readonly string[]): Schema {
    const field = this.#fieldAt(path);
    const { $ref: _, allOf: _allOf, ...own } = field;
    return { ...this.#referenced(field), ...own };
  }

  /** `path` has field names only, and skips over lists and maps. An empty path describes the kind itself. */
  format(path: readonly string[], isRecursive: boolean): string {
    const { group, version, kind } = this.#kind;
    const field = this.#fieldAt(path);
    const layers = this.#layersOf(field);
    const values = field.enum?.map((value) => `    ${formatValue(value)}`);
    const description = [...new Set(layers.flatMap((each) => each.description ?? []))].join("\n");
    const fields = this.#fieldLines(layers.at(-1)!, "  ", isRecursive ? [] : undefined);
    const lines = [
      ...(group === "" ? [] : [`GROUP:      ${group}`]),
      `KIND:       ${kind}`,
      `VERSION:    ${version}`,
      "",
      ...(path.length === 0
        ? []
        : [`FIELD: ${path.at(-1)} <${this.#typeOf(field)}>`, ...(values ? ["ENUM:", ...values] : [""]), ""]),
      "DESCRIPTION:",
      ...wrap(description || "<empty>", "    "),
      ...(fields.length === 0 ? [] : ["", "FIELDS:", ...fields]),
    ];
    return `${lines.join("\n").trimEnd()}\n`;
  }

  #fieldAt(path: readonly string[]): Schema {
    const { version, kind } = this.#kind;
    let field = Object.values(this.#schemas).find((each) =>
      each["x-kubernetes-group-version-kind"]?.some((named) => named.kind === kind && named.version === version),
    );
    if (field === undefined) throw new UsageError(`the server publishes no schema for ${kind}`);
    for (const name of path) {
      const properties: NonNullable<Schema["properties"]> = this.#layersOf(field).at(-1)!.properties ?? {};
      if (!Object.hasOwn(properties, name)) {
        const known = Object.keys(properties).toSorted().join(", ");
        throw new UsageError(`field ${JSON.stringify(name)} does not exist${known && `; the fields are ${known}`}`);
      }
      field = properties[name]!;
    }
    return field;
  }

  /** Follows references, list items and map values. The last schema in the result is the one that has the fields. */
  #layersOf(schema: Schema): readonly Schema[] {
    const layers = [schema];
    for (;;) {
      const last = layers.at(-1)!;
      const next = this.#referenced(last) ?? last.items ?? (last.properties ? undefined : last.additionalProperties);
      if (typeof next !== "object" || layers.includes(next)) return layers;
      layers.push(next);
    }
  }

  /** Returns a type in Go's notation, such as `[]Container` or `map[string]string`. */
  #typeOf(schema: Schema): string {
    const { items, additionalProperties, type = this.#referenced(schema)?.type ?? "object" } = schema;
    if (items) return `[]${this.#typeOf(items)}`;
    if (typeof additionalProperties === "object") return `map[string]${this.#typeOf(additionalProperties)}`;
    return type === "object" ? (referenceOf(schema)?.split(".").at(-1) ?? "Object") : type;
  }

  #referenced(schema: Schema): Schema | undefined {
    const name = referenceOf(schema);
    return name === undefined ? undefined : getKey(this.#schemas, name);
  }

  /** `ancestors` is set for a recursive listing, which must not expand a type inside itself. */
  #fieldLines(parent: Schema, indent: string, ancestors: readonly Schema[] | undefined): string[] {
    if (ancestors?.includes(parent)) return [];
    const { properties = {}, required = [] } = parent;
    return Object.keys(properties)
      .toSorted()
      .flatMap((name) => {
        const field = properties[name]!;
        const layers = this.#layersOf(field);
        const head = [`${indent}${name}\t<${this.#typeOf(field)}>${required.includes(name) ? " -required-" : ""}`];
        if (field.enum) {
          const values = field.enum.slice(0, enumValuesMax).map(formatValue);
          head.push(`${indent}enum: ${values.join(", ")}${field.enum.length > enumValuesMax ? ", ...." : ""}`);
        }
        if (ancestors) return [...head, ...this.#fieldLines(layers.at(-1)!, `${indent}  `, [...ancestors, parent])];
        const description = field.description ?? this.#referenced(field)?.description ?? "<no description>";
        return [...head, ...wrap(description, `${indent}  `), ""];
      });
  }
}

const referenceOf = ({ $ref, allOf }: Schema): string | undefined => ($ref ?? allOf?.[0]?.$ref)?.split("/").at(-1);

const formatValue = (value: unknown): string => (value === "" ? '""' : String(value));

/** Breaks lines at spaces, and keeps the text's own line breaks and indentation. */
function wrap(text: string, indent: string): string[] {
  const pattern = new RegExp(`(.{0,${descriptionColumns - 1}}\\S|\\s*\\S+)(?: +|$)`, "g");
  return text.split("\n").flatMap((line) => {
    const parts = Array.from(line.matchAll(pattern), ([, part]) => `${indent}${part}`);
    return parts.length === 0 ? [""] : parts;
  });
}
