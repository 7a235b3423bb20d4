/**
 * Fetches and verifies the argument of `agent upgrade`: a directory with SHA256SUMS, a single binary, or the URL of
 * either.
 */
import { chmodSync, copyFileSync, existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { download } from "#lib/base/io.ts";
import type { Binary } from "#cluster/upgrade/index.ts";
import { architectureOfFile, sha256OfFile } from "#cluster/upgrade/io.ts";
import { errorMessage } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import { isSignedBy, signatureFileName, checksumsFileName } from "./release-signature.ts";

export interface ReleaseOptions {
  /** Expected checksum of the binary, or of SHA256SUMS. */
  readonly sha256?: string | undefined;
  /** The key given by the user. */
  readonly publicKey?: string | undefined;
  /** The key that signed the running binary's release. */
  readonly ownKey?: string | undefined;
  /** The architectures to fetch from a release directory. Undefined means all. */
  readonly architectures: ReadonlySet<string> | undefined;
  /** An empty, private directory. The binaries are copied there, so that they cannot change after verification. */
  readonly directory: string;
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export interface LocalBinary extends Binary {
  readonly path: string;
}

export interface Release {
  readonly binaries: readonly LocalBinary[];
  /** The key whose signature was verified. */
  readonly signedBy?: string | undefined;
}

/** A release has about thirty files. */
const sumsBytesMax = 64 * 1024;
/** The binary is about 200 MB. */
const binaryBytesMax = 2e9;
const isUrl = (source: string): boolean => /^https?:\/\//.test(source);

/** Rejects with UsageError unless every binary matches the checksum that the user or the signature vouches for. */
export async function readRelease(release: string, options: ReleaseOptions): Promise<Release> {
  const { architectures } = options;
  const sha256 = options.sha256?.toLowerCase();
  if (!isUrl(release) && !existsSync(release)) throw new UsageError(`${release} does not exist`);
  const base = release.replace(/\/(SHA256SUMS)?$/, "");
  const sums = base.includes("?") ? undefined : await readSmallFile(`${base}/${checksumsFileName}`, options);
  if (sums === undefined) return { binaries: [await takeSingle(release, sha256, options)] };
  const signedBy = await checkSums(base, sums, { ...options, sha256 });
  const binaries: LocalBinary[] = [];
  const lines = sums.toString().matchAll(/^([0-9a-f]{64}) [ *](agent-linux-(\w+))$/gm);
  for (const [, sum, name, architecture = ""] of lines) {
    if (architectures?.has(architecture) !== false) binaries.push(await take(`${base}/${name}`, sum, options));
  }
  if (binaries.length > 0) return { binaries, signedBy };
  throw new UsageError(
    `${base}/${checksumsFileName} lists no agent-linux-${[...(architectures ?? ["amd64"])].join(" or -")}`,
  );
}

/**
 * Verifies SHA256SUMS, and returns the signing key if a signature was checked. `--sha256` overrides the binary's
 * built-in key.
 */
async function checkSums(base: string, sums: Buffer, options: ReleaseOptions): Promise<string | undefined> {
  const { sha256, publicKey = sha256 === undefined ? options.ownKey : undefined } = options;
  checkSum(`${base}/${checksumsFileName}`, { found: Bun.SHA256.hash(sums, "hex"), expected: sha256 });
  const remedy = `pass its key with --public-key, or the checksum of ${checksumsFileName} with --sha256`;
  if (publicKey === undefined) {
    if (sha256 !== undefined || !isUrl(base)) return undefined;
    throw new UsageError(`this binary knows no key that could verify the download; ${remedy}`);
  }
  const signature = await readSmallFile(`${base}/${signatureFileName}`, options);
  if (signature === undefined)
    throw new UsageError(
      `${base} is not signed. If you have built it, pass the checksum of ${checksumsFileName} with --sha256`,
    );
  if (isSignedBy(publicKey, { sums, signature })) return publicKey;
  throw new UsageError(`${base} is not signed by the key ${publicKey}; it may be forged. If you trust it, ${remedy}`);
}

/** Returns undefined if the file does not exist. */
async function readSmallFile(source: string, options: ReleaseOptions): Promise<Buffer | undefined> {
  if (!isUrl(source)) return existsSync(source) ? readFileSync(source) : undefined;
  const response = await openDownload(source, options.signal);
  return response.ok ? Buffer.concat(await Array.fromAsync(bodyOf(response, sumsBytesMax))) : undefined;
}

/** Fetches a single binary, which has no signature. */
function takeSingle(source: string, sha256: string | undefined, options: ReleaseOptions): Promise<LocalBinary> {
  if (!isUrl(source) && statSync(source).isDirectory())
    throw new UsageError(`${source} is not a release: it has no ${checksumsFileName}`);
  if (options.publicKey !== undefined)
    throw new UsageError(`${source}/${checksumsFileName} was not found; --public-key needs a release directory`);
  if (sha256 === undefined && isUrl(source))
    throw new UsageError(`${source}/${checksumsFileName} was not found; pass --sha256 with the checksum of the binary`);
  return take(source, sha256, options);
}

async function take(source: string, expected: string | undefined, options: ReleaseOptions): Promise<LocalBinary> {
  const path = join(options.directory, crypto.randomUUID());
  options.onProgress(`reading ${source}`);
  if (isUrl(source)) await save(source, path, options);
  else copyFileSync(source, path);
  const sha256 = await sha256OfFile(path);
  checkSum(source, { found: sha256, expected });
  const architecture = await architectureOfFile(path);
  if (architecture === undefined) throw new UsageError(`${source} is not a Linux binary for amd64 or arm64`);
  chmodSync(path, 0o700);
  return { path, sha256, architecture, sizeBytes: statSync(path).size };
}

async function save(url: string, path: string, { signal, onProgress }: ReleaseOptions): Promise<void> {
  const response = await openDownload(url, signal);
  if (!response.ok) throw new UsageError(`${url} cannot be downloaded: HTTP ${response.status}`);
  const file = Bun.file(path).writer();
  let bytes = 0;
  for await (const chunk of bodyOf(response, binaryBytesMax)) {
    await file.write(chunk);
    bytes += chunk.length;
    onProgress(`downloading ${url}: ${Math.round(bytes / 1e6)} MB`);
  }
  await file.end();
}

async function* bodyOf({ body, url }: Response, bytesMax: number): AsyncIterable<Uint8Array> {
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    if (bytes > bytesMax)
      throw new UsageError(`${url} has more than ${bytesMax} bytes, which is too large for a release file`);
    yield chunk;
  }
}

const openDownload = (url: string, signal: AbortSignal): Promise<Response> =>
  download(url, signal).catch((error: unknown) => {
    throw new UsageError(`${url} cannot be downloaded: ${errorMessage(error)}`, { cause: error });
  });

function checkSum(source: string, { found, expected }: { found: string; expected: string | undefined }): void {
  if (expected === undefined || found === expected) return;
  throw new UsageError(`${source} has the checksum ${found}, not ${expected}; it is corrupt or the wrong file`);
}
