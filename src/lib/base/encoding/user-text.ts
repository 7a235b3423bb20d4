/** Turns a user's bytes into text: UTF-8, or what a byte order mark names, such as the UTF-16 of Windows PowerShell. */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** A user's text is unreadable. The message names the source and the cause, and never quotes the text. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const decoderFor = (bytes: Uint8Array, fatal: boolean) => new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal });

/** `source` is used in the message. Throws TextError for invalid bytes, and for NUL, which no text contains. */
export function decodeText(bytes: Uint8Array, source: string): string {
  let text: string;
  try {
    text = decoderFor(bytes, true).decode(bytes);
  } catch {
    const decoder = decoderFor(bytes, false);
    const replaced = decoder.decode(bytes);
    const line = lineAt(replaced, replaced.indexOf("\uFFFD"));
    throw new TextError(`${source}: line ${line} is not valid ${decoder.encoding.toUpperCase()}; save it as UTF-8`);
  }
  if (text.includes("\0"))
    throw new TextError(`${source} contains NUL, as UTF-16 without a byte order mark does; save it as UTF-8`);
  return text;
}

/** The first line is 1. */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let end = text.indexOf("\n"); end !== -1 && end < offset; end = text.indexOf("\n", end + 1)) line++;
  return line;
}

/** For data that may be binary: converts bytes with a byte order mark to UTF-8, and returns others unchanged. */
export const withoutByteOrderMark = (bytes: Uint8Array): Uint8Array =>
  getBOMEncoding(bytes) === null ? bytes : new TextEncoder().encode(decoderFor(bytes, false).decode(bytes));
