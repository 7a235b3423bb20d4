/**
 * A header block (RFC 9113 §4.3) is a HEADERS frame, followed by CONTINUATION frames when the block is larger than a
 * frame.
 */
import { frameFlags, frameHeadBytes, frameTypes, type FrameWriter } from "./frames.ts";
import { type Header, HpackDecoder, HpackEncoder, hpackTableBytesDefault } from "./hpack.ts";
import { errorCodes, Http2Error } from "./http2-error.ts";

export interface ReceivedHeaders {
  readonly stream: number;
  readonly headers: readonly Header[];
  /** The stream ends with these headers. */
  readonly isEnd: boolean;
}

interface HeaderBlock {
  readonly stream: number;
  readonly isEnd: boolean;
  /** The first `length` bytes are the payloads so far. One buffer keeps tiny frames from costing an object each. */
  buffer: Uint8Array;
  length: number;
  /** Bytes on the wire, including the frame heads. */
  size: number;
}

const nothing = new Uint8Array(0);

function append(block: HeaderBlock, payload: Uint8Array): Uint8Array {
  const length = block.length + payload.length;
  if (length > block.buffer.length) {
    const larger = new Uint8Array(Math.max(length, 2 * block.buffer.length));
    larger.set(block.buffer);
    block.buffer = larger;
  }
  block.buffer.set(payload, block.length);
  block.length = length;
  return block.buffer.subarray(0, length);
}

export class HeaderBlockReader {
  readonly #blockBytesMax: number;
  readonly #decoder: HpackDecoder;
  #block: HeaderBlock | undefined;

  constructor(limits: { readonly headerBlockBytesMax: number; readonly headerListBytesMax: number }) {
    this.#blockBytesMax = limits.headerBlockBytesMax;
    this.#decoder = new HpackDecoder({
      tableBytesMax: hpackTableBytesDefault,
      listBytesMax: limits.headerListBytesMax,
    });
  }

  /** While true, only CONTINUATION frames are allowed. */
  get isIncomplete(): boolean {
    return this.#block !== undefined;
  }

  /** Bytes buffered for the incomplete block. */
  get heldBytes(): number {
    return this.#block?.buffer.length ?? 0;
  }

  /** Starts a block with the unpadded payload of a HEADERS frame. Returns the headers if the block is complete. */
  begin(stream: number, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    this.#block = { stream, isEnd: (flagBits & frameFlags.endStream) !== 0, buffer: nothing, length: 0, size: 0 };
    return this.#add(this.#block, flagBits, payload);
  }

  continue(stream: number, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    if (this.#block?.stream === stream) return this.#add(this.#block, flagBits, payload);
    throw new Http2Error(errorCodes.protocolError, "a header block without a start");
  }

  #add(block: HeaderBlock, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    // Count frame headers too, to limit the number of empty frames.
    block.size += payload.length + frameHeadBytes;
    if (block.size > this.#blockBytesMax) {
      throw new Http2Error(errorCodes.enhanceYourCalm, "a header block is too long");
    }
    if (!(flagBits & frameFlags.endHeaders)) {
      append(block, payload);
      return undefined;
    }
    this.#block = undefined;
    const bytes = block.length === 0 ? payload : append(block, payload);
    // Every block must be decoded, even for a closed stream, because it updates the shared dynamic table.
    return { stream: block.stream, headers: this.#decoder.decode(bytes), isEnd: block.isEnd };
  }
}

export interface HeaderOptions {
  readonly isEnd: boolean;
  /** Whether the same array is sent repeatedly, so that its encoding can be cached. */
  readonly isConstant: boolean;
  /** The peer's maximum frame size. */
  readonly frameSize: number;
}

export class HeaderBlockWriter {
  readonly #out: FrameWriter;
  readonly #encoder = new HpackEncoder();
  /** Cached encodings of constant headers. */
  readonly #blocks = new Map<readonly Header[], { readonly generation: number; readonly block: Uint8Array }>();

  constructor(out: FrameWriter) {
    this.#out = out;
  }

  stopIndexing(): void {
    this.#encoder.stopIndexing();
  }

  write(stream: number, headers: readonly Header[], { isEnd, isConstant, frameSize }: HeaderOptions): void {
    const end = isEnd ? frameFlags.endStream : 0;
    const block = isConstant ? this.#constantBlock(headers) : this.#encoder.encode(headers, false);
    if (block.length <= frameSize) {
      this.#out.frame(frameTypes.headers, end | frameFlags.endHeaders, stream, block);
      return;
    }
    for (let at = 0; at < block.length; at += frameSize) {
      const to = Math.min(block.length, at + frameSize);
      const last = to === block.length ? frameFlags.endHeaders : 0;
      const type = at === 0 ? frameTypes.headers : frameTypes.continuation;
      this.#out.frame(type, (at === 0 ? end : 0) | last, stream, block, at, to);
    }
  }

  #constantBlock(headers: readonly Header[]): Uint8Array {
    const known = this.#blocks.get(headers);
    if (known?.generation === this.#encoder.generation) return known.block;
    // The first encoding sends the fields in full. Later ones use table indexes, and can be cached.
    const { generation } = this.#encoder;
    const block = this.#encoder.encode(headers, true);
    if (this.#encoder.generation === generation) this.#blocks.set(headers, { generation, block });
    return block;
  }
}
