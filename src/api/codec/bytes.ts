/** Byte fields of protobuf messages. In JSON they are base64, or their content is JSON itself. */
import { parseJson } from "#lib/base/index.ts";
import { DecodeError } from "./errors.ts";

export const base64Of = (bytes: Uint8Array): string => bytes.toBase64();

export function jsonOf(bytes: Uint8Array): unknown {
  try {
    return parseJson(new TextDecoder().decode(bytes));
  } catch (error) {
    throw new DecodeError(`json: ${error instanceof Error ? error.message : String(error)}`);
  }
}
