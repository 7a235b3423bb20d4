/** Reads a tar archive as a stream. Names are not sanitized, so the caller must validate them. */
import {
  applyExtensions,
  blockBytes,
  cString,
  type EntryType,
  type NameEncoding,
  paddedSize,
  parseHeader,
  parsePax,
  type TarEntry,
} from "./header.ts";
import { parseOldPaxSparseMap, readGnuSparseMap, readPaxSparseMap, type SparseMap } from "./sparse.ts";

export interface TarEntryWithContent {
  readonly entry: TarEntry;
  /** Readable until the next entry is requested. Any unread remainder is skipped. */
  readonly content: AsyncIterable<Uint8Array>;
  /** Set only for sparse files. See `withFileOffsets`. */
  readonly sparse?: SparseMap | undefined;
}

const extensionBytesMax = 1024 * 1024;

export interface ReadTarOptions {
  /** Rejects an archive that was cut between two entries. */
  readonly requiresEndMarker?: boolean;
  /** Stops at the first end marker and ignores global pax records, as container runtimes do. */
  readonly isLayer?: boolean;
  readonly encoding?: NameEncoding;
}

/** Yields the entries, reading `source` to its end unless it is a layer. Throws RangeError for a corrupt archive. */
export async function* readTar(
  source: AsyncIterable<Uint8Array>,
  { requiresEndMarker, isLayer, encoding }: ReadTarOptions = {},
): AsyncIterable<TarEntryWithContent> {
  let isAtEndMarker = false;
  const reader = new ByteReader(source);
  let pax = new Map<string, Uint8Array>();
  let paxGlobal: ReadonlyMap<string, Uint8Array> = new Map();
  let gnuName: string | undefined;
  let gnuLink: string | undefined;
  for (;;) {
    const block = await reader.take(blockBytes);
    if (!block && requiresEndMarker && !isAtEndMarker) throw new RangeError("tar: unexpected end");
    if (!block) break;
    const header = parseHeader(block, encoding);
    if (!header && isAtEndMarker && isLayer) break;
    isAtEndMarker = header === undefined;
    if (!header) continue;
    if (isExtension(header.type)) {
      if (header.size > extensionBytesMax) throw new RangeError("tar: extension record too large");
      const content = await reader.need(paddedSize(header.size));
      const record = content.slice(0, header.size);
      if (header.type === "pax") pax = new Map([...pax, ...parsePax(record)]);
      else if (header.type === "paxGlobal") paxGlobal = isLayer ? paxGlobal : parsePax(record);
      else if (header.type === "gnuName") gnuName = cString(record, encoding);
      else gnuLink = cString(record, encoding);
      continue;
    }
    const described = applyExtensions(header, { pax: new Map([...paxGlobal, ...pax]), gnuName, gnuLink }, encoding);
    const { entry, sparse } = await readSparseMap(reader, described, { block, pax });
    pax = new Map();
    gnuName = gnuLink = undefined;
    const size = entry.type === "file" || entry.type === "other" ? entry.size : 0;
    let left = size;
    const content = async function* () {
      while (left > 0) {
        const chunk = await reader.some(left);
        left -= chunk.byteLength;
        yield chunk;
      }
    };
    yield { entry, content: content(), sparse };
    await reader.skip(left + paddedSize(size) - size);
  }
}

/** Reads an entry's sparse map, if any. The returned entry's content consists only of the file's data regions. */
async function readSparseMap(
  reader: ByteReader,
  entry: TarEntry,
  { block, pax }: { readonly block: Uint8Array; readonly pax: ReadonlyMap<string, Uint8Array> },
): Promise<Omit<TarEntryWithContent, "content">> {
  const next = () => reader.need(blockBytes);
  if (entry.type === "gnuSparse")
    return { entry: { ...entry, type: "file" }, sparse: await readGnuSparseMap(block, next) };
  const oldSize = pax.get("GNU.sparse.size");
  if (oldSize) return { entry, sparse: parseOldPaxSparseMap(oldSize, pax.get("GNU.sparse.map")) };
  const realSize = pax.get("GNU.sparse.realsize");
  if (realSize === undefined) return { entry };
  let { size } = entry;
  const sparse = await readPaxSparseMap(realSize, () => {
    if ((size -= blockBytes) < 0) throw new RangeError("tar: damaged sparse map");
    return next();
  });
  return { entry: { ...entry, size }, sparse };
}

function isExtension(type: EntryType): boolean {
  return type === "pax" || type === "paxGlobal" || type === "gnuName" || type === "gnuLink";
}

class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #chunk: Uint8Array = new Uint8Array(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Returns undefined at the end of the input. Throws if the input ends partway. */
  async take(length: number): Promise<Uint8Array | undefined> {
    if (length === 0) return new Uint8Array(0);
    if (this.#chunk.byteLength === 0 && !(await this.#fill())) return undefined;
    return this.need(length);
  }

  async need(length: number): Promise<Uint8Array> {
    if (this.#chunk.byteLength >= length) return this.#cut(length);
    const whole = new Uint8Array(length);
    for (let offset = 0; offset < length;) {
      const part = await this.some(length - offset);
      whole.set(part, offset);
      offset += part.byteLength;
    }
    return whole;
  }

  /** Reads at least one byte, at most `length`. */
  async some(length: number): Promise<Uint8Array> {
    if (this.#chunk.byteLength === 0 && !(await this.#fill())) throw new RangeError("tar: unexpected end");
    return this.#cut(Math.min(length, this.#chunk.byteLength));
  }

  async skip(length: number): Promise<void> {
    for (let left = length; left > 0;) left -= (await this.some(left)).byteLength;
  }

  async #fill(): Promise<boolean> {
    while (this.#chunk.byteLength === 0) {
      const { done, value } = await this.#source.next();
      if (done) return false;
      this.#chunk = value;
    }
    return true;
  }

  #cut(length: number): Uint8Array {
    const cut = this.#chunk.subarray(0, length);
    this.#chunk = this.#chunk.subarray(length);
    return cut;
  }
}
