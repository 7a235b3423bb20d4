/** Helpers for kubun binaries as files: checksums, chunked transfer, and version checks. */
import { constants, existsSync, statSync } from "node:fs";
import { appendFile, chmod, copyFile, open, rm } from "node:fs/promises";
import { dirname } from "node:path";
import * as v from "valibot";
import { errorMessage } from "#lib/base/index.ts";
import { makeDirectorySync, renameDurablySync, runProgram, syncFile } from "#lib/base/io.ts";
import { decodeJson, dictionary, type Infer } from "#lib/base/schema/index.ts";
import { type Binary, ChecksumError } from "./records.ts";

/** Chunk size, which stays below the request body limit. */
export const binaryChunkBytes = 2 * 1024 * 1024;

export async function sha256OfFile(path: string): Promise<string> {
  const hasher = new Bun.CryptoHasher("sha256");
  const buffer = new Uint8Array(binaryChunkBytes);
  await using file = await open(path);
  for (;;) {
    const { bytesRead } = await file.read(buffer);
    if (bytesRead === 0) return hasher.digest("hex");
    hasher.update(buffer.subarray(0, bytesRead));
  }
}

export const readBinaryChunk = (path: string, offset: number): Promise<Uint8Array<ArrayBuffer>> =>
  Bun.file(path)
    .slice(offset, offset + binaryChunkBytes)
    .bytes();

/**
 * Returns how many bytes of `path` have arrived. The file gets its final name only once it is complete and verified.
 */
export const receivedBytes = (path: string): number =>
  statSync(existsSync(path) ? path : `${path}.part`, { throwIfNoEntry: false })?.size ?? 0;

/** Appends a chunk. After the last one, if the checksum is wrong, it discards the file and throws ChecksumError. */
export async function receiveBinaryChunk(path: string, piece: Uint8Array, binary: Omit<Binary, "architecture">) {
  const partial = `${path}.part`;
  makeDirectorySync(dirname(path));
  await appendFile(partial, piece, { mode: 0o600 });
  if (statSync(partial).size < binary.sizeBytes) return;
  if ((await sha256OfFile(partial)) === binary.sha256) {
    await syncFile(partial);
    return renameDurablySync(partial, path);
  }
  await rm(partial);
  throw new ChecksumError(`the file does not have the checksum ${binary.sha256}`);
}

/** Atomically replaces `to` with a durable, executable copy. A process running the old `to` is unaffected. */
export async function copyBinary(from: string, to: string): Promise<void> {
  const partial = `${to}.part`;
  try {
    await copyFile(from, partial, constants.COPYFILE_FICLONE);
    await chmod(partial, 0o755);
    await syncFile(partial);
    renameDurablySync(partial, to);
  } finally {
    await rm(partial, { force: true });
  }
}

/** Keyed by the ELF header's `e_machine`. */
const machines: Readonly<Record<number, string>> = { 62: "amd64", 183: "arm64" };

/** Returns undefined if the file is not a Linux binary for a supported architecture. */
export async function architectureOfFile(path: string): Promise<string | undefined> {
  const header = Buffer.from(await Bun.file(path).slice(0, 20).arrayBuffer());
  const isElf = header.length === 20 && header.toString("latin1", 0, 4) === "\x7fELF";
  return isElf ? machines[header.readUInt16LE(18)] : undefined;
}

/** The output of `agent version -o json`. */
const binaryVersionSchema = v.object({
  kubun: v.string(),
  kubernetes: v.string(),
  commit: v.string(),
  formats: dictionary(v.object({ writes: v.number(), readsMin: v.number(), readsMax: v.number() })),
});
export type BinaryVersion = Infer<typeof binaryVersionSchema>;

/** Runs the binary to get its version. Rejects with the reason if it cannot take over data in this cluster format. */
export async function inspectBinary(path: string, format: number): Promise<BinaryVersion> {
  const version = await askVersion(path).catch((error: unknown) => {
    throw new Error(`the new binary does not run here: ${errorMessage(error)}`, { cause: error });
  });
  const incompatibility = versionIncompatibility(version, format);
  if (incompatibility !== undefined) throw new Error(incompatibility);
  return version;
}

async function askVersion(path: string): Promise<BinaryVersion> {
  const { stdout: output } = await runProgram([path, "version", "-o", "json"]);
  if (!/^\{\s*"kubun":/.test(output)) throw new Error("it is not kubun");
  return decodeJson(binaryVersionSchema, output, "its version");
}

/** The Kubernetes version does not matter, because every change that needs care has a new cluster format. */
export function versionIncompatibility({ formats }: BinaryVersion, format: number): string | undefined {
  const { readsMin = 0, readsMax = 0 } = formats["dataDirectory"] ?? {};
  if (readsMin <= format && format <= readsMax) return undefined;
  const advice =
    format > readsMax
      ? "to go back this far, restore a backup from before that format on new nodes"
      : "use a release that supports it";
  return `the new binary does not support cluster format ${format}; ${advice}`;
}
