/**
 * Applies and creates patches. `applyPatch` returns the patched object, decoded like a request body. `threeWayMerge`
 * and `twoWayMerge` create patches for clients.
 */
import { cloneJson, isJsonObject, type JsonObject, parseJson, setKey } from "#lib/base/index.ts";
import { type DecodeResult, decodePatchedObject } from "../codec/decode.ts";
import { countKeys, scanJson } from "../codec/json-scan.ts";
import { DecodeError } from "../codec/errors.ts";
import { countKeysOf } from "../codec/read-object.ts";
import type { KubeObject } from "../meta/object.ts";
import { ApiError, badRequest, requestEntityTooLarge, unsupportedMediaType } from "../meta/status.ts";
import { findType, type StructType, resolveStructType, type TypeReference } from "../schema/index.ts";
import { PatchTestError, PatchError } from "./errors.ts";
import { jsonPatchOperationsMax, parseJsonPatch } from "./json-patch.ts";
import { applyMergePatch } from "./merge-patch.ts";
import { applyStrategicMergePatch } from "./strategic.ts";
import { type ThreeWayInput, threeWayPatch } from "./three-way.ts";
import { applyTypedJsonPatch } from "./typed-json-patch.ts";

export { PatchError };
export const jsonPatchMediaType = "application/json-patch+json";
export const mergePatchMediaType = "application/merge-patch+json";
export const strategicMergePatchMediaType = "application/strategic-merge-patch+json";

export interface PatchRequest {
  /** The request's Content-Type header, including parameters. */
  readonly contentType: string | null | undefined;
  /** Not mutated. */
  readonly original: object;
  /** JSON text, or a parsed patch, which is not mutated. */
  readonly patch: Uint8Array | { readonly parsed: unknown };
  /**
   * Share the fields that the patch does not touch with `original` instead of copying them. The caller must not mutate
   * them.
   */
  readonly sharesRest?: boolean;
  /** For example, `apps/v1.Deployment`. Absent if the type is unknown. Strategic merge needs a built-in type. */
  readonly type?: TypeReference;
}

/**
 * Throws 400 for a malformed patch, 413 for too many operations, 415 for an unknown patch type, and 422 if the patch
 * cannot be applied.
 */
export function applyPatch<T extends object = KubeObject>(request: PatchRequest): DecodeResult<T> {
  const mediaType = (request.contentType ?? "").split(";", 1)[0].trim().toLowerCase();
  const type = request.type === undefined ? undefined : resolveStructType(request.type);
  const apply = applierOf(mediaType, type);
  const { patch, text, duplicates } = readPatch(request.patch);
  // A merge patch mirrors the object, so its top-level keys are the changed fields. A JSON patch does not.
  const touched = mediaType === jsonPatchMediaType || !isJsonObject(patch) ? undefined : Object.keys(patch);
  const original = request.original as JsonObject;
  const own = touched && request.sharesRest ? copyOfMembers(original, touched) : cloneJson(original);
  const patched = orStatus(() => apply(own, patch));
  if (!isJsonObject(patched)) throw unprocessable("the patched document is not an object");
  // Ansible's k8s_scale sends the parent's kind to `/scale`. Upstream ignores the kind in this type of patch.
  if (mediaType === strategicMergePatchMediaType) {
    for (const key of ["apiVersion", "kind"]) if (key in original) patched[key] = original[key];
  }
  const toRead = type?.isCustom ? undefined : touched;
  const decoded = decodePatchedObject<T>({ object: patched, type: request.type, patchText: text, touched: toRead });
  return { ...decoded, problems: [...duplicates.map((path) => `duplicate field "${path}"`), ...decoded.problems] };
}

interface ReadPatch {
  readonly patch: unknown;
  readonly text: () => string;
  readonly duplicates: readonly string[];
}

function readPatch(given: PatchRequest["patch"]): ReadPatch {
  if (!(given instanceof Uint8Array)) {
    orStatus(() => countKeysOf(given.parsed));
    return { patch: cloneJson(given.parsed), text: () => JSON.stringify(given.parsed), duplicates: [] };
  }
  const text = new TextDecoder().decode(given);
  const patch = parsePatch(text);
  const keyCount = orStatus(() => countKeysOf(patch));
  return { patch, text: () => text, duplicates: countKeys(text) === keyCount ? [] : scanJson(text).duplicates };
}

function copyOfMembers(object: JsonObject, names: readonly string[]): JsonObject {
  const copy = { ...object };
  for (const name of names) if (Object.hasOwn(copy, name)) setKey(copy, name, cloneJson(copy[name]));
  return copy;
}

/**
 * Applies a JSON patch from an admission webhook or policy. Returns undefined if a `test` operation fails, which means
 * that the patch does not apply to this object. Throws PatchError, or a 422 if the result does not match the type.
 */
export function applyAdmissionPatch(
  original: object,
  operations: readonly unknown[],
  type: TypeReference | undefined,
): KubeObject | undefined {
  try {
    const object = applyTypedJsonPatch(
      cloneJson(original),
      parseJsonPatch(operations),
      type === undefined ? undefined : resolveStructType(type),
    );
    if (!isJsonObject(object)) throw new PatchError(422, "the patched document is not an object");
    return decodePatchedObject<KubeObject>({ object, type, patchText: () => JSON.stringify(operations) }).object;
  } catch (error) {
    if (error instanceof PatchTestError) return undefined;
    if (error instanceof RangeError) throw new PatchError(422, tooDeep);
    throw error;
  }
}

type Apply = (original: JsonObject, patch: unknown) => unknown;

function applierOf(mediaType: string, type: StructType | undefined): Apply {
  switch (mediaType) {
    case jsonPatchMediaType:
      return (original, patch) => {
        const operations = parseJsonPatch(patch);
        if (operations.length > jsonPatchOperationsMax) throw tooManyOperations(operations.length);
        return applyTypedJsonPatch(original, operations, type);
      };
    case mergePatchMediaType:
      return (original, patch) => applyMergePatch(original, objectPatch(patch));
    case strategicMergePatchMediaType:
      if (type && !type.isCustom) {
        return (original, patch) => applyStrategicMergePatch(original, objectPatch(patch), type);
      }
      break;
    default:
  }
  const known = [jsonPatchMediaType, mergePatchMediaType];
  throw unsupportedMediaType(type && !type.isCustom ? [...known, strategicMergePatchMediaType] : known);
}

function parsePatch(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    throw badRequest(`error decoding patch: ${scanJson(text).error ?? "invalid JSON"}`);
  }
}

function objectPatch(patch: unknown): JsonObject {
  if (!isJsonObject(patch)) throw badRequest("error decoding patch: the patch must be a JSON object");
  return patch;
}

const tooDeep = "the patched document is nested too deeply";

function orStatus<T>(apply: () => T): T {
  try {
    return apply();
  } catch (error) {
    if (error instanceof DecodeError) throw badRequest(`error decoding patch: ${error.message}`);
    // The stack can overflow: `copy` operations can nest a document more deeply than any text that the parser accepts.
    if (error instanceof RangeError) throw unprocessable(tooDeep);
    if (!(error instanceof PatchError)) throw error;
    throw error.code === 400 ? badRequest(error.message) : unprocessable(error.message);
  }
}

/** Returns the error for a well-formed patch that cannot be applied to this object. */
function unprocessable(why: string): ApiError {
  return new ApiError({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    reason: "Invalid",
    code: 422,
    message: `the server rejected our request due to an error in our request: ${why}`,
    details: {},
  });
}

function tooManyOperations(count: number): ApiError {
  const { status } = requestEntityTooLarge(jsonPatchOperationsMax);
  const message = `The allowed maximum operations in a JSON patch is ${jsonPatchOperationsMax}, got ${count}`;
  return new ApiError({ ...status, message: `Request entity too large: ${message}` });
}

export interface CreatedPatch {
  readonly contentType: string;
  readonly patch: JsonObject;
}

/**
 * Returns the patch that client-side `apply` sends; `threeWayPatch` has the rules. It is a strategic merge patch for
 * built-in types, and a JSON merge patch for others. It is empty if nothing has to change.
 */
export function threeWayMerge(input: Record<keyof ThreeWayInput, object>, type?: string): CreatedPatch {
  const known = type === undefined ? undefined : findType(type);
  return {
    contentType: known ? strategicMergePatchMediaType : mergePatchMediaType,
    patch: threeWayPatch(input as ThreeWayInput, known),
  };
}

/** Returns the patch that `edit` and `set` send: the difference between two states of one object. */
export const twoWayMerge = (original: object, modified: object, type?: string): CreatedPatch =>
  threeWayMerge({ original, modified, current: original }, type);
