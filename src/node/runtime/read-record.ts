/** Reads the records of images, sandboxes and containers when the agent starts. */
import type * as v from "valibot";
import { readMirroredFile } from "#lib/base/io.ts";
import { decodeJson, decodeVersionedJson, type Infer, SchemaError } from "#lib/base/schema/index.ts";

/**
 * Returns undefined if the file is absent or damaged, as an unsynced file may be after a power cut.
 *
 * @param format is given for a record that states its version
 * @throws UnreadableFormatError if another version has written it
 */
export function readRecord<S extends v.GenericSchema>(
  schema: S,
  path: string,
  format?: "imageRecord" | "containerRecord",
): Infer<S> | undefined {
  try {
    const json = readMirroredFile(path) ?? "";
    return format ? decodeVersionedJson(format, schema, json, path) : decodeJson(schema, json, path);
  } catch (error) {
    if (error instanceof SchemaError) return undefined;
    throw error;
  }
}
