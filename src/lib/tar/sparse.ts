/** Sparse files, as written by `tar --sparse` and macOS tar (GNU tar manual, "Storing Sparse Files"). */
import { blockBytes, cString, parseTarNumber } from "./header.ts";

export interface SparseMap {
  /** File size, including holes. */
  readonly size: number;
  /** The file's data regions, in the order in which the entry stores them. Everything else is zeros. */
  readonly regions: readonly { readonly offset: number; readonly length: number }[];
}

type NextBlock = () => Promise<Uint8Array>;

const numbersMax = 200_000;
const fieldBytes = 12;

/** Reads a map in GNU's old format, which stores it in the header and in the following blocks. */
export async function readGnuSparseMap(header: Uint8Array, next: NextBlock): Promise<SparseMap> {
  const numbers: number[] = [];
  for (let part = header.subarray(386, 483); ; part = (await next()).subarray(0, 505)) {
    for (let at = 0; at < part.length - 1 && part[at] !== 0; at += fieldBytes) {
      numbers.push(parseTarNumber(part.subarray(at, at + fieldBytes)));
    }
    if (part.at(-1) === 0 || numbers.length > numbersMax) break;
  }
  return mapOf(parseTarNumber(header.subarray(483, 495)), numbers);
}

/** Reads a map in pax format 1.0, where the content starts with the region count and the map as decimal lines. */
export async function readPaxSparseMap(realSize: Uint8Array, next: NextBlock): Promise<SparseMap> {
  const numbers: number[] = [];
  for (let rest = ""; numbers.length <= 2 * (numbers[0] ?? 0) && numbers.length <= numbersMax + 1;) {
    const lines = (rest + cString(await next())).split("\n");
    rest = lines.pop()!.slice(0, blockBytes);
    numbers.push(...lines.map(Number));
  }
  return mapOf(Number(cString(realSize)), numbers.slice(1));
}

/** Parses a map in pax format 0.1, which is a record of numbers with commas. */
export const parseOldPaxSparseMap = (size: Uint8Array, map: Uint8Array | undefined): SparseMap =>
  mapOf(Number(cString(size)), map?.length ? cString(map).split(",").map(Number) : []);

function mapOf(size: number, numbers: readonly number[]): SparseMap {
  const isValid = [size, ...numbers].every((each) => Number.isSafeInteger(each) && each >= 0);
  if (!isValid || numbers.length % 2 !== 0 || numbers.length > numbersMax)
    throw new RangeError("tar: damaged sparse map");
  const regions = numbers.flatMap((offset, at) => (at % 2 === 0 ? [{ offset, length: numbers[at + 1]! }] : []));
  return { size, regions };
}

/** Pairs each content chunk with its offset in the file. */
export async function* withFileOffsets(
  content: AsyncIterable<Uint8Array>,
  sparse: SparseMap | undefined,
): AsyncIterable<readonly [position: number, bytes: Uint8Array]> {
  const regions = (sparse?.regions ?? [{ offset: 0, length: Infinity }]).values();
  let { offset, length } = { offset: 0, length: 0 };
  for await (let chunk of content) {
    while (chunk.byteLength > 0) {
      if (length === 0) {
        const { value } = regions.next();
        if (value === undefined) throw new RangeError("tar: damaged sparse map");
        ({ offset, length } = value);
      }
      const piece = chunk.subarray(0, Math.min(length, chunk.byteLength));
      yield [offset, piece];
      offset = offset + piece.byteLength;
      length = length - piece.byteLength;
      chunk = chunk.subarray(piece.byteLength);
    }
  }
}
