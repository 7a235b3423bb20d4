/**
 * Writes tar archives (ustar and pax). By default, entries are owned by root and have mtime 0, so the output is
 * reproducible.
 */
import { concatBytes } from "#lib/base/index.ts";
import { blockBytes, checksum, paddedSize } from "./header.ts";

export type NewTarEntry = { readonly name: string; readonly mode: number } & Origin &
  (
    | { readonly type: "directory" }
    | { readonly type: "symlink" | "hardlink"; readonly target: string }
    | { readonly type: "file"; readonly size: number; readonly read: () => AsyncIterable<Uint8Array> | Uint8Array[] }
  );

interface Origin {
  readonly uid?: number;
  readonly gid?: number;
  /** Whole seconds since the epoch. */
  readonly mtime?: number;
  /** Extended attributes, by name. */
  readonly attributes?: ReadonlyMap<string, Uint8Array>;
}

export const fileEntry = (name: string, mode: number, content: Uint8Array): NewTarEntry => ({
  type: "file",
  name,
  mode,
  size: content.byteLength,
  read: () => [content],
});

/** Headers and small files are gathered into chunks of about this size, because each chunk costs its consumer a write. */
const batchBytes = 128 * 1024;

export async function* writeTar(
  entries: Iterable<NewTarEntry> | AsyncIterable<NewTarEntry>,
): AsyncIterable<Uint8Array> {
  const batch: Uint8Array[] = [];
  let length = 0;
  const add = (chunk: Uint8Array): void => {
    batch.push(chunk);
    length += chunk.length;
  };
  const take = (): Uint8Array => {
    length = 0;
    return batch.length === 1 ? batch.pop()! : concatBytes(batch.splice(0));
  };
  for await (const entry of entries) {
    for (const header of headersOf(entry)) add(header);
    if (entry.type === "file") {
      for await (const chunk of entry.read()) {
        add(chunk);
        if (length >= batchBytes) yield take();
      }
      add(new Uint8Array(paddedSize(entry.size) - entry.size));
    }
    if (length >= batchBytes) yield take();
  }
  add(new Uint8Array(2 * blockBytes));
  yield take();
}

const typeFlags = { file: "0", hardlink: "1", symlink: "2", directory: "5" } as const;

/** The size field has eleven octal digits. */
const sizeMax = 8 ** 11 - 1;
/** The UID and GID fields have seven octal digits. */
const idMax = 8 ** 7 - 1;
const encoder = new TextEncoder();
const encode = (text: string) => encoder.encode(text);

function* headersOf(entry: NewTarEntry): Iterable<Uint8Array> {
  const { name, mode, uid = 0, gid = 0, mtime = 0 } = entry;
  const size = entry.type === "file" ? entry.size : 0;
  const target = "target" in entry ? entry.target : "";
  const records: Uint8Array[] = [];
  if (encode(name).length > 100) records.push(paxRecord("path", encode(name)));
  if (encode(target).length > 100) records.push(paxRecord("linkpath", encode(target)));
  if (size > sizeMax) records.push(paxRecord("size", encode(String(size))));
  if (uid > idMax) records.push(paxRecord("uid", encode(String(uid))));
  if (gid > idMax) records.push(paxRecord("gid", encode(String(gid))));
  for (const [key, value] of entry.attributes ?? [])
    records.push(paxRecord(`SCHILY.xattr.${key.replaceAll(/[%=]/g, encodeURIComponent)}`, value));
  if (records.length > 0) {
    const length = records.reduce((sum, record) => sum + record.length, 0);
    yield headerOf({ flag: "x", name: "PaxHeader", mode: 0o644, size: length, target: "" });
    yield* records;
    yield new Uint8Array(paddedSize(length) - length);
  }
  const origin = { uid: Math.min(uid, idMax), gid: Math.min(gid, idMax), mtime: Math.max(0, mtime) };
  yield headerOf({ flag: typeFlags[entry.type], name, mode, size: size > sizeMax ? 0 : size, target, ...origin });
}

/** The length prefix includes its own digits. */
function paxRecord(key: string, value: Uint8Array): Uint8Array {
  const bytes = encode(` ${key}=\n`).length + value.length;
  const length = bytes + String(bytes + String(bytes).length).length;
  return Uint8Array.from([...encode(`${length} ${key}=`), ...value, 0x0a]);
}

interface Fields extends Origin {
  readonly flag: string;
  readonly name: string;
  readonly mode: number;
  readonly size: number;
  readonly target: string;
}

/** Truncates fields that are too long. */
function headerOf(entry: Fields): Uint8Array {
  const header = new Uint8Array(blockBytes);
  const put = (offset: number, length: number, text: string) =>
    encoder.encodeInto(text, header.subarray(offset, offset + length));
  const putNumber = (offset: number, digits: number, value: number) =>
    put(offset, digits, value.toString(8).padStart(digits, "0"));
  const { written } = put(0, 100, entry.name);
  // Some readers treat a name truncated after a slash as a directory.
  for (let last = written - 1; entry.flag === "0" && header[last] === 0x2f;) header[last--] = 0;
  putNumber(100, 7, entry.mode);
  putNumber(108, 7, entry.uid ?? 0);
  putNumber(116, 7, entry.gid ?? 0);
  putNumber(124, 11, entry.size);
  putNumber(136, 11, entry.mtime ?? 0);
  put(156, 1, entry.flag);
  put(157, 100, entry.target);
  put(257, 8, "ustar\x0000");
  put(148, 8, `${checksum(header).toString(8).padStart(6, "0")}\0 `);
  return header;
}
