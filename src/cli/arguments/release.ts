/** The argument of `agent upgrade`: a folder with SHA256SUMS, one program, or the URL of either. */
import { chmodSync, copyFileSync, existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Binary } from "#cluster/upgrade/index.ts";
import { architectureOfFile, sha256OfFile } from "#cluster/upgrade/io.ts";
import { errorMessage } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

export interface ReleaseOptions {
  /** The checksum is that of the program, or of SHA256SUMS. */
  readonly sha256?: string | undefined;
  /** Only the programs for these processors are taken from a folder. Undefined takes all. */
  readonly architectures: ReadonlySet<string> | undefined;
  /**
   * `folder` is an empty private folder. The programs are copied there, so that they cannot change after their check.
   */
  readonly folder: string;
  readonly signal: AbortSignal;
  readonly onProgress: (text: string) => void;
}

export interface LocalBinary extends Binary {
  readonly path: string;
}

const sumsName = "SHA256SUMS";
const isUrl = (source: string): boolean => /^https?:\/\//.test(source);

export async function readRelease(release: string, options: ReleaseOptions): Promise<readonly LocalBinary[]> {
  const { architectures } = options;
  const sha256 = options.sha256?.toLowerCase();
  if (!isUrl(release) && !existsSync(release)) throw new UsageError(`${release} does not exist`);
  const base = release.replace(/\/(SHA256SUMS)?$/, "");
  const sums = await readSums(base, options.signal);
  if (sha256 === undefined && isUrl(release) && (sums === undefined || !sums.isSecure)) {
    const what = sums === undefined ? `${base}/${sumsName} was not found` : "HTTP does not protect the checksums";
    throw new UsageError(`${what}; pass --sha256 with the checksum of ${sums ? sumsName : "the program"}`);
  }
  if (sums === undefined) return [await take(release, sha256, options)];
  checkSum(`${base}/${sumsName}`, { found: Bun.SHA256.hash(sums.text, "hex"), expected: sha256 });
  const binaries: LocalBinary[] = [];
  for (const [, sum, name, architecture = ""] of sums.text.matchAll(/^([0-9a-f]{64}) [ *](agent-linux-(\w+))$/gm)) {
    if (architectures?.has(architecture) !== false) binaries.push(await take(`${base}/${name}`, sum, options));
  }
  if (binaries.length > 0) return binaries;
  throw new UsageError(`${base}/${sumsName} lists no agent-linux-${[...(architectures ?? ["amd64"])].join(" or -")}`);
}

/** Resolves with undefined if `base` is no release folder. */
async function readSums(base: string, signal: AbortSignal): Promise<{ text: string; isSecure: boolean } | undefined> {
  const source = `${base}/${sumsName}`;
  if (!isUrl(base)) {
    if (existsSync(source)) return { text: readFileSync(source, "utf8"), isSecure: true };
    if (statSync(base || "/").isDirectory()) throw new UsageError(`${base} is no release: it has no ${sumsName}`);
    return undefined;
  }
  if (base.includes("?")) return undefined;
  const response = await download(source, signal);
  const isSecure = [source, response.url].every((url) => url.startsWith("https:"));
  return response.ok ? { text: await response.text(), isSecure } : undefined;
}

async function take(source: string, expected: string | undefined, options: ReleaseOptions): Promise<LocalBinary> {
  const path = join(options.folder, crypto.randomUUID());
  options.onProgress(`reading ${source}`);
  if (isUrl(source)) await save(source, path, options);
  else copyFileSync(source, path);
  const sha256 = await sha256OfFile(path);
  checkSum(source, { found: sha256, expected });
  const architecture = await architectureOfFile(path);
  if (architecture === undefined) throw new UsageError(`${source} is no Linux program for amd64 or arm64`);
  chmodSync(path, 0o700);
  return { path, sha256, architecture, sizeBytes: statSync(path).size };
}

async function save(url: string, path: string, { signal, onProgress }: ReleaseOptions): Promise<void> {
  const response = await download(url, signal);
  if (!response.ok) throw new UsageError(`${url} cannot be downloaded: HTTP ${response.status}`);
  const file = Bun.file(path).writer();
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    await file.write(chunk);
    bytes += chunk.length;
    onProgress(`downloading ${url}: ${Math.round(bytes / 1e6)} MB`);
  }
  await file.end();
}

const download = (url: string, signal: AbortSignal): Promise<Response> =>
  fetch(url, { signal }).catch((error: unknown) => {
    throw new UsageError(`${url} cannot be downloaded: ${errorMessage(error)}`, { cause: error });
  });

function checkSum(source: string, { found, expected }: { found: string; expected: string | undefined }): void {
  if (expected === undefined || found === expected) return;
  throw new UsageError(`${source} has the checksum ${found}, not ${expected}; it is damaged, or another file`);
}
