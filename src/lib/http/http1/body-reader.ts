/** Reads the body of an HTTP/1.1 message and removes its framing (RFC 9112 §6 and §7). */
import { HttpError } from "../message.ts";
import type { Header } from "../http2/hpack.ts";
import { type Framing, parseTrailers } from "./head.ts";
import { type HeadLimits, headLength } from "./head-parser.ts";

export interface BodyReaderEvents {
  onData(bytes: Uint8Array): void;
  onEnd(trailers: readonly Header[]): void;
}

/** Maximum length of a chunk-size line. Chunk extensions are ignored. */
const sizeLineBytesMax = 256;
const sizeLine = /^([0-9a-fA-F]{1,13})[ \t]*(;[^\0-\x08\n-\x1f\x7f]*)?$/; // eslint-disable-line no-control-regex

export class BodyReader {
  readonly #framing: Framing;
  readonly #limits: HeadLimits;
  /** Bytes remaining in the body, or in the current chunk including its CRLF. */
  #bytesLeft: number;
  #position: "size" | "chunk" | "trailers" = "size";

  constructor(framing: Framing, limits: HeadLimits) {
    this.#framing = framing;
    this.#limits = limits;
    this.#bytesLeft = framing.type === "length" ? framing.length : 0;
  }

  /**
   * Returns the number of bytes consumed. The caller must pass the rest again with later input. After `onEnd`, the rest
   * belongs to the next message.
   */
  read(bytes: Uint8Array, parts: BodyReaderEvents): number {
    switch (this.#framing.type) {
      case "none":
        parts.onEnd([]);
        return 0;
      case "untilClose":
        parts.onData(bytes);
        return bytes.length;
      case "length":
        return this.#readLength(bytes, parts);
      case "chunked":
        return this.#readChunks(bytes, parts);
    }
  }

  /** Whether the body ends when the connection closes. */
  get endsWithConnection(): boolean {
    return this.#framing.type === "untilClose";
  }

  #readLength(bytes: Uint8Array, parts: BodyReaderEvents): number {
    const count = Math.min(this.#bytesLeft, bytes.length);
    this.#bytesLeft -= count;
    if (count > 0) parts.onData(count === bytes.length ? bytes : bytes.subarray(0, count));
    if (this.#bytesLeft === 0) parts.onEnd([]);
    return count;
  }

  #readChunks(bytes: Uint8Array, parts: BodyReaderEvents): number {
    let at = 0;
    while (at < bytes.length) {
      const rest = bytes.subarray(at);
      if (this.#position === "trailers") {
        const length = trailersLength(rest, this.#limits);
        if (length === undefined) return at;
        parts.onEnd(parseTrailers(rest.subarray(0, length === 2 ? 0 : length), this.#limits));
        return at + length;
      }
      const read = this.#position === "size" ? this.#readSize(rest) : this.#readChunk(rest, parts);
      if (read === 0) return at;
      at += read;
    }
    return at;
  }

  #readSize(bytes: Uint8Array): number {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, sizeLineBytesMax)).toString(
      "latin1",
    );
    const end = text.indexOf("\r\n");
    if (end < 0) {
      if (text.length === sizeLineBytesMax) throw new HttpError(400, "the size of a chunk is not valid");
      return 0;
    }
    const match = sizeLine.exec(text.slice(0, end));
    if (match === null) throw new HttpError(400, "the size of a chunk is not valid");
    const size = Number.parseInt(match[1]!, 16);
    this.#position = size === 0 ? "trailers" : "chunk";
    this.#bytesLeft = size + 2;
    return end + 2;
  }

  #readChunk(bytes: Uint8Array, parts: BodyReaderEvents): number {
    const count = Math.min(bytes.length, this.#bytesLeft);
    const left = this.#bytesLeft - count;
    // The last two bytes are the CRLF, which must be read as a unit.
    const data = left < 2 ? this.#bytesLeft - 2 : count;
    if (data > 0) parts.onData(bytes.subarray(0, data));
    if (left > 0) {
      this.#bytesLeft -= data;
      return data;
    }
    if (bytes[data] !== 13 || bytes[data + 1] !== 10) throw new HttpError(400, "a chunk is longer than its size");
    this.#position = "size";
    return count;
  }
}

/** Returns the length of the trailer section, which is 2 without trailers, or undefined if it is incomplete. */
function trailersLength(bytes: Uint8Array, limits: HeadLimits): number | undefined {
  if (bytes.length < 2) return undefined;
  return bytes[0] === 13 && bytes[1] === 10 ? 2 : headLength(bytes, limits);
}
