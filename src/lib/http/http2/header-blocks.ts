/**
 * A header block (RFC 9113 §4.3) is a HEADERS frame, followed by CONTINUATION frames when the block is larger than a
 * frame.
 */
import { concatBytes } from "#lib/base/index.ts";
import { flags, frameHeadBytes, frameTypes, type FrameWriter } from "./frames.ts";
import { type Header, HpackDecoder, HpackEncoder, tableBytesDefault } from "./hpack.ts";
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
  readonly parts: Uint8Array[];
  size: number;
}

export class HeaderBlockReader {
  readonly #blockBytesMax: number;
  readonly #decoder: HpackDecoder;
  #block: HeaderBlock | undefined;

  constructor(limits: { readonly headerBlockBytesMax: number; readonly headerListBytesMax: number }) {
    this.#blockBytesMax = limits.headerBlockBytesMax;
    this.#decoder = new HpackDecoder({ tableBytesMax: tableBytesDefault, listBytesMax: limits.headerListBytesMax });
  }

  /** Until the block is complete, only CONTINUATION frames may come. */
  get isIncomplete(): boolean {
    return this.#block !== undefined;
  }

  /** Takes the payload of a HEADERS frame, without padding. Returns the headers when the block is complete. */
  begin(stream: number, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    this.#block = { stream, isEnd: (flagBits & flags.endStream) !== 0, parts: [], size: 0 };
    return this.#add(this.#block, flagBits, payload);
  }

  continue(stream: number, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    if (this.#block?.stream === stream) return this.#add(this.#block, flagBits, payload);
    throw new Http2Error(errorCodes.protocolError, "a header block without a start");
  }

  #add(block: HeaderBlock, flagBits: number, payload: Uint8Array): ReceivedHeaders | undefined {
    // Frame heads count, too: this limits the number of empty frames.
    block.size += payload.length + frameHeadBytes;
    if (block.size > this.#blockBytesMax) {
      throw new Http2Error(errorCodes.enhanceYourCalm, "a header block is too long");
    }
    if (!(flagBits & flags.endHeaders)) {
      block.parts.push(new Uint8Array(payload));
      return undefined;
    }
    this.#block = undefined;
    const bytes = block.parts.length === 0 ? payload : concatBytes([...block.parts, payload]);
    // Every block must be decoded, also for a stream that is gone: it changes the table that both ends share.
    return { stream: block.stream, headers: this.#decoder.decode(bytes), isEnd: block.isEnd };
  }
}

export interface HeaderOptions {
  readonly isEnd: boolean;
  /** The same array is sent again and again; its encoded block is kept. */
  readonly isConstant: boolean;
  /** The peer accepts frames up to this size. */
  readonly frameSize: number;
}

export class HeaderBlockWriter {
  readonly #out: FrameWriter;
  readonly #encoder = new HpackEncoder();
  /** The map keeps the encoded blocks of constant headers. */
  readonly #blocks = new Map<readonly Header[], { readonly generation: number; readonly block: Uint8Array }>();

  constructor(out: FrameWriter) {
    this.#out = out;
  }

  stopIndexing(): void {
    this.#encoder.stopIndexing();
  }

  write(stream: number, headers: readonly Header[], { isEnd, isConstant, frameSize }: HeaderOptions): void {
    const end = isEnd ? flags.endStream : 0;
    const block = isConstant ? this.#constantBlock(headers) : this.#encoder.encode(headers, false);
    if (block.length <= frameSize) {
      this.#out.frame(frameTypes.headers, end | flags.endHeaders, stream, block);
      return;
    }
    for (let at = 0; at < block.length; at += frameSize) {
      const to = Math.min(block.length, at + frameSize);
      const last = to === block.length ? flags.endHeaders : 0;
      const type = at === 0 ? frameTypes.headers : frameTypes.continuation;
      this.#out.frame(type, (at === 0 ? end : 0) | last, stream, block, at, to);
    }
  }

  #constantBlock(headers: readonly Header[]): Uint8Array {
    const known = this.#blocks.get(headers);
    if (known?.generation === this.#encoder.generation) return known.block;
    // The first time, the fields are sent in full. From the second time on they are indexes, and that block is kept.
    const { generation } = this.#encoder;
    const block = this.#encoder.encode(headers, true);
    if (this.#encoder.generation === generation) this.#blocks.set(headers, { generation, block });
    return block;
  }
}
