/**
 * Validates data from other nodes, disk and child processes against valibot schemas
 * (docs/internals/structure.md#schemas-at-the-boundaries). This is a separate entry point, so that the shim does not
 * load valibot.
 *
 * These functions return their input, not a copy. Unknown fields are therefore preserved, and a record re-encodes to
 * the bytes that it was read from. Schema transformations and defaults have no effect.
 */
import * as v from "valibot";
import { checkFormat, type formatVersions } from "../formats.ts";
import { isJsonObject } from "../encoding/json.ts";

export type Schema<T = unknown> = v.GenericSchema<unknown, T>;

/** The read-only type of the values that a schema accepts. */
export type Infer<S extends v.GenericSchema> = Immutable<v.InferOutput<S>>;

type Immutable<T> = T extends Uint8Array ? T : T extends object ? { readonly [K in keyof T]: Immutable<T[K]> } : T;

/** Its message identifies the data and the field, but never quotes a value, which may be a secret. */
export class SchemaError extends Error {
  override readonly name = "SchemaError";
  readonly problem: string;

  constructor(what: string, problem: string) {
    super(`${what} is invalid: ${problem}`);
    this.problem = problem;
  }
}

/**
 * Returns `value` if it matches the schema.
 *
 * @param what the file, key or peer, used as the subject of "… is invalid"
 * @throws SchemaError
 */
export function validate<S extends v.GenericSchema>(schema: S, value: unknown, what: string): Infer<S> {
  const [issue] = v.safeParse(schema, value, { abortEarly: true }).issues ?? [];
  if (issue === undefined) return value as Infer<S>;
  throw new SchemaError(what, describe(issue));
}

function describe(issue: v.BaseIssue<unknown>): string {
  const field = v.getDotPath(issue) ?? "its content";
  if (issue.input === undefined) return `${field} is missing`;
  const hasExpectedType = issue.kind === "schema" && issue.type !== "custom";
  return hasExpectedType ? `${field} is not of type ${issue.expected}` : `${field} has an invalid value`;
}

type Json = string | Uint8Array;

/** Parses and validates JSON. Throws SchemaError, including for malformed JSON. */
export function decodeJson<S extends v.GenericSchema>(schema: S, json: Json, what: string): Infer<S> {
  return validate(schema, parse(json, what), what);
}

/** Returns undefined if `json` is absent, is not JSON, or does not match the schema. */
export function tryDecodeJson<S extends v.GenericSchema>(schema: S, json: Json | undefined): Infer<S> | undefined {
  try {
    return json === undefined ? undefined : decodeJson(schema, json, "the data");
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}

/**
 * Decodes JSON that records its version in a `format` or `version` field. The version is checked first, because other
 * versions may have a different shape.
 *
 * @throws UnreadableFormatError or SchemaError
 */
export function decodeVersionedJson<S extends v.GenericSchema>(
  format: keyof typeof formatVersions,
  schema: S,
  json: Json,
  what: string,
): Infer<S> {
  const value = parse(json, what);
  const stated = isJsonObject(value) ? [value["format"], value["version"]] : [];
  checkFormat(
    format,
    what,
    stated.find((each) => typeof each === "number"),
  );
  return validate(schema, value, what);
}

/** Reads and validates a JSON response body. Rejects with a SchemaError that mentions `peer`. */
export async function readJsonResponse<S extends v.GenericSchema>(
  schema: S,
  response: Response,
  peer: string,
): Promise<Infer<S>> {
  return decodeJson(schema, await response.text(), `the response from ${peer}`);
}

const decoder = new TextDecoder();

function parse(json: Json, what: string): unknown {
  try {
    return JSON.parse(typeof json === "string" ? json : decoder.decode(json));
  } catch {
    // The parser's own message could quote a secret.
    throw new SchemaError(what, "it is not JSON");
  }
}

/** An object with any keys. Unlike `v.record`, it also checks the value of a key such as `constructor`. */
export const dictionary = <S extends v.GenericSchema>(valueSchema: S) =>
  v.custom<Record<string, v.InferOutput<S>>>(
    (value) => isJsonObject(value) && Object.values(value).every((each) => v.is(valueSchema, each)),
  );

/** An object whose fields are not checked, such as a Kubernetes object or data that is only forwarded. */
export const opaqueObject = <T extends object>() => v.custom<T>(isJsonObject);

export const bytesSchema = v.custom<Uint8Array>((value) => value instanceof Uint8Array);
