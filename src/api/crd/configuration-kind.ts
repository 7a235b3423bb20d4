/**
 * Configuration file kinds, such as the audit policy. They are declared by a schema and validated like custom
 * resources, but never stored.
 */
import {
  ApiError,
  type DecodeResult,
  decodeBody,
  type FieldError,
  formatFieldError,
  yamlMediaType,
} from "#api/index.ts";
import { applyDefaults } from "./object/apply-defaults.ts";
import { validateValue } from "./object/validate-values.ts";
import type { Schema } from "./schema.ts";
import { typeOfSchema } from "./type.ts";

export interface ConfigurationKind<T> {
  /** Reads YAML or JSON. Throws ConfigurationFileError. */
  parse(text: string): T;
  /** Like `parse`, for a document embedded in another file. */
  read(document: unknown): T;
}

/** The message has one line for each problem. */
export class ConfigurationFileError extends Error {
  override readonly name = "ConfigurationFileError";
}

export interface ConfigurationKindOptions<T> {
  readonly group: string;
  /** All versions have the same fields. The first is the one that error messages recommend. */
  readonly versions: readonly [string, ...string[]];
  readonly kind: string;
  /** The schema describes an object without apiVersion, kind and metadata, which are added. */
  readonly schema: Schema;
  /** Checks rules that a schema cannot express. Called only for documents that pass schema validation. */
  readonly validate?: (document: T) => readonly FieldError[];
}

export function configurationKind<T>(options: ConfigurationKindOptions<T>): ConfigurationKind<T> {
  const { group, versions, kind, schema, validate } = options;
  const wanted = `apiVersion: ${group}/${versions[0]} and kind: ${kind}`;
  const parse = (text: string): T => {
    const { object, problems } = decode(text);
    const { apiVersion, kind: given } = object as { readonly apiVersion?: unknown; readonly kind?: unknown };
    const version = versions.find((each) => apiVersion === `${group}/${each}`);
    if (version === undefined || given !== kind) {
      const found = `apiVersion: ${JSON.stringify(apiVersion)} and kind: ${JSON.stringify(given)}`;
      throw new ConfigurationFileError(`expected ${wanted}, found ${found}`);
    }
    const { object: read, problems: unknown } = decode(text, typeOfSchema({ group, version, kind }, schema));
    applyDefaults(read, schema);
    const invalid = validateValue(schema, read);
    const errors = invalid.length > 0 ? invalid : (validate?.(read as T) ?? []);
    const lines = [...new Set([...problems, ...unknown, ...errors.map(formatFieldError)])];
    if (lines.length > 0) throw new ConfigurationFileError(lines.join("\n"));
    return read as T;
  };
  return { parse, read: (document) => parse(JSON.stringify(document ?? {})) };
}

function decode(text: string, type?: ReturnType<typeof typeOfSchema>): DecodeResult<object> {
  const bytes = new TextEncoder().encode(text);
  try {
    return decodeBody<object>({ bytes, contentType: yamlMediaType, ...(type ? { type } : {}) });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw new ConfigurationFileError(error.message, { cause: error });
  }
}
