/**
 * JSON Patch (RFC 6902) with the deviations of upstream's library, on which clients rely: negative indexes count from
 * the end, `replace` adds a missing member, and `test` for null succeeds if the member is missing.
 */
import { cloneJson, equalJson, getKey, isJsonObject, type JsonObject, setKey } from "#lib/base/index.ts";
import { PatchTestError, PatchError } from "./errors.ts";

export const jsonPatchOperationsMax = 10_000;
/** Limit on the total JSON size of all `copy` operations. */
const copiedBytesMax = 3 * 1024 * 1024;
/** Limit on the values that all `copy` operations create. Within `copiedBytesMax`, tiny objects could take 200 ms. */
const copiedValuesMax = 100_000;

export interface JsonPatchOperation {
  readonly op: string;
  readonly path: string;
  readonly from?: string;
  readonly value?: unknown;
}

/** Checks the shape of a patch. Throws PatchError 400. */
export function parseJsonPatch(patch: unknown): readonly JsonPatchOperation[] {
  if (!Array.isArray(patch)) throw new PatchError(400, "error decoding patch: a JSON patch is an array of operations");
  for (const each of patch) {
    if (!isJsonObject(each) || typeof each["op"] !== "string" || typeof each["path"] !== "string") {
      throw new PatchError(400, "error decoding patch: an operation needs the strings op and path");
    }
    if (each["from"] !== undefined && typeof each["from"] !== "string") {
      throw new PatchError(400, "error decoding patch: from must be a string");
    }
  }
  return patch as JsonPatchOperation[];
}

/** Returns the patched document, and may mutate `document`. Throws PatchError 422. */
export function applyJsonPatch(document: unknown, operations: readonly JsonPatchOperation[]): unknown {
  const target = new PatchedDocument(document);
  for (const operation of operations) target.apply(operation);
  return target.document;
}

/** The target of a JSON pointer: a container and a key in it. */
interface Location {
  readonly container: JsonObject | unknown[];
  readonly key: string;
}

class PatchedDocument {
  document: unknown;
  #copiedBytes = 0;
  #copiedValues = 0;

  constructor(document: unknown) {
    this.document = document;
  }

  apply(operation: JsonPatchOperation): void {
    const { op, path } = operation;
    switch (op) {
      case "add":
        return this.#add(path, cloneJson(valueOf(operation)), op);
      case "remove":
        return remove(this.#locate(path, op), path);
      case "replace":
        return this.#replace(path, cloneJson(valueOf(operation)));
      case "move": {
        const from = this.#locate(fromOf(operation), op);
        const value = read(from, path);
        remove(from, fromOf(operation));
        return this.#add(path, value, op);
      }
      case "copy": {
        const value = read(this.#locate(fromOf(operation), op), path);
        // Check before copying, because the copy that exceeds the limit can be as large as all earlier ones combined.
        this.#copiedBytes += JSON.stringify(value)?.length ?? 0;
        this.#copiedValues += countValues(value);
        if (this.#copiedBytes > copiedBytesMax || this.#copiedValues > copiedValuesMax)
          throw failed("copied values exceed the accumulated size limit");
        return this.#add(path, cloneJson(value), op);
      }
      case "test": {
        const actual = path === "" ? this.document : read(this.#locate(path, op), path);
        if (!equalJson(actual ?? null, operation.value ?? null)) {
          throw new PatchTestError(422, `testing value ${path} failed`);
        }
        return;
      }
      default:
        throw failed(`Unexpected kind: ${op}`);
    }
  }

  #add(path: string, value: unknown, op: string): void {
    if (path === "") {
      this.document = value;
      return;
    }
    const { container, key } = this.#locate(path, op);
    if (!Array.isArray(container)) setKey(container, key, value);
    else if (key === "-") container.push(value);
    else container.splice(indexIn(key, container.length + 1, path), 0, value);
  }

  #replace(path: string, value: unknown): void {
    if (path === "") {
      if (typeof value !== "object" || value === null) throw failed("replace operation value must be object or array");
      this.document = value;
      return;
    }
    const { container, key } = this.#locate(path, "replace");
    if (Array.isArray(container)) container[indexIn(key, container.length, path)] = value;
    else setKey(container, key, value);
  }

  #locate(path: string, op: string): Location {
    const keys = path.split("/").map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
    const missing = (): PatchError =>
      failed(`${op} operation does not apply: doc is missing path: ${JSON.stringify(path)}`);
    if (keys.length < 2 || keys[0] !== "") throw missing();
    let container = this.document;
    for (const key of keys.slice(1, -1)) {
      if (Array.isArray(container)) container = container[indexIn(key, container.length, path)];
      else if (isJsonObject(container)) container = getKey(container, key);
      else throw missing();
    }
    if (typeof container !== "object" || container === null) throw missing();
    return { container: container as Location["container"], key: keys.at(-1)! };
  }
}

function read({ container, key }: Location, path: string): unknown {
  return Array.isArray(container) ? container[indexIn(key, container.length, path)] : getKey(container, key);
}

function remove({ container, key }: Location, path: string): void {
  if (Array.isArray(container)) {
    container.splice(indexIn(key, container.length, path), 1);
  } else {
    if (!Object.hasOwn(container, key)) {
      throw failed(`remove operation does not apply: doc is missing path: ${JSON.stringify(path)}`);
    }
    delete container[key];
  }
}

/** Returns the index that `key` means in a list of length `size`. Negative indexes count from the end. */
function indexIn(key: string, size: number, path: string): number {
  const index = /^[-+]?\d+$/.test(key) ? Number(key) : Number.NaN;
  const absolute = index < 0 ? index + size : index;
  if (!(absolute >= 0 && absolute < size)) throw failed(`Unable to access invalid index: ${key}: ${path}`);
  return absolute;
}

function countValues(value: unknown): number {
  if (typeof value !== "object" || value === null) return 1;
  return Object.values(value).reduce((sum: number, each) => sum + countValues(each), 1);
}

function valueOf(operation: JsonPatchOperation): unknown {
  if (!Object.hasOwn(operation, "value")) throw failed(`${operation.op} operation: operation missing value`);
  return operation.value;
}

function fromOf(operation: JsonPatchOperation): string {
  if (operation.from === undefined) throw failed(`${operation.op} operation: operation missing from`);
  return operation.from;
}

const failed = (message: string): PatchError => new PatchError(422, message);
