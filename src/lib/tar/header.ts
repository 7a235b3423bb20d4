/** Parses 512-byte tar headers, with ustar, pax and GNU extensions. */
import { lookupTable } from "#lib/base/index.ts";

export const blockBytes = 512;

export type EntryType =
  | "file"
  | "hardlink"
  | "symlink"
  | "characterDevice"
  | "blockDevice"
  | "directory"
  | "fifo"
  /** Extension headers, which describe the next entry or all following entries. The caller reads their content. */
  | "pax"
  | "paxGlobal"
  | "gnuName"
  | "gnuLink"
  /** A sparse file in GNU's old format. The reader converts it to a `file`. */
  | "gnuSparse"
  | "other";

export interface TarHeader {
  readonly type: EntryType;
  readonly name: string;
  readonly linkName: string;
  readonly size: number;
  /** Permission bits. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Seconds since the epoch. */
  readonly mtime: number;
  readonly major: number;
  readonly minor: number;
}

export interface TarEntry extends TarHeader {
  readonly extendedAttributes: ReadonlyMap<string, Uint8Array>;
  /** The types of the ACLs that the entry has in text form, such as `access`. */
  readonly textAcls: readonly string[];
}

const types = lookupTable<EntryType>({
  "\0": "file",
  "0": "file",
  "7": "file",
  "1": "hardlink",
  "2": "symlink",
  "3": "characterDevice",
  "4": "blockDevice",
  "5": "directory",
  "6": "fifo",
  x: "pax",
  g: "paxGlobal",
  L: "gnuName",
  K: "gnuLink",
  S: "gnuSparse",
});

/** `latin1` keeps every byte of a name that is not UTF-8. */
export type NameEncoding = "utf8" | "latin1";

/** Returns undefined for a block of zeros. Throws RangeError when the checksum is wrong. */
export function parseHeader(block: Uint8Array, encoding?: NameEncoding): TarHeader | undefined {
  if (block.every((byte) => byte === 0)) return undefined;
  const text = (start: number, length: number) => cString(block.subarray(start, start + length), encoding);
  const number = (start: number, length: number) => parseTarNumber(block.subarray(start, start + length));
  // Some old programs sum signed bytes.
  const sum = number(148, 8);
  if (sum !== checksum(block) && sum !== checksum(new Int8Array(block)))
    throw new RangeError("tar: wrong header checksum");
  const isUstar = text(257, 5) === "ustar";
  const prefix = isUstar && block[345] !== 0 && text(257, 8) !== "ustar  " ? `${text(345, 155)}/` : "";
  const flag = String.fromCharCode(block[156]!);
  const name = prefix + text(0, 100);
  return {
    type: types[flag] ?? "other",
    name,
    linkName: text(157, 100),
    size: number(124, 12),
    mode: number(100, 8) & 0o7777,
    uid: number(108, 8),
    gid: number(116, 8),
    // A time before 1970 is a negative number in base 256.
    mtime: block[136] === 0xff ? 0 : number(136, 12),
    major: isUstar ? number(329, 8) : 0,
    minor: isUstar ? number(337, 8) : 0,
  };
}

export function paddedSize(size: number): number {
  return Math.ceil(size / blockBytes) * blockBytes;
}

/** Parses pax records of the form `<length> <key>=<value>\n`. Values may contain any bytes. */
export function parsePax(content: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const records = new Map<string, Uint8Array>();
  // The sparse format 0.0 repeats two keys, whose values make up the map of the format 0.1.
  const sparseMap: string[] = [];
  for (let offset = 0; offset < content.byteLength;) {
    const space = content.indexOf(0x20, offset);
    const length = space < 0 ? 0 : Number(decode(content.subarray(offset, space)));
    if (!(length > 0) || offset + length > content.byteLength) throw new RangeError("tar: damaged pax record");
    const record = content.subarray(space + 1, offset + length - 1);
    const equals = record.indexOf(0x3d);
    const key = decode(record.subarray(0, equals));
    if (key === "GNU.sparse.offset" || key === "GNU.sparse.numbytes")
      sparseMap.push(decode(record.subarray(equals + 1)));
    else records.set(key, record.slice(equals + 1));
    offset += length;
  }
  if (sparseMap.length > 0) records.set("GNU.sparse.map", Buffer.from(sparseMap.join()));
  return records;
}

export interface TarExtensions {
  readonly pax: ReadonlyMap<string, Uint8Array>;
  readonly gnuName: string | undefined;
  readonly gnuLink: string | undefined;
}

export function applyExtensions(header: TarHeader, extensions: TarExtensions, encoding?: NameEncoding): TarEntry {
  const { pax } = extensions;
  const text = (key: string) => {
    const value = pax.get(key);
    return value?.length ? decode(value, encoding) : undefined;
  };
  const number = (key: string, otherwise: number) => {
    const value = text(key);
    if (value === undefined) return otherwise;
    if (!/^-?\d+(\.\d*)?$/.test(value)) throw new RangeError(`tar: damaged pax ${key}`);
    return Number(value);
  };
  const attributePrefix = "SCHILY.xattr.";
  const attributes = [...pax]
    .filter(([key]) => key.startsWith(attributePrefix))
    .map(([key, value]) => [key.slice(attributePrefix.length), value] as const);
  const size = number("size", header.size);
  if (!Number.isSafeInteger(size) || size < 0) throw new RangeError("tar: damaged pax size");
  const name = text("GNU.sparse.name") ?? text("path") ?? extensions.gnuName ?? header.name;
  return {
    ...header,
    // Before ustar, a directory was a file whose name ends in a slash. Check the full name, because the header's may be
    // truncated at a slash.
    type: header.type === "file" && name.endsWith("/") ? "directory" : header.type,
    name,
    linkName: text("linkpath") ?? extensions.gnuLink ?? header.linkName,
    size,
    uid: number("uid", header.uid),
    gid: number("gid", header.gid),
    mtime: number("mtime", header.mtime),
    extendedAttributes: new Map(attributes),
    textAcls: ["access", "default", "ace"].filter((type) => /:[^:,\n]+:/.test(text(`SCHILY.acl.${type}`) ?? "")),
  };
}

export function cString(bytes: Uint8Array, encoding?: NameEncoding): string {
  const end = bytes.indexOf(0);
  return decode(end < 0 ? bytes : bytes.subarray(0, end), encoding);
}

function decode(bytes: Uint8Array, encoding: NameEncoding = "utf8"): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString(encoding);
}

/** Parses octal, or GNU's base 256 for numbers that are too large. */
export function parseTarNumber(bytes: Uint8Array): number {
  if (bytes[0]! & 0x80) {
    let value = BigInt(bytes[0]! & 0x7f);
    for (const byte of bytes.subarray(1)) value = (value << 8n) | BigInt(byte);
    if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw new RangeError("tar: number out of range");
    return Number(value);
  }
  const text = cString(bytes).trim();
  if (text !== "" && !/^[0-7]+$/.test(text)) throw new RangeError("tar: damaged number");
  return text === "" ? 0 : Number.parseInt(text, 8);
}

export function checksum(block: Uint8Array | Int8Array): number {
  let sum = 0;
  for (let index = 0; index < blockBytes; index++) sum += index >= 148 && index < 156 ? 0x20 : block[index]!;
  return sum;
}
