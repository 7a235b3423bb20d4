/**
 * HPACK header compression (RFC 7541). The decoder is complete. The encoder omits Huffman coding, because the CPU time
 * costs more than the few bytes saved.
 */
import { buildHuffmanTree, endOfString, staticTable } from "./hpack-tables.ts";
import type { Header, HuffmanNode } from "./hpack-tables.ts";

export type { Header } from "./hpack-tables.ts";

export class HpackError extends Error {
  override readonly name = "HpackError";
}

/** Default size of the dynamic table. */
export const hpackTableBytesDefault = 4_096;
/** RFC 7541 §4.1 adds this to each entry's length. */
const entryOverhead = 32;
/**
 * Limits a block's decoded size relative to its wire size, because one byte can reference a 4 KiB field. `baseBytes`
 * allows for references to the whole dynamic table, and `factor` for Huffman coding and repeated names.
 */
const expansionMax = { baseBytes: 2 * hpackTableBytesDefault, factor: 16 };
const tableSizeZero = 0x20;
/** Static table indexes, by name and then value. */
const staticIndexes = new Map<string, Map<string, number>>();
for (const [at, [name, value]] of staticTable.entries()) {
  staticIndexes.set(name, (staticIndexes.get(name) ?? new Map<string, number>()).set(value, at + 1));
}
const staticNames = new Map(staticTable.map(([name], i) => [name, i + 1] as const).reverse());

export interface HpackLimits {
  /** Maximum dynamic table size that the peer's encoder may use. */
  readonly tableBytesMax: number;
  /** Maximum header list size, as defined in RFC 9113 §6.5.2. */
  readonly listBytesMax: number;
}

export class HpackDecoder {
  readonly #limits: HpackLimits;
  /** The dynamic table, newest entry first. */
  readonly #table: Header[] = [];
  #tableBytes = 0;
  #capacity: number;

  constructor(limits: HpackLimits) {
    this.#limits = limits;
    this.#capacity = limits.tableBytesMax;
  }

  /** Throws HpackError. The connection must then be closed, because the two dynamic tables are out of sync. */
  decode(block: Uint8Array): Header[] {
    const headers: Header[] = [];
    const cursor: Cursor = { bytes: block, at: 0 };
    let listBytes = 0;
    while (cursor.at < block.length) {
      const first = block[cursor.at]!;
      let header: Header;
      if (first & 0x80) {
        header = this.#entry(readInteger(cursor, 7));
      } else if ((first & 0xe0) === 0x20) {
        if (headers.length > 0) throw new HpackError("a table size update follows a header");
        this.#resize(readInteger(cursor, 5));
        continue;
      } else {
        const isIndexed = (first & 0xc0) === 0x40;
        const nameAt = readInteger(cursor, isIndexed ? 6 : 4);
        const name = nameAt === 0 ? readString(cursor) : this.#entry(nameAt)[0];
        header = [name, readString(cursor)];
        if (isIndexed) this.#insert(header);
      }
      listBytes += header[0].length + header[1].length + entryOverhead;
      if (listBytes > this.#limits.listBytesMax) throw new HpackError("the list of headers is too long");
      headers.push(header);
    }
    if (listBytes - headers.length * entryOverhead > expansionMax.baseBytes + expansionMax.factor * block.length) {
      throw new HpackError("the header block expands too much");
    }
    return headers;
  }

  #entry(index: number): Header {
    const entry = index <= staticTable.length ? staticTable[index - 1] : this.#table[index - staticTable.length - 1];
    if (entry === undefined) throw new HpackError("a header refers to a table entry that does not exist");
    return entry;
  }

  #insert(header: Header): void {
    const size = sizeOf(header);
    this.#evict(this.#capacity - size);
    if (size > this.#capacity) return;
    this.#table.unshift(header);
    this.#tableBytes += size;
  }

  #resize(capacity: number): void {
    if (capacity > this.#limits.tableBytesMax) throw new HpackError("the header table would be too large");
    this.#capacity = capacity;
    this.#evict(capacity);
  }

  #evict(bytesMax: number): void {
    while (this.#table.length > 0 && this.#tableBytes > bytesMax) this.#tableBytes -= sizeOf(this.#table.pop()!);
  }
}

function sizeOf([name, value]: Header): number {
  return name.length + value.length + entryOverhead;
}

/**
 * Sends constant fields in full once and as an index afterwards. Other fields are always sent in full. Values must be
 * ASCII: the caller percent-encodes other characters.
 */
export class HpackEncoder {
  /** Insertion order of each field in the peer's dynamic table. */
  readonly #indexed = new Map<string, number>();
  #inserted = 0;
  #bytes = 0;
  #isFull = false;
  /** The next block must begin with a table size update to 0. */
  #mustAnnounce = false;

  /** A cached block stays valid while the generation is unchanged. */
  get generation(): number {
    return this.#inserted;
  }

  /** Stops inserting into the dynamic table, because the peer's is smaller than the default. */
  stopIndexing(): void {
    this.#isFull = true;
    this.#mustAnnounce = true;
    this.#indexed.clear();
    this.#inserted++;
  }

  /** Blocks encoded with `remember` modify the dynamic table, so they must all be sent, in order. */
  encode(headers: readonly Header[], remember: boolean): Uint8Array {
    // Build the block as a Latin-1 string, so that the engine copies names and values in bulk.
    let block = "";
    if (this.#mustAnnounce) {
      this.#mustAnnounce = false;
      this.#inserted++;
      block = String.fromCharCode(tableSizeZero);
    }
    for (const [name, value] of headers) {
      const at = this.#indexed.size === 0 ? undefined : this.#indexed.get(`${name}\0${value}`);
      const index = at === undefined ? staticIndexes.get(name)?.get(value) : staticTable.length + this.#inserted - at;
      if (index !== undefined) {
        block += integerText(index, prefixes.indexedField);
        continue;
      }
      const isNew = remember && this.#remember(name, value);
      const nameAt = staticNames.get(name) ?? 0;
      block += integerText(nameAt, isNew ? prefixes.insertedLiteral : prefixes.plainLiteral);
      if (nameAt === 0) block += stringText(name);
      block += stringText(value);
    }
    return Buffer.from(block, "latin1");
  }

  /** Inserts a field only if it fits in the table, so no field is ever evicted. */
  #remember(name: string, value: string): boolean {
    const size = sizeOf([name, value]);
    if (this.#isFull || this.#bytes + size > hpackTableBytesDefault) return false;
    this.#bytes += size;
    this.#indexed.set(`${name}\0${value}`, this.#inserted++);
    return true;
  }
}

interface Cursor {
  readonly bytes: Uint8Array;
  at: number;
}

function readInteger(cursor: Cursor, prefixBits: number): number {
  const mask = (1 << prefixBits) - 1;
  let value = readByte(cursor) & mask;
  if (value < mask) return value;
  for (let shift = 0; ; shift += 7) {
    if (shift > 21) throw new HpackError("an integer is too large");
    const byte = readByte(cursor);
    value += (byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
}

function readByte(cursor: Cursor): number {
  const byte = cursor.bytes[cursor.at++];
  if (byte === undefined) throw new HpackError("the header block ends too early");
  return byte;
}

function readString(cursor: Cursor): string {
  const isHuffman = (cursor.bytes[cursor.at] ?? 0) >= 0x80;
  const length = readInteger(cursor, 7);
  const end = cursor.at + length;
  if (end > cursor.bytes.length) throw new HpackError("the header block ends too early");
  const text = isHuffman ? decodeHuffman(cursor.bytes, cursor.at, end) : latin1(cursor.bytes, cursor.at, end);
  cursor.at = end;
  return text;
}

/** Appending characters would build a rope, which needs 32 bytes per character while it is in the dynamic table. */
function latin1(bytes: Uint8Array, from: number, to: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, to - from).toString("latin1");
}

/** Built lazily, for the first Huffman-coded string. */
let huffmanTree: HuffmanNode | undefined;
const huffmanCodeBitsMin = 5;

function decodeHuffman(bytes: Uint8Array, from: number, to: number): string {
  const root = (huffmanTree ??= buildHuffmanTree());
  const decoded = Buffer.allocUnsafe(Math.ceil((8 * (to - from)) / huffmanCodeBitsMin));
  let length = 0;
  let node = root;
  let pendingBits = 0;
  let isPadding = true;
  for (let i = from; i < to; i++) {
    const byte = bytes[i]!;
    for (let bit = 7; bit >= 0; bit--) {
      const value = (byte >> bit) & 1;
      const next: HuffmanNode | number | undefined = node[value as 0 | 1];
      pendingBits++;
      isPadding &&= value === 1;
      if (typeof next === "object") {
        node = next;
        continue;
      }
      if (next === undefined || next === endOfString) throw new HpackError("a header has an invalid Huffman code");
      decoded[length++] = next;
      node = root;
      pendingBits = 0;
      isPadding = true;
    }
  }
  // The last byte is padded with ones, at most seven of them.
  if (pendingBits > 7 || !isPadding) throw new HpackError("a header has invalid Huffman padding");
  return decoded.toString("latin1", 0, length);
}

/** An integer begins in the low `bits` of a byte, whose high bits are `flags` (RFC 7541 §5.1 and §6). */
const prefixes = {
  indexedField: { bits: 7, flags: 0x80 },
  insertedLiteral: { bits: 6, flags: 0x40 },
  plainLiteral: { bits: 4, flags: 0 },
  length: { bits: 7, flags: 0 },
} as const;

function integerText(value: number, { bits, flags }: { readonly bits: number; readonly flags: number }): string {
  const mask = (1 << bits) - 1;
  if (value < mask) return String.fromCharCode(flags | value);
  let text = String.fromCharCode(flags | mask);
  let rest = value - mask;
  for (; rest >= 0x80; rest >>>= 7) text += String.fromCharCode((rest & 0x7f) | 0x80);
  return text + String.fromCharCode(rest);
}

const stringText = (text: string): string => integerText(text.length, prefixes.length) + text;
