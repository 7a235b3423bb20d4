/**
 * Decodes parsed JSON as a custom resource, in place. Unknown fields are dropped and reported. Nulls and values of the
 * wrong type are kept for schema validation to report. Metadata is decoded as for built-in kinds.
 */
import { isJsonObject } from "#lib/base/index.ts";
import type { StructType, Type } from "../schema/index.ts";
import {
  countKeysOf,
  formatPath,
  type DecodePath,
  strictErrorsMax,
  readObject,
  type ReadResult,
} from "./read-object.ts";

/** Mutates `object`. Throws DecodeError for invalid metadata. */
export function readCustomObject(object: Record<string, unknown>, type: StructType): ReadResult {
  const reader = new Reader();
  reader.struct(object, type);
  return reader;
}

class Reader implements ReadResult {
  readonly problems: string[] = [];
  keyCount = 0;
  readonly #path: DecodePath = [];

  struct(object: Record<string, unknown>, type: StructType): void {
    const fields = type.fields;
    for (const key in object) {
      this.keyCount++;
      this.#path.push(key);
      const known = fields.get(key)?.type ?? type.rest;
      if (known !== undefined) this.#value(object[key], known);
      else {
        this.keyCount += countKeysOf(object[key], this.#path.length);
        if (this.problems.length < strictErrorsMax) this.problems.push(`unknown field "${formatPath(this.#path)}"`);
        delete object[key];
      }
      this.#path.pop();
    }
  }

  #value(value: unknown, type: Type): void {
    if (type.kind === "struct" && isJsonObject(value)) {
      if (type.isCustom) this.struct(value, type);
      else this.#builtIn(value, type);
    } else if (type.kind === "map" && isJsonObject(value)) {
      for (const key in value) {
        this.keyCount++;
        this.#path.push(key);
        this.#value(value[key], type.value);
        this.#path.pop();
      }
    } else if (type.kind === "list" && Array.isArray(value)) {
      for (const [index, element] of value.entries()) {
        this.#path.push(index);
        this.#value(element, type.element);
        this.#path.pop();
      }
    } else {
      this.keyCount += countKeysOf(value, this.#path.length);
    }
  }

  #builtIn(value: Record<string, unknown>, type: StructType): void {
    const { problems, keyCount } = readObject(value, type, [...this.#path]);
    this.keyCount += keyCount;
    this.problems.push(...problems);
  }
}
