/** Splits a byte stream into gRPC messages, each prefixed with a flag byte and a four-byte length. */
import { concatBytes } from "#lib/base/index.ts";
import { uint32At } from "#lib/http/index.ts";
import { RpcError } from "./status.ts";

export const messagePrefixBytes = 5;

export class MessageBuffer {
  readonly #sizeMax: number;
  #parts: Uint8Array[] = [];
  #length = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** Bytes of the incomplete message received so far. */
  get length(): number {
    return this.#length;
  }

  /**
   * Calls `onMessage` for each message that `chunk` completes. The message is valid during the call only. Throws
   * RpcError when a message is too large or compressed.
   */
  push(chunk: Uint8Array, onMessage: (message: Uint8Array) => void): void {
    let at = 0;
    // Only the rest of an incomplete message is copied, not the whole chunk.
    while (this.#length > 0) {
      const missing = this.#needed() - this.#length;
      if (missing === 0) {
        const message = concatBytes(this.#parts);
        this.#parts = [];
        this.#length = 0;
        onMessage(message.subarray(messagePrefixBytes));
      } else if (at === chunk.length) {
        return;
      } else {
        const part = new Uint8Array(chunk.subarray(at, at + missing));
        this.#parts.push(part);
        this.#length += part.length;
        at += part.length;
      }
    }
    while (chunk.length - at >= messagePrefixBytes) {
      const end = at + messagePrefixBytes + this.#messageLength(chunk, at);
      if (end > chunk.length) break;
      onMessage(chunk.subarray(at + messagePrefixBytes, end));
      at = end;
    }
    if (at === chunk.length) return;
    this.#parts = [new Uint8Array(chunk.subarray(at))];
    this.#length = chunk.length - at;
  }

  /**
   * Returns the size of the partial message including its prefix, or the prefix size if the prefix is still incomplete.
   */
  #needed(): number {
    if (this.#length < messagePrefixBytes) return messagePrefixBytes;
    if (this.#parts[0]!.length < messagePrefixBytes) this.#parts = [concatBytes(this.#parts)];
    return messagePrefixBytes + this.#messageLength(this.#parts[0]!, 0);
  }

  #messageLength(bytes: Uint8Array, at: number): number {
    if (bytes[at] !== 0) throw new RpcError("Unimplemented", "compressed messages are not supported");
    const length = uint32At(bytes, at + 1);
    if (length > this.#sizeMax) {
      throw new RpcError("ResourceExhausted", `message of ${length} bytes is larger than ${this.#sizeMax}`);
    }
    return length;
  }
}

/** Checks whether the bytes are exactly one uncompressed message, as most are. */
export function isSingleGrpcMessage(bytes: Uint8Array): boolean {
  return (
    bytes.length >= messagePrefixBytes && bytes[0] === 0 && uint32At(bytes, 1) === bytes.length - messagePrefixBytes
  );
}

/**
 * Fills in the prefix of a message that was encoded with headroom for it. `moreBytes` counts message bytes that are
 * sent separately.
 */
export function writeMessagePrefix(message: Uint8Array, moreBytes = 0): Uint8Array {
  const length = message.length - messagePrefixBytes + moreBytes;
  message[1] = length >>> 24;
  message[2] = length >>> 16;
  message[3] = length >>> 8;
  message[4] = length;
  return message;
}
