/**
 * Netlink framing (RFC 3549, include/uapi/linux/netlink.h). A message is a 16-byte header and a body padded to four
 * bytes, which consists mostly of length-type-value attributes. Numbers are in host order, which is little-endian on
 * all supported hosts. nf_tables and conntrack attributes hold big-endian numbers.
 */
import { assert } from "#lib/base/index.ts";

export const NLM_F = {
  request: 0x1,
  ack: 0x4,
  echo: 0x8,
  dump: 0x300,
  replace: 0x100,
  exclusive: 0x200,
  create: 0x400,
  append: 0x800,
} as const;

export const NLMSG = { error: 2, done: 3 } as const;
const NLM_F_DUMP_INTR = 0x10;
const NLM_F_CAPPED = 0x100;
const NLM_F_ACK_TLVS = 0x200;
const NLA_F_NESTED = 0x8000;
const NLA_TYPE_MASK = 0x3fff;
const headerBytes = 16;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Appends messages to one growing buffer; many messages may go out in one datagram. */
export class MessageWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView;
  #length = 0;
  #messageStart = -1;

  constructor(initialBytes = 512) {
    this.#bytes = new Uint8Array(initialBytes);
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  /** Returns a view of the written bytes, valid until the next write. */
  bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Returns the backing buffer, for a send that takes a length. */
  get buffer(): Uint8Array {
    return this.#bytes;
  }

  begin(message: { readonly type: number; readonly flags: number; readonly sequence: number }): this {
    assert(this.#messageStart < 0, "netlink messages do not nest");
    this.#messageStart = this.#length;
    this.#reserve(headerBytes);
    const at = this.#length;
    this.#view.setUint16(at + 4, message.type, true);
    this.#view.setUint16(at + 6, message.flags, true);
    this.#view.setUint32(at + 8, message.sequence, true);
    this.#view.setUint32(at + 12, 0, true);
    this.#length += headerBytes;
    return this;
  }

  end(): this {
    assert(this.#messageStart >= 0, "end without begin");
    this.#view.setUint32(this.#messageStart, this.#length - this.#messageStart, true);
    this.#align();
    this.#messageStart = -1;
    return this;
  }

  /** Adds flags to the message that starts at offset `start`. */
  addFlags(start: number, flags: number): void {
    this.#view.setUint16(start + 6, this.#view.getUint16(start + 6, true) | flags, true);
  }

  u8(...values: readonly number[]): this {
    this.#reserve(values.length);
    for (const value of values) this.#bytes[this.#length++] = value;
    return this;
  }

  u16(value: number): this {
    this.#reserve(2);
    this.#view.setUint16(this.#length, value, true);
    this.#length += 2;
    return this;
  }

  u32(value: number): this {
    this.#reserve(4);
    this.#view.setUint32(this.#length, value, true);
    this.#length += 4;
    return this;
  }

  u16be(value: number): this {
    this.#reserve(2);
    this.#view.setUint16(this.#length, value, false);
    this.#length += 2;
    return this;
  }

  u32be(value: number): this {
    this.#reserve(4);
    this.#view.setUint32(this.#length, value, false);
    this.#length += 4;
    return this;
  }

  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
    return this;
  }

  attribute(type: number, value: Uint8Array): this {
    const start = this.#open(type);
    this.raw(value);
    return this.close(start);
  }

  attributeU8(type: number, value: number): this {
    const start = this.#open(type);
    this.u8(value);
    return this.close(start);
  }

  attributeU16(type: number, value: number): this {
    const start = this.#open(type);
    this.u16(value);
    return this.close(start);
  }

  attributeU32(type: number, value: number): this {
    const start = this.#open(type);
    this.u32(value);
    return this.close(start);
  }

  attributeU32be(type: number, value: number): this {
    const start = this.#open(type);
    this.u32be(value);
    return this.close(start);
  }

  attributeU64be(type: number, value: bigint): this {
    const start = this.#open(type);
    this.u32be(Number(value >> 32n)).u32be(Number(value & 0xffffffffn));
    return this.close(start);
  }

  /** Writes the string with the terminating zero that the kernel expects. */
  attributeString(type: number, value: string): this {
    const start = this.#open(type);
    this.raw(encoder.encode(value)).u8(0);
    return this.close(start);
  }

  nested(type: number, body: () => void): this {
    const start = this.openNested(type);
    body();
    return this.close(start);
  }

  /** Opens a nested attribute without a closure, for hot paths. Returns the argument for {@link close}. */
  openNested(type: number): number {
    return this.#open(type | NLA_F_NESTED);
  }

  close(start: number): this {
    const length = this.#length - start;
    assert(length <= 0xffff, `attribute of ${length} bytes does not fit in 16 bits`);
    this.#view.setUint16(start, length, true);
    this.#align();
    return this;
  }

  #open(type: number): number {
    const start = this.#length;
    this.#reserve(4);
    this.#view.setUint16(start + 2, type, true);
    this.#length += 4;
    return start;
  }

  #align(): void {
    const padding = -this.#length & 3;
    this.#reserve(padding);
    // The padding is already zero, because the buffer starts zeroed and is never rewound.
    this.#length += padding;
  }

  #reserve(count: number): void {
    if (this.#length + count <= this.#bytes.length) return;
    const next = new Uint8Array(Math.max(this.#bytes.length * 2, this.#length + count));
    next.set(this.#bytes);
    this.#bytes = next;
    this.#view = new DataView(next.buffer);
  }
}

export interface NetlinkMessage {
  readonly type: number;
  readonly flags: number;
  readonly sequence: number;
  readonly body: Uint8Array;
}

/** Splits a datagram. Bodies are views into it: copy it first if its buffer will be reused. */
export function decodeMessages(datagram: Uint8Array): NetlinkMessage[] {
  const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.length);
  const messages: NetlinkMessage[] = [];
  for (let at = 0; at + headerBytes <= datagram.length;) {
    const length = view.getUint32(at, true);
    if (length < headerBytes || at + length > datagram.length) break;
    messages.push({
      type: view.getUint16(at + 4, true),
      flags: view.getUint16(at + 6, true),
      sequence: view.getUint32(at + 8, true),
      body: datagram.subarray(at + headerBytes, at + length),
    });
    at += (length + 3) & ~3;
  }
  return messages;
}

/** Reports whether the table changed during the dump, in which case the caller must repeat it. */
export const isInterruptedDump = (message: NetlinkMessage): boolean => (message.flags & NLM_F_DUMP_INTR) !== 0;

/** Decodes an error or an acknowledgement. Errno 0 is success; `detail` is the kernel's own message, if any. */
export function decodeAcknowledgement(message: NetlinkMessage): { readonly errno: number; readonly detail: string } {
  const view = new DataView(message.body.buffer, message.body.byteOffset, message.body.length);
  const errno = 0 - view.getInt32(0, true);
  if ((message.flags & NLM_F_ACK_TLVS) === 0) return { errno, detail: "" };
  const echoed = (message.flags & NLM_F_CAPPED) !== 0 ? headerBytes : (view.getUint32(4, true) + 3) & ~3;
  const text = decodeAttributes(message.body.subarray(4 + echoed)).get(1);
  return { errno, detail: text === undefined ? "" : decodeString(text) };
}

export type NetlinkAttributes = ReadonlyMap<number, Uint8Array>;

/** Returns the values by type, without flags. The last of a repeated type wins; {@link decodeAttributeList} reads lists. */
export function decodeAttributes(bytes: Uint8Array): NetlinkAttributes {
  const attributes = new Map<number, Uint8Array>();
  forEachAttribute(bytes, (type, value) => void attributes.set(type, value));
  return attributes;
}

/** Returns the values of a list, i.e. of attributes that all have the same type. */
export function decodeAttributeList(bytes: Uint8Array): Uint8Array[] {
  const values: Uint8Array[] = [];
  forEachAttribute(bytes, (_type, value) => void values.push(value));
  return values;
}

function forEachAttribute(bytes: Uint8Array, visit: (type: number, value: Uint8Array) => void): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = view.getUint16(at, true);
    if (length < 4 || at + length > bytes.length) return;
    visit(view.getUint16(at + 2, true) & NLA_TYPE_MASK, bytes.subarray(at + 4, at + length));
    at += (length + 3) & ~3;
  }
}

export function decodeString(bytes: Uint8Array): string {
  const end = bytes.indexOf(0);
  return decoder.decode(end < 0 ? bytes : bytes.subarray(0, end));
}

export function decodeU16be(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint16(0, false);
}

export function decodeU32(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0, true);
}

export function decodeU32be(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0, false);
}

export function decodeU64be(bytes: Uint8Array): bigint {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getBigUint64(0, false);
}
