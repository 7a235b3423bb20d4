/**
 * A value that cannot be decrypted is replaced by a marker with the reason, so that it does not block reading other
 * values. The marker starts like an encrypted value, so it is never mistaken for an object.
 */
import { type ApiError, internalError } from "#api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { utf8BytesOf, hasBytePrefix } from "./transformer.ts";

const prefix = utf8BytesOf("k8s:enc:unreadable:");

export function unreadableValue(error: unknown): Uint8Array {
  return utf8BytesOf(`k8s:enc:unreadable:${errorMessage(error)}`);
}

export const isUnreadable = (value: Uint8Array): boolean => value[0] === prefix[0] && hasBytePrefix(value, prefix);

/** Returns the error for a client that requests the object. */
export function unreadableError({ key, value }: { readonly key: string; readonly value: Uint8Array }): ApiError {
  const why = new TextDecoder().decode(value.subarray(prefix.length));
  return internalError(new Error(`unable to transform key ${JSON.stringify(key)}: ${why}`));
}

/** Throws for the first unreadable value. */
export function checkReadable(kvs: readonly { readonly key: string; readonly value: Uint8Array }[]): void {
  for (const kv of kvs) if (isUnreadable(kv.value)) throw unreadableError(kv);
}
