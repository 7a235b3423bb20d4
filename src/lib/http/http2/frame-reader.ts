/** Splits socket input into frames. A client's input starts with the connection preface. */
import { frameHeadBytes, frameSizeDefault, connectionPreface, uint32At, windowSizeMax } from "./frames.ts";
import { errorCodes, Http2Error } from "./http2-error.ts";

/** `payload` is valid only during the call. Return false to stop reading frames. */
export type OnFrame = (type: number, flagBits: number, stream: number, payload: Uint8Array) => boolean;

export class FrameReader {
  readonly #onFrame: OnFrame;
  /** The start of a partial frame. */
  #rest = nothing;
  #prefaceBytesLeft: number;

  constructor(from: "client" | "server", onFrame: OnFrame) {
    this.#onFrame = onFrame;
    this.#prefaceBytesLeft = from === "client" ? connectionPreface.length : 0;
  }

  /** Throws Http2Error. */
  read(chunk: Uint8Array): void {
    let bytes = chunk;
    if (this.#rest.length > 0) {
      bytes = new Uint8Array(this.#rest.length + chunk.length);
      bytes.set(this.#rest);
      bytes.set(chunk, this.#rest.length);
    }
    let at = this.#prefaceBytesLeft > 0 ? this.#readPreface(bytes) : 0;
    while (bytes.length - at >= frameHeadBytes) {
      const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
      if (length > frameSizeDefault) throw new Http2Error(errorCodes.frameSizeError, "a frame is too large");
      const end = at + frameHeadBytes + length;
      if (end > bytes.length) break;
      const stream = uint32At(bytes, at + 5) & windowSizeMax;
      if (!this.#onFrame(bytes[at + 3]!, bytes[at + 4]!, stream, bytes.subarray(at + frameHeadBytes, end))) return;
      at = end;
    }
    this.#rest = at === bytes.length ? nothing : new Uint8Array(bytes.subarray(at));
  }

  #readPreface(bytes: Uint8Array): number {
    const count = Math.min(this.#prefaceBytesLeft, bytes.length);
    const from = connectionPreface.length - this.#prefaceBytesLeft;
    for (let i = 0; i < count; i++) {
      if (bytes[i] !== connectionPreface[from + i]) {
        throw new Http2Error(errorCodes.protocolError, "the client does not speak HTTP/2");
      }
    }
    this.#prefaceBytesLeft -= count;
    return count;
  }
}

const nothing: Uint8Array = new Uint8Array(0);
