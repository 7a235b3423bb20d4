/**
 * Custom resources are stored in the version and schema that applied when they were written. Readers get the requested
 * version under the current schema.
 */
import type { ResourceDefinition } from "#api/index.ts";
import { decodeStoredObject, encodeStoredObject, type StoredValue } from "./stored.ts";

/**
 * Returns the stored values in the version of `definition`, in order. A value that needs no conversion is returned as
 * the same array.
 */
export function convertCustomValues(
  definition: ResourceDefinition,
  stored: readonly StoredValue[],
): readonly Uint8Array[] | Promise<readonly Uint8Array[]> {
  const objects = definition.custom!.fromStored(stored.map(decodeStoredObject));
  const encode = (converted: Awaited<typeof objects>): readonly Uint8Array[] =>
    converted.map((object, index) => {
      const before = stored[index]!.value;
      const value = encodeStoredObject(object);
      return equalBytes(value, before) ? before : value;
    });
  return objects instanceof Promise ? objects.then(encode) : encode(objects);
}

/** An update without changes is still written if the stored object has an earlier storage version. */
export function needsMigration({ custom }: ResourceDefinition, stored: StoredValue | undefined): boolean {
  return stored !== undefined && decodeStoredObject(stored).apiVersion !== custom?.storageApiVersion;
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index++) if (a[index] !== b[index]) return false;
  return true;
}
