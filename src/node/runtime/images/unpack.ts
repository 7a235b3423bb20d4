/**
 * `agent init unpack <directory>` extracts the layer on stdin, compressed or not, below the directory, and reports the
 * layer's digests as one line of JSON on stdout. With `--checksum`, it also reports the checksum of the directory.
 * With `--max-bytes=N`, it fails before it writes more than that. `--reserves=JSON` configures its disk guard.
 * `agent init checksum <directory>` prints only that checksum.
 *
 * Unpacking runs in its own process for two reasons. Hashing, inflating and writing thousands of small files must not
 * block the agent. And the process can chroot, so that no archive can write outside of the directory.
 */
import { openSync } from "node:fs";
import { Readable } from "node:stream";
import { constants, createGunzip, createZstdDecompress } from "node:zlib";
import type { DiskReserve } from "#lib/base/index.ts";
import { createDiskGuard } from "#lib/base/io.ts";
import { changeRoot, hostUserNamespace, processControl, syncFileSystem } from "#lib/linux/io.ts";
import type { UnpackResult } from "./unpack-result.ts";
import { untar, type UntarOptions } from "./untar.ts";
import { checksumTree } from "./tree-checksum.ts";

export async function runUnpack(argv: readonly string[]): Promise<void> {
  let result: UnpackResult;
  try {
    const valueOf = (flag: string) => argv.find((word) => word.startsWith(`${flag}=`))?.slice(flag.length + 1);
    const bytesMax = Number(valueOf("--max-bytes") ?? Infinity);
    const guard = createDiskGuard("/", JSON.parse(valueOf("--reserves") ?? "[]") as DiskReserve[]);
    result = await unpack(argv[0] ?? "", { hasChecksum: argv.includes("--checksum"), bytesMax, guard });
  } catch (error) {
    result = { type: "error", message: error instanceof Error ? error.message : String(error) };
  }
  await Bun.write(Bun.stdout, JSON.stringify(result));
  process.exit(result.type === "ok" ? 0 : 1);
}

export async function runChecksum([directory = ""]: readonly string[]): Promise<void> {
  enter(directory);
  await Bun.write(Bun.stdout, checksumTree("/"));
}

/** Chroots into the directory, and makes this process exit when the agent does. */
function enter(directory: string): void {
  const SIGKILL = 9;
  processControl(prSetParentDeathSignal, SIGKILL);
  changeRoot(directory);
  process.chdir("/");
}

async function unpack(
  directory: string,
  { hasChecksum, ...limits }: UntarOptions & { readonly hasChecksum: boolean },
): Promise<UnpackResult> {
  process.umask(0);
  const fd = openSync(directory, "r");
  const userNamespace = hostUserNamespace();
  enter(directory);
  const outer = new HashingSource(Bun.stdin.stream());
  let allowedBytes = unwrittenBytesMax;
  const inner = new HashingSource(limitBytes(decompress(outer), () => allowedBytes));
  const guard = (bytes = 0): void => {
    // Each entry has headers as well.
    allowedBytes += 2 * bytes;
    limits.guard(bytes);
  };
  const content = await untar(inner, "", { ...limits, guard, userNamespace });
  // Both digests cover bytes that follow the end of the archive, too.
  for await (const _ of inner);
  for await (const _ of outer);
  syncFileSystem(fd);
  return {
    type: "ok",
    digest: outer.digest(),
    diffId: inner.digest(),
    compressedBytes: outer.length,
    ...content,
    ...(hasChecksum && { checksum: checksumTree("/") }),
  };
}

const prSetParentDeathSignal = 1;
/** Padding, headers and skipped entries count toward no quota, and a few kilobytes can inflate to gigabytes of them. */
const unwrittenBytesMax = 64 * 2 ** 20;

async function* limitBytes(source: AsyncIterable<Uint8Array>, bytesMax: () => number): AsyncIterable<Uint8Array> {
  let length = 0;
  for await (const chunk of source) {
    if (length > bytesMax()) throw new RangeError("the layer contains far more data than its files");
    length += chunk.byteLength;
    yield chunk;
  }
}

class HashingSource implements AsyncIterable<Uint8Array> {
  readonly #iterator: AsyncIterator<Uint8Array>;
  readonly #hasher = new Bun.CryptoHasher("sha256");
  length = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#iterator = source[Symbol.asyncIterator]();
  }

  digest(): string {
    return `sha256:${this.#hasher.digest("hex")}`;
  }

  /** After a break, a new iteration continues at the same position. */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return {
      next: async () => {
        const result = await this.#iterator.next();
        if (!result.done) {
          this.#hasher.update(result.value);
          this.length += result.value.byteLength;
        }
        return result;
      },
    };
  }
}

/** Detects the compression by the first bytes, because registries often send wrong media types. */
async function* decompress(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const iterator = source[Symbol.asyncIterator]();
  let head = new Uint8Array(0);
  while (head.byteLength < 4) {
    const { done, value } = await iterator.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* whole() {
    if (head.byteLength > 0) yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  const chunkSize = 256 * 1024;
  const magic = Buffer.from(head.subarray(0, 4)).toString("hex");
  const unsupported = magic === "fd377a58" ? "xz" : /^425a683[1-9]/.test(magic) ? "bzip2" : undefined;
  if (unsupported)
    throw new RangeError(`${unsupported} is not supported: decompress the file with \`${unsupported} -d\` first`);
  if (magic.startsWith("1f8b")) {
    yield* Readable.from(whole(), { objectMode: false }).pipe(createGunzip({ chunkSize }));
  } else if (/^(28b52ffd|5.2a4d18)$/.test(magic)) {
    // The second magic number is a skippable frame, with which `pzstd` output begins.
    // containerd's decoder allows a window of 512 MiB.
    const params = { [constants.ZSTD_d_windowLogMax]: 29 };
    yield* Readable.from(whole(), { objectMode: false }).pipe(createZstdDecompress({ chunkSize, params }));
  } else yield* whole();
}
