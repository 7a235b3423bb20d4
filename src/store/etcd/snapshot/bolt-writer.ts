/**
 * Writes a bbolt database, etcd's file format, sequentially. The first pass assigns each tree node a page from the key
 * and value sizes, and the second pass writes the bytes. The layout is:
 *
 * - pages 0 and 1: meta pages (root page, total page count, checksum)
 * - page 2: an empty freelist
 * - each bucket's tree, leaves before branches
 * - the root bucket, which lists all buckets
 */
import { assert } from "#lib/base/index.ts";

export interface BoltBucket {
  readonly name: string;
  /** Yields the items in ascending key order. Called twice, and must yield the same items both times. */
  readonly items: () => Iterable<BoltItem>;
}

export interface BoltItem {
  readonly key: Uint8Array;
  /** The first pass needs only the size. */
  readonly valueSize: number;
  readonly value: () => Uint8Array;
}

export interface BoltFile {
  readonly sizeBytes: number;
  readonly chunks: () => Iterable<Uint8Array>;
}

const pageSize = 4096;
const pageHead = 16;
const elementSize = 16;
const pageFlags = { branch: 1, leaf: 2, meta: 4, freelist: 16 } as const;
const bucketElement = 1;
const magic = 0xed0cdaed;
const version = 2;
const firstTreePage = 3;
const bucketHeaderSize = 16;

interface Leaf {
  readonly page: number;
  readonly count: number;
  readonly pages: number;
  readonly firstKey: Uint8Array;
}

interface Tree {
  readonly name: string;
  readonly items: BoltBucket["items"];
  readonly leaves: readonly Leaf[];
  /** Branch levels, from just above the leaves up to the root. */
  readonly branches: readonly (readonly Branch[])[];
  readonly root: number;
}

interface Branch {
  readonly page: number;
  readonly children: readonly (Leaf | Branch)[];
  readonly firstKey: Uint8Array;
  readonly pages: number;
}

/** Lays out the file. Buckets may be passed in any order and are sorted by name. */
export function layOutBoltFile(buckets: readonly BoltBucket[]): BoltFile {
  let nextPage = firstTreePage;
  const trees = [...buckets]
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .map((bucket) => {
      const tree = planTree(bucket, nextPage);
      nextPage = tree.nextPage;
      return tree.tree;
    });
  const rootItems = trees.map(bucketItem);
  const root = planTree({ name: "", items: () => rootItems }, nextPage);
  const pages = root.nextPage;
  return {
    sizeBytes: pages * pageSize,
    *chunks() {
      yield metaPage({ page: 0, root: root.tree.root, pages });
      yield metaPage({ page: 1, root: root.tree.root, pages });
      yield newPage({ page: 2, flags: pageFlags.freelist, count: 0, pages: 1 }).bytes;
      for (const tree of trees) yield* treePages(tree, 0);
      yield* treePages(root.tree, bucketElement);
    },
  };
}

function planTree({ name, items }: BoltBucket, firstPage: number): { readonly tree: Tree; readonly nextPage: number } {
  let nextPage = firstPage;
  const place = (size: number): { readonly page: number; readonly pages: number } => {
    const pages = Math.ceil(size / pageSize);
    const page = nextPage;
    nextPage += pages;
    return { page, pages };
  };
  const leaves: Leaf[] = [];
  let size = pageHead;
  let count = 0;
  let firstKey: Uint8Array = noBytes;
  const closeLeaf = (): void => void leaves.push({ ...place(size), count, firstKey });
  for (const { key, valueSize } of items()) {
    const itemSize = elementSize + key.length + valueSize;
    if (count > 0 && size + itemSize > pageSize) {
      closeLeaf();
      size = pageHead;
      count = 0;
    }
    if (count === 0) firstKey = key;
    size += itemSize;
    count++;
  }
  if (count > 0 || leaves.length === 0) closeLeaf();
  const branches: Branch[][] = [];
  let level: readonly (Leaf | Branch)[] = leaves;
  while (level.length > 1) {
    level = planLevel(level, place);
    branches.push(level as Branch[]);
  }
  return { tree: { name, items, leaves, branches, root: level[0]!.page }, nextPage };
}

function planLevel(
  children: readonly (Leaf | Branch)[],
  place: (size: number) => { readonly page: number; readonly pages: number },
): Branch[] {
  const level: Branch[] = [];
  let members: (Leaf | Branch)[] = [];
  let size = pageHead;
  const close = (): void => {
    level.push({ ...place(size), children: members, firstKey: members[0]!.firstKey });
    members = [];
    size = pageHead;
  };
  for (const child of children) {
    const itemSize = elementSize + child.firstKey.length;
    // A page has at least two children, so that each level is smaller than the one below.
    if (members.length > 1 && size + itemSize > pageSize) close();
    members.push(child);
    size += itemSize;
  }
  close();
  return level;
}

/** The root bucket maps each bucket name to that bucket's root page. */
function bucketItem(tree: Tree): BoltItem {
  return {
    key: new TextEncoder().encode(tree.name),
    valueSize: bucketHeaderSize,
    value: () => {
      const bytes = new Uint8Array(bucketHeaderSize);
      new DataView(bytes.buffer).setBigUint64(0, BigInt(tree.root), true);
      return bytes;
    },
  };
}

function* treePages(tree: Tree, elementFlags: number): Generator<Uint8Array> {
  const items = tree.items()[Symbol.iterator]();
  for (const leaf of tree.leaves) {
    const page = newPage({ ...leaf, flags: pageFlags.leaf });
    for (let i = 0; i < leaf.count; i++) {
      const { key, value, valueSize } = (items.next() as IteratorYieldResult<BoltItem>).value;
      const bytes = value();
      assert(bytes.length === valueSize, "bolt: a value's length differs from its declared size");
      const at = pageHead + i * elementSize;
      page.view.setUint32(at, elementFlags, true);
      page.view.setUint32(at + 4, page.append(key) - at, true);
      page.view.setUint32(at + 8, key.length, true);
      page.view.setUint32(at + 12, bytes.length, true);
      page.append(bytes);
    }
    yield page.bytes;
  }
  for (const branch of tree.branches.flat()) {
    const page = newPage({ ...branch, flags: pageFlags.branch, count: branch.children.length });
    for (const [i, child] of branch.children.entries()) {
      const at = pageHead + i * elementSize;
      page.view.setUint32(at, page.append(child.firstKey) - at, true);
      page.view.setUint32(at + 4, child.firstKey.length, true);
      page.view.setBigUint64(at + 8, BigInt(child.page), true);
    }
    yield page.bytes;
  }
}

interface Page {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Appends bytes after the elements and earlier bytes; returns their offset. */
  append(part: Uint8Array): number;
}

function newPage(head: {
  readonly page: number;
  readonly flags: number;
  readonly count: number;
  readonly pages: number;
}): Page {
  const bytes = new Uint8Array(head.pages * pageSize);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(0, BigInt(head.page), true);
  view.setUint16(8, head.flags, true);
  view.setUint16(10, head.count, true);
  view.setUint32(12, head.pages - 1, true);
  let end = pageHead + head.count * elementSize;
  return {
    bytes,
    view,
    append(part) {
      const at = end;
      bytes.set(part, at);
      end += part.length;
      return at;
    },
  };
}

function metaPage({
  page,
  root,
  pages,
}: {
  readonly page: number;
  readonly root: number;
  readonly pages: number;
}): Uint8Array {
  const { bytes, view } = newPage({ page, flags: pageFlags.meta, count: 0, pages: 1 });
  view.setUint32(16, magic, true);
  view.setUint32(20, version, true);
  view.setUint32(24, pageSize, true);
  view.setBigUint64(32, BigInt(root), true);
  // The root bucket's sequence stays 0.
  view.setBigUint64(48, 2n, true);
  view.setBigUint64(56, BigInt(pages), true);
  // Transaction ID. The meta page with the higher ID wins.
  view.setBigUint64(64, BigInt(page), true);
  view.setBigUint64(72, fnv64a(bytes.subarray(16, 72)), true);
  return bytes;
}

export function fnv64a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

const noBytes = new Uint8Array(0);
