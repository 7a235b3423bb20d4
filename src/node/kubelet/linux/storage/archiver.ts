/** The process behind `StorageHost.startArchiver`. Both the volume and the archive are untrusted. */
import { writeSync } from "node:fs";
import { basename, dirname } from "node:path/posix";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { type DiskReserve, errorMessage, formatBytes } from "#lib/base/index.ts";
import { createDiskGuard } from "#lib/base/io.ts";
import { changeRoot } from "#lib/linux/io.ts";
import { writeTar } from "#lib/tar/index.ts";
import { extractDirectory, readDirectoryEntries, readUntrustedEntries, SkippedAttributes } from "#lib/tar/io.ts";
import type { VolumeArchiveRequest } from "../../storage/storage-host.ts";
import { replaceLocalVolume } from "./local-disk.ts";

type OnSkip = (name: string, attribute?: string) => void;

export async function runArchiver(parameters: string): Promise<void> {
  const [request, reserves] = JSON.parse(parameters) as [VolumeArchiveRequest, readonly DiskReserve[]];
  let skipped = 0;
  const attributes = new SkippedAttributes();
  const onSkip: OnSkip = (_, attribute) => (attribute === undefined ? void skipped++ : attributes.add(attribute));
  try {
    await (request.direction === "export"
      ? exportVolume(request.path, onSkip)
      : importVolume(request, reserves, onSkip));
    if (request.setAside) writeSync(1, `${basename(request.setAside.path)}\n`);
    const warnings = [skipped > 0 && `skipped devices, sockets or named pipes: ${skipped}`, attributes.describe()];
    if (warnings.some(Boolean)) writeSync(2, `${warnings.filter(Boolean).join("; ")}\n`);
  } catch (error) {
    writeSync(2, `${errorMessage(error).slice(0, 1000)}\n`);
    process.exit(1);
  }
}

async function exportVolume(path: string, onSkip: OnSkip): Promise<void> {
  const { stdout } = process;
  // Even if a container did swap a directory for a symlink during the export, it could not read the host's files.
  const isConfined = process.getuid!() === 0;
  if (isConfined) changeRoot(path);
  for await (const chunk of writeTar(readDirectoryEntries(isConfined ? "/" : path, onSkip, { readsAttributes: true })))
    await new Promise<void>((resolve, reject) => stdout.write(chunk, (error) => (error ? reject(error) : resolve())));
}

function importVolume(request: VolumeArchiveRequest, reserves: readonly DiskReserve[], onSkip: OnSkip): Promise<void> {
  const { path, capacityBytes } = request;
  // A volume with a project quota reports that quota, and not its disk.
  const checkDisk = createDiskGuard(dirname(path), reserves);
  const limitTo = (leftBytes: number) => (bytes: number) => {
    checkDisk(bytes);
    leftBytes -= bytes;
    if (leftBytes < 0)
      throw new Error(`the data exceeds the volume's size of ${formatBytes(capacityBytes)}; pass a larger --size`);
  };
  // Headers and padding are not written to the volume, but a small gzip file can expand to any amount of them.
  const countInput = limitTo(8 * capacityBytes);
  async function* input() {
    for await (const chunk of gunzipIfNeeded(Bun.stdin.stream())) {
      countInput(chunk.length);
      yield chunk;
    }
  }
  return replaceLocalVolume(request, (directory) =>
    extractDirectory(readUntrustedEntries(input(), onSkip), directory, { reserve: limitTo(capacityBytes), onSkip }),
  );
}

/** The first byte of gzip's magic number is a control character, with which no sensible tar archive begins. */
async function* gunzipIfNeeded(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const iterator = source[Symbol.asyncIterator]();
  const first = await iterator.next();
  if (first.done) return;
  async function* whole() {
    yield first.value as Uint8Array;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  if (first.value[0] !== 0x1f) return yield* whole();
  // An error also destroys the last stream, which ends the iteration with it.
  yield* pipeline(Readable.from(whole(), { objectMode: false }), createGunzip(), () => undefined);
}
