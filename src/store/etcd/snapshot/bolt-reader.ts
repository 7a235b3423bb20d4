/**
 * Reads a bbolt database, such as the output of `etcdctl snapshot save`, page by page. All offsets, lengths and the
 * tree depth are checked, so a corrupt file causes an error.
 */
import { fnv64a } from "./bolt-writer.ts";

export interface RandomAccessFile {
  readonly sizeBytes: number;
  /** Rejects when the file is shorter than `offset + length`. */
  read(offset: number, length: number): Promise<Uint8Array>;
}

export class BoltError extends Error {
  override readonly name = "BoltError";
}

const magic = 0xed0cdaed;
const version = 2;
const pageHead = 16;
const elementSize = 16;
const metaSize = 64;
const bucketHeaderSize = 16;
const pageFlags = { branch: 1, leaf: 2 } as const;
const bucketElement = 1;
const depthMax = 32;

interface Element {
  readonly isBucket: boolean;
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface Meta {
  readonly pageSize: number;
  readonly root: bigint;
  readonly transaction: bigint;
}

export class BoltReader {
  readonly #file: RandomAccessFile;
  readonly #meta: Meta;

  private constructor(file: RandomAccessFile, meta: Meta) {
    this.#file = file;
    this.#meta = meta;
  }

  static async open(file: RandomAccessFile): Promise<BoltReader> {
    const metas: Meta[] = [];
    // The second meta page's offset depends on the page size, which is only known from a valid meta page.
    for (const offset of [0, 4096, 8192, 16384, 32768, 65536]) {
      if (offset + pageHead + metaSize > file.sizeBytes) break;
      const meta = readMeta(await file.read(offset, pageHead + metaSize));
      if (meta !== undefined) metas.push(meta);
    }
    const [newest] = metas.sort((left, right) => Number(right.transaction - left.transaction));
    if (newest === undefined) throw new BoltError("it is not a bbolt database, or its beginning is damaged");
    return new BoltReader(file, newest);
  }

  /** Yields the keys and values of a bucket, in key order. Yields nothing for an unknown bucket. */
  async *bucket(name: string): AsyncGenerator<readonly [key: Uint8Array, value: Uint8Array]> {
    const wanted = new TextEncoder().encode(name);
    for await (const element of this.#walk(this.#meta.root, 0)) {
      if (!element.isBucket || !isEqual(element.key, wanted)) continue;
      for await (const { key, value } of this.#inside(element.value)) yield [key, value];
      return;
    }
  }

  /** A small bucket is stored inline: its page follows the header in the value. */
  #inside(header: Uint8Array): AsyncIterable<Element> | Iterable<Element> {
    if (header.length < bucketHeaderSize) throw new BoltError("a bucket without a header");
    const root = new DataView(header.buffer, header.byteOffset).getBigUint64(0, true);
    return root === 0n ? leafElements(header.subarray(bucketHeaderSize)) : this.#walk(root, 0);
  }

  async *#walk(page: bigint, depth: number): AsyncGenerator<Element> {
    if (depth > depthMax) throw new BoltError("its pages form a cycle");
    const bytes = await this.#page(page);
    const flags = new DataView(bytes.buffer, bytes.byteOffset).getUint16(8, true);
    if (flags === pageFlags.leaf) {
      yield* leafElements(bytes);
    } else if (flags === pageFlags.branch) {
      for (const child of branchChildren(bytes)) yield* this.#walk(child, depth + 1);
    } else {
      throw new BoltError(`page ${page} has an unexpected type`);
    }
  }

  async #page(page: bigint): Promise<Uint8Array> {
    const { pageSize } = this.#meta;
    const offset = Number(page) * pageSize;
    if (offset + pageSize > this.#file.sizeBytes) throw new BoltError(`page ${page} is beyond the end of the file`);
    const head = await this.#file.read(offset, pageHead);
    const overflow = new DataView(head.buffer, head.byteOffset).getUint32(12, true);
    const length = (overflow + 1) * pageSize;
    if (offset + length > this.#file.sizeBytes) throw new BoltError(`page ${page} is cut off`);
    return this.#file.read(offset, length);
  }
}

function readMeta(bytes: Uint8Array): Meta | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  if (view.getUint32(16, true) !== magic || view.getUint32(20, true) !== version) return undefined;
  if (fnv64a(bytes.subarray(16, 72)) !== view.getBigUint64(72, true)) return undefined;
  return {
    pageSize: view.getUint32(24, true),
    root: view.getBigUint64(32, true),
    transaction: view.getBigUint64(64, true),
  };
}

function* leafElements(page: Uint8Array): Generator<Element> {
  const view = new DataView(page.buffer, page.byteOffset, page.byteLength);
  for (const at of elements(page, view)) {
    const position = at + view.getUint32(at + 4, true);
    const middle = position + view.getUint32(at + 8, true);
    const end = middle + view.getUint32(at + 12, true);
    if (end > page.length) throw new BoltError("a value reaches beyond its page");
    const isBucket = (view.getUint32(at, true) & bucketElement) !== 0;
    yield { isBucket, key: page.subarray(position, middle), value: page.subarray(middle, end) };
  }
}

function* branchChildren(page: Uint8Array): Generator<bigint> {
  const view = new DataView(page.buffer, page.byteOffset, page.byteLength);
  for (const at of elements(page, view)) yield view.getBigUint64(at + 8, true);
}

/** Yields the offsets of the elements of a page. */
function* elements(page: Uint8Array, view: DataView): Generator<number> {
  if (page.length < pageHead) throw new BoltError("a page is cut off");
  const count = view.getUint16(10, true);
  if (pageHead + count * elementSize > page.length) throw new BoltError("a page has more elements than fit in it");
  for (let i = 0; i < count; i++) yield pageHead + i * elementSize;
}

function isEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, i) => byte === right[i]);
}
