/**
 * Decodes request bodies. Every encoding gives the same result: the object in its stored form, and problems such as
 * unknown fields. The API server decides whether to ignore the problems, warn, or reject the request.
 */
import { ProtoError } from "#lib/protobuf/index.ts";
import { decodeText, isJsonObject, parseJson, TextError } from "#lib/base/index.ts";
import type { KubeObject } from "../meta/object.ts";
import { groupVersion } from "../meta/object.ts";
import { badRequest, invalid, invalidValue, unsupportedMediaType } from "../meta/status.ts";
import {
  kindOfType,
  type KindName,
  type StructType,
  resolveStructType,
  typeOfKind,
  type TypeReference,
} from "../schema/index.ts";
import { DecodeError } from "./errors.ts";
import { countKeys, scanJson } from "./json-scan.ts";
import { readEnvelope, readProtobufMessage } from "./protobuf-read.ts";
import { readCustomObject } from "./read-custom.ts";
import { countKeysOf, strictErrorsMax, readObject, type ReadResult } from "./read-object.ts";
import { parseYaml } from "./yaml.ts";

export interface DecodeOptions {
  readonly bytes: Uint8Array;
  /** The request's Content-Type header. Defaults to JSON. */
  readonly contentType: string | null | undefined;
  /**
   * The expected type, such as `apps/v1.Deployment`. If absent, the body's apiVersion and kind determine the type, and
   * objects of unknown kinds are not checked.
   */
  readonly type?: TypeReference;
}

export interface DecodeResult<T extends object = KubeObject> {
  readonly object: T;
  /**
   * The items of upstream's `strict decoding error: …`, such as `unknown field "spec.foo"` and `duplicate field
   * "spec.x"`.
   */
  readonly problems: readonly string[];
  /** Unlike a problem, a warning never fails the request. */
  readonly warning?: string | undefined;
}

export const jsonMediaType = "application/json";
export const yamlMediaType = "application/yaml";
export const protobufMediaType = "application/vnd.kubernetes.protobuf";
export const supportedMediaTypes: readonly string[] = [jsonMediaType, yamlMediaType, protobufMediaType];

/** Throws a 400 error for a malformed body, and 415 for an unknown content type. */
export function decodeBody<T extends object = KubeObject>(options: DecodeOptions): DecodeResult<T> {
  const mediaType = (options.contentType ?? "").split(";", 1)[0].trim().toLowerCase();
  switch (mediaType) {
    case "":
    case jsonMediaType:
      return finish(options, parseJsonBody(options)) as DecodeResult<T>;
    case yamlMediaType:
      return decodeYaml(options) as DecodeResult<T>;
    case protobufMediaType:
      return decodeProtobuf(options) as DecodeResult<T>;
    default:
      throw unsupportedMediaType(supportedMediaTypes);
  }
}

/** Decodes JSON that has already been parsed and checked for duplicate keys. Mutates `value`. */
export function decodeParsedObject<T extends object = KubeObject>(
  value: unknown,
  type: TypeReference,
): DecodeResult<T> {
  return finish(
    { bytes: new Uint8Array(), contentType: jsonMediaType, type },
    { value, problems: [] },
  ) as DecodeResult<T>;
}

interface ParsedBody {
  readonly value: unknown;
  readonly problems: readonly string[];
  /** The JSON source, if it still needs to be checked for duplicate keys. */
  readonly text?: string;
}

function parseJsonBody(options: DecodeOptions): ParsedBody {
  const text = new TextDecoder().decode(options.bytes);
  try {
    return { value: parseJson(text), problems: [], text };
  } catch {
    throw unrecognized(options, `json parse error: ${scanJson(text).error ?? "invalid JSON"}`);
  }
}

function decodeYaml(options: DecodeOptions): DecodeResult<object> {
  const document = orBadRequest(options, () => parseYaml(decodeText(options.bytes, "the document")));
  return { ...finish(options, document), warning: document.warning };
}

function decodeProtobuf(options: DecodeOptions): DecodeResult<object> {
  const { apiVersion, kind, raw } = orBadRequest(options, () => readEnvelope(options.bytes));
  const given = declaredKindOf({ apiVersion, kind });
  const type = options.type === undefined ? given && typeOfKind(given) : resolveStructType(options.type);
  if (!type)
    throw unrecognized(options, `no kind ${JSON.stringify(kind)} is registered for ${JSON.stringify(apiVersion)}`);
  const expected = kindOfType(type);
  if (expected) checkKind(given, expected);
  try {
    const object: Record<string, unknown> = given ? { apiVersion, kind } : {};
    Object.assign(object, readProtobufMessage(raw, type));
    readObject(object, type);
    if (expected) setKind(object, expected);
    return { object, problems: [] };
  } catch (error) {
    if (isMalformed(error)) throw cannotBeHandled(given, type, error.message);
    throw error;
  }
}

function orBadRequest<T>(options: DecodeOptions, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (isMalformed(error)) throw unrecognized(options, error.message);
    throw error;
  }
}

/** Returns the error for a body without readable apiVersion and kind. */
function unrecognized(options: DecodeOptions, why: string): Error {
  const message = `couldn't get version/kind; ${why}`;
  if (options.type === undefined) return badRequest(message);
  return badRequest(
    `the object provided is unrecognized (must be of type ${simpleName(resolveStructType(options.type).name)}): ${message} (${summary(options.bytes)})`,
  );
}

const simpleName = (type: string): string => type.slice(type.lastIndexOf(".") + 1);

const summaryBytesMax = 30;

/** Returns the start of a body, for error messages: text when it looks like JSON, hexadecimal otherwise. */
function summary(bytes: Uint8Array): string {
  if (bytes.length === 0) return "<empty>";
  const start = bytes.subarray(0, summaryBytesMax);
  const text = bytes[0] === 0x7b ? new TextDecoder().decode(start) : start.toHex();
  return bytes.length > summaryBytesMax ? `${text} ...` : text;
}

function finish(options: DecodeOptions, body: ParsedBody): DecodeResult<object> {
  const object = body.value ?? {};
  if (!isJsonObject(object)) {
    const found = Array.isArray(object) ? "array" : typeof object === "boolean" ? "bool" : typeof object;
    throw unrecognized(options, `json parse error: json: cannot unmarshal ${found} into Go value of type object`);
  }
  const given = declaredKindOf(object);
  const type = options.type === undefined ? given && typeOfKind(given) : resolveStructType(options.type);
  if (!type) {
    const keyCount = orBadRequest(options, () => countKeysOf(object));
    return { object, problems: [...body.problems, ...duplicates(body.text, keyCount)] };
  }
  const expected = kindOfType(type);
  if (expected) checkKind(given, expected);
  try {
    const { problems, keyCount } = readAs(object, type);
    if (expected) setKind(object, expected);
    return { object, problems: [...body.problems, ...problems, ...duplicates(body.text, keyCount)] };
  } catch (error) {
    if (error instanceof DecodeError) throw cannotBeHandled(given, type, error.message);
    throw error;
  }
}

/** Decodes a patched object. Changes `object` in place. */
export function decodePatchedObject<T extends object>(options: {
  readonly object: Record<string, unknown>;
  readonly type: TypeReference | undefined;
  /** Error messages quote this text. */
  readonly patchText: () => string;
  /** Top-level fields that the patch may have changed. All others are already decoded. */
  readonly touched?: readonly string[];
}): DecodeResult<T> {
  const { object, touched } = options;
  const type = options.type === undefined ? undefined : resolveStructType(options.type);
  const expected = type && kindOfType(type);
  if (expected) checkKind(declaredKindOf(object), expected);
  try {
    if (!type) {
      countKeysOf(object); // rejects excessive nesting
      return { object: object as T, problems: [] };
    }
    const { problems } = touched === undefined ? readAs(object, type) : readMembers(object, type, touched);
    if (expected) setKind(object, expected);
    return { object: object as T, problems };
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw invalid({ group: "", kind: "", name: "" }, [invalidValue("patch", options.patchText(), error.message)]);
  }
}

const readAs = (object: Record<string, unknown>, type: StructType): ReadResult =>
  type.isCustom ? readCustomObject(object, type) : readObject(object, type);

function readMembers(object: Record<string, unknown>, type: StructType, names: readonly string[]): ReadResult {
  // Assigning the members would set the prototype for `__proto__`.
  const members = Object.fromEntries(
    names.filter((name) => Object.hasOwn(object, name)).map((name) => [name, object[name]]),
  );
  const result = readAs(members, type);
  for (const name of names) {
    if (Object.hasOwn(members, name)) object[name] = members[name];
    else delete object[name];
  }
  return result;
}

function duplicates(text: string | undefined, keyCount: number): string[] {
  if (text === undefined || countKeys(text) === keyCount) return [];
  return scanJson(text)
    .duplicates.slice(0, strictErrorsMax)
    .map((path) => `duplicate field "${path}"`);
}

export function declaredKindOf({ apiVersion, kind }: Record<string, unknown>): KindName | undefined {
  if (typeof apiVersion !== "string" || typeof kind !== "string" || kind === "") return undefined;
  const slash = apiVersion.indexOf("/");
  return { group: slash < 0 ? "" : apiVersion.slice(0, slash), version: apiVersion.slice(slash + 1), kind };
}

/** A body may omit apiVersion and kind, but they must not contradict the request path. */
function checkKind(given: KindName | undefined, expected: KindName): void {
  if (!given) return;
  if (given.kind !== expected.kind) {
    throw badRequest(
      `${given.kind} in version ${JSON.stringify(given.version)} cannot be handled as a ${expected.kind}: no kind ${JSON.stringify(given.kind)} is registered for it`,
    );
  }
  const apiVersion = groupVersion(given);
  // Older drain tools still send this version, which has the same fields.
  const isBetaEviction = apiVersion === "policy/v1beta1" && given.kind === "Eviction" && expected.group === "policy";
  if (apiVersion === "" || isBetaEviction) return;
  if (given.group !== expected.group || given.version !== expected.version) {
    throw badRequest(
      `the API version in the data (${apiVersion}) does not match the expected API version (${groupVersion(expected)})`,
    );
  }
}

function setKind(object: Record<string, unknown>, { group, version, kind }: KindName): void {
  object["apiVersion"] = groupVersion({ group, version });
  object["kind"] = kind;
}

function cannotBeHandled(given: KindName | undefined, type: StructType, why: string): Error {
  const kind = simpleName(type.name);
  const version = given?.version ?? kindOfType(type)?.version ?? "v1";
  return badRequest(
    `${given?.kind ?? kind} in version ${JSON.stringify(version)} cannot be handled as a ${kind}: ${why}`,
  );
}

const isMalformed = (error: unknown): error is Error =>
  error instanceof DecodeError || error instanceof ProtoError || error instanceof TextError;
