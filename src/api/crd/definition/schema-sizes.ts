/**
 * The value sizes that upstream assumes for a schema. Without a limit in the schema, a value can fill a whole request.
 */
import { isKeyword, type SizeEstimator, unescapeName } from "#api/cel/index.ts";
import { celFieldsOf } from "../cel-type.ts";
import { isIntOrString, itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";

const requestBytesMax = 3 * 1024 * 1024;
/** Quotes or brackets take two bytes. */
const contentBytesMax = requestBytesMax - 2;
const characterBytesMax = 4;

const timeBytes = new Map([
  ["duration", { min: 3, max: 32 }],
  ["date", { min: 12, max: 12 }],
  ["date-time", { min: 21, max: 32 }],
]);

/** Upstream assumes that map keys have zero length. */
const keySchema: Schema = { type: "string", maxLength: 0 };

/** Shared by all rules in a CRD, so that each part of its schema is measured once. */
export class SchemaSizes {
  readonly #bytesMin = new Map<Schema, number | undefined>();
  readonly #sizesMax = new Map<Schema, number>();
  readonly #fields = new Map<Schema, Readonly<Record<string, Schema>>>();

  /** As in upstream, every path begins at `self`, whatever its first name is. */
  below(self: Schema): SizeEstimator {
    return (path) => {
      let schema: Schema | undefined = self;
      for (const name of path.slice(1)) schema &&= this.#part(schema, name);
      return schema && this.#sizesMax.getOrInsertComputed(schema, (found) => this.#sizeMax(found));
    };
  }

  /** Returns how many values of the schema fit into a request. */
  countMax(schema: Schema): number {
    return Math.floor(requestBytesMax / ((this.#smallest(schema) ?? 0) + 1));
  }

  field(schema: Schema, name: string): Schema | undefined {
    const fields = this.#fields.getOrInsertComputed(schema, () => celFieldsOf(schema));
    return Object.hasOwn(fields, name) ? fields[name] : undefined;
  }

  #part(schema: Schema, name: string): Schema | undefined {
    if (name === "@items" || name === "@values") return itemSchemaOf(schema) ?? mapValueSchemaOf(schema);
    if (name === "@keys") return mapValueSchemaOf(schema) && keySchema;
    // Upstream finds a size for `self.__namespace__`, but not for `self.namespace`.
    return isKeyword(name) ? undefined : this.field(schema, unescapeName(name));
  }

  #sizeMax(schema: Schema): number {
    if (isIntOrString(schema) || schema.type === "string") return Math.max(textSizeMax(schema), 0);
    const items = itemSchemaOf(schema);
    const element = items ?? mapValueSchemaOf(schema);
    if (element === undefined) return 0;
    // A list item needs a comma. A map value also needs a key.
    const elementBytes = (this.#smallest(element) ?? 0) + (items ? 1 : 6);
    const limit = items ? schema.maxItems : schema.maxProperties;
    return Math.max(Number(limit ?? Math.floor(contentBytesMax / elementBytes)), 0);
  }

  /** Returns the length in bytes of the shortest valid JSON, or undefined if the schema has no CEL type. */
  #smallest(schema: Schema): number | undefined {
    return this.#bytesMin.getOrInsertComputed(schema, () => {
      if (isIntOrString(schema) || schema.type === "integer" || schema.type === "number") return 1;
      if (schema.type === "boolean") return "true".length;
      if (schema.type === "string") return timeBytes.get(schema.format ?? "")?.min ?? '""'.length;
      const element = itemSchemaOf(schema) ?? mapValueSchemaOf(schema);
      if (element) return this.#smallest(element) && "[]".length;
      return schema.type === "object" ? this.#smallestObject(schema) : undefined;
    });
  }

  #smallestObject(schema: Schema): number {
    let bytes = "{}".length;
    for (const name of new Set(schema.required)) {
      const field = this.field(schema, name);
      const value = field && field.default === undefined ? this.#smallest(field) : undefined;
      if (value !== undefined) bytes += Buffer.byteLength(`"${name}":,`) + value;
    }
    return bytes;
  }
}

function textSizeMax(schema: Schema): number {
  const { format = "", enum: choices = [] } = isIntOrString(schema) ? {} : schema;
  const time = timeBytes.get(format);
  if (time) return time.max;
  if (schema.maxLength !== undefined) return Number(schema.maxLength) * (format === "byte" ? 1 : characterBytesMax);
  if (choices.length === 0 || format === "byte") return contentBytesMax;
  const texts = choices.filter((choice) => typeof choice === "string");
  return texts.reduce((longest, text) => Math.max(longest, Buffer.byteLength(text)), 0);
}
