/** Runs the restic binary. Supports restic 0.14 (Debian 12) and later. */
import { createHash } from "node:crypto";
import { closeSync, mkdirSync, mkdtempSync, realpathSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import * as v from "valibot";
import { type DiskReserve, errorMessage, isJsonObject, linesOf } from "#lib/base/index.ts";
import { decodeJson } from "#lib/base/schema/index.ts";
import { openWithoutSymlinks, pathsOnRemoteFileSystems, removeTreeSync, removeUnmounted } from "#lib/linux/io.ts";
import type { Sandbox, SandboxPath } from "#lib/linux/index.ts";
import { findDiskShortage, makeDirectorySync, outsideEnvironment } from "#lib/base/io.ts";
import { removeDamagedCacheFiles } from "./cache.ts";
import {
  damagedFilesIn,
  foundPathsIn,
  missingBlobsIn,
  parseFailedCheck,
  patternOfPath,
  unreadablePathsIn,
  unreadPacksIn,
} from "./damage.ts";
import { exitReasons, resticErrorOf, resticInstallHint, resticFailureReason, resticMissing } from "./failures.ts";
import { resticInvocationOf } from "./invocation.ts";
import { type NodeProxy, type NodeRoute, openNodeProxy } from "./node-proxy.ts";
import { masterKeySchema, resticSnapshotSchema } from "./output.ts";
import { backendPathsOf } from "./sandbox-paths.ts";
import { watchForStall, watchFreeSpace } from "./stall.ts";
import {
  type CheckResult,
  type NodeEndpoint,
  type OpenRepository,
  type Repository,
  type Restic,
  ResticError,
  type ResticBackupSummary,
  type ResticBackupOptions,
  type ResticSnapshot,
} from "./types.ts";

export interface ResticOptions {
  /** Directory for restic's cache and temporary files. It must not be shared with another process. */
  readonly directory: string;
  /**
   * Command that starts this binary (Linux only). If set, restic never outlives this process, and is sandboxed when run
   * as root.
   */
  readonly agentCommand?: readonly string[];
  /** Returns the CA certificates that repository hosts are verified against, in PEM. */
  readonly nodeAuthorities?: () => string;
  /** Returns the route to a repository host. */
  readonly reachNode?: (node: NodeEndpoint) => Promise<NodeRoute>;
  /** Returns the free space that restic must leave on the disks of this machine. */
  readonly diskReserves?: () => readonly DiskReserve[];
}

interface Run {
  readonly args: readonly string[];
  /** The directory that restic backs up or restores to. Its parent is the working directory. */
  readonly directory?: SandboxPath;
  readonly input?: () => AsyncIterable<Uint8Array>;
  readonly newPassword?: string;
  /** Reads only the repository, because an intact copy in the cache would hide damage. */
  readonly skipsCache?: boolean;
  /** Receives each piece of stderr, and returns true to stop restic. */
  readonly onStderr?: (text: string) => boolean;
}

const lineLengthMax = 2 ** 20;
const errorLengthMax = 16 * 1024;
const diagnosisLengthMax = 16 * 2 ** 20;
/** restic copies the packs that it repairs to the local disk. */
const packsPerRepair = 8;
/** An unreadable file can hide another, such as a hard link to it. */
const restorePassesMax = 8;
/** These two keep the command line below the kernel's limit. */
const blobsPerSearch = 5_000;
const lostPathsLengthMax = 1_000_000;
const listBytesMax = 64 * 2 ** 20;
/** Time after SIGINT for restic to remove its lock. */
const stopMs = 5_000;
const inheritedVariables = ["PATH", "SSH_AUTH_SOCK"];

/** Returns the path of the restic binary, or undefined if it is not installed. */
export const findRestic = (): string | undefined =>
  Bun.which("restic", { PATH: process.env["PATH"] ?? "" }) ?? undefined;

export function createRestic(options: ResticOptions): Restic {
  // Clean up after a process that was killed.
  removeTreeSync(join(options.directory, "runs"));
  // restic does not sync its cache. If a power cut has damaged it, version 0.14 fails every later backup.
  removeTreeSync(join(options.directory, "cache"));
  return { open: (repository, signal) => new ResticRepository(options, repository, signal) };
}

class ResticRepository implements OpenRepository {
  readonly #options: ResticOptions;
  readonly #repository: Repository;
  readonly #signal: AbortSignal;

  constructor(options: ResticOptions, repository: Repository, signal: AbortSignal) {
    const authorities = repository.isOnNode && { caCertificate: options.nodeAuthorities?.() ?? "" };
    this.#options = options;
    this.#repository = { ...repository, credentials: { ...repository.credentials, ...authorities } };
    this.#signal = signal;
  }

  async init(): Promise<void> {
    const { url } = this.#repository;
    if (url.startsWith("/")) makeDirectorySync(url);
    await this.#text({ args: ["init"] });
  }

  async keyDigest(): Promise<string> {
    const text = await this.#text({ args: ["cat", "masterkey", "--quiet", "--no-lock"] });
    const { encrypt, mac } = decodeJson(masterKeySchema, text, `the key of ${this.#repository.label}`);
    return createHash("sha256").update([encrypt, mac.k, mac.r].join()).digest("hex");
  }

  async addPassword(newPassword: string): Promise<void> {
    await this.#retrying(() => this.#text({ args: ["key", "add"], newPassword }));
  }

  saveDirectory(path: string, options: ResticBackupOptions): Promise<ResticBackupSummary> {
    const run: Run = { args: [basename(path)], directory: { path, access: "readUntrusted" } };
    return this.#retrying(() => this.#save(run, options));
  }

  saveStream(
    name: string,
    input: () => AsyncIterable<Uint8Array>,
    options: ResticBackupOptions,
  ): Promise<ResticBackupSummary> {
    return this.#retrying(() => this.#save({ args: ["--stdin", `--stdin-filename=${name}`], input }, options));
  }

  async snapshots(onUnreadable?: (snapshotId: string) => void): Promise<readonly ResticSnapshot[]> {
    const unreadable = new Set<string>();
    const onStderr = (output: string): boolean => {
      for (const [, id = ""] of output.matchAll(/load snapshot ([0-9a-f]+)/g)) unreadable.add(id);
      return false;
    };
    const list = () => this.#text({ args: ["snapshots", "--json", "--no-lock"], onStderr });
    let text = await list();
    if (unreadable.size > 0) {
      await removeDamagedCacheFiles(this.#cacheDirectory);
      unreadable.clear();
      text = await list();
    }

    for (const id of unreadable) onUnreadable?.(id);
    const listed = decodeJson(
      v.nullable(v.array(resticSnapshotSchema)),
      text,
      `the listing of ${this.#repository.label}`,
    );
    return (listed ?? []).toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time));
  }

  async restore(snapshotId: string, path: string): Promise<void> {
    await this.#text(await this.#restoreRunOf(snapshotId, path, []));
  }

  /** A failed pass leaves incomplete files behind. So each pass starts afresh, and only one without errors counts. */
  async restoreReadable(snapshotId: string, path: string): Promise<readonly string[]> {
    const { label } = this.#repository;
    const root = `/${basename(path)}/`;
    const listIndexes = async () => (await this.#text({ args: ["list", "index", "--quiet", "--no-lock"] })).split("\n");
    const indexes = new Set(await listIndexes());
    const lost = new Set<string>();

    for (let pass = 1; ; pass++) {
      const failure = await this.#diagnose(await this.#restoreRunOf(snapshotId, path, [...lost]));
      if (failure === undefined) break;

      // restic gives up at the first blob that is not in the index, and does not name its file.
      const found = /Unknown blob/i.test(failure.output)
        ? await this.#findFilesWithoutBlobs(snapshotId)
        : unreadablePathsIn(failure.output, await this.#lacksUnreadPacks(failure.output));
      const added = found.filter((each) => each.startsWith(root) && !lost.has(each));
      if (added.length === 0 || pass === restorePassesMax) throw failure.error;
      for (const each of added) lost.add(each);
      if ([...lost].join(" --exclude=").length > lostPathsLengthMax)
        throw new ResticError(
          "Other",
          `${label} has lost ${lost.size} files, which is too many to leave out; use restic directly`,
        );
      await emptyDirectory(path);
    }

    // A restore takes no lock, so data that a prune or a repair has moved would look lost.
    if (lost.size > 0 && !indexes.isSubsetOf(new Set(await listIndexes())))
      throw new ResticError("Other", `${label} was reorganized during the restore`);
    return Array.from(lost, (each) => each.slice(root.length)).sort();
  }

  async #findFilesWithoutBlobs(snapshotId: string): Promise<readonly string[]> {
    const blobs = missingBlobsIn((await this.#diagnose({ args: ["check", "--quiet", "--no-lock"] }))?.output ?? "");
    const find = ["find", "--json", "--no-lock", `--snapshot=${snapshotId}`, "--blob"];
    const groups: (readonly string[])[] = [];
    for (let start = 0; start < blobs.length; start += blobsPerSearch)
      groups.push(
        foundPathsIn(
          await this.#text({ args: [...find, ...blobs.slice(start, start + blobsPerSearch)], skipsCache: true }),
        ),
      );
    return groups.flat();
  }

  async #restoreRunOf(snapshotId: string, path: string, excluded: readonly string[]): Promise<Run> {
    const keepsHoles = (await this.#text({ args: ["restore", "--help"] })).includes("--sparse");
    const flags = ["--quiet", "--no-lock", `--target=${dirname(path)}`, ...(keepsHoles ? ["--sparse"] : [])];
    const excludes = excluded.map((each) => `--exclude=${patternOfPath(each)}`);
    return {
      args: ["restore", ...flags, ...excludes, "--", snapshotId],
      directory: { path, access: "writeUntrusted" },
    };
  }

  dump(snapshotId: string, name: string): AsyncIterable<Uint8Array> {
    return this.#run({ args: ["dump", "--quiet", "--no-lock", "--", snapshotId, `/${name}`], skipsCache: true });
  }

  async forget(snapshotIds: readonly string[]): Promise<void> {
    if (snapshotIds.length === 0) return;
    let output = "";
    const onStderr = (text: string): boolean => {
      output = (output + text).slice(-errorLengthMax);
      return false;
    };
    await this.#retrying(() => this.#text({ args: ["forget", "--quiet", "--", ...snapshotIds], onStderr }));
    // restic 0.17 and 0.18 exit with 0 if they cannot remove a snapshot.
    if ((await this.#existing("snapshots", snapshotIds)).length > 0)
      throw resticErrorOf(this.#repository.label, `it has kept a deleted snapshot\n${output}`);
  }

  /** Returns those of the IDs, which may be abbreviated, that the repository has. */
  async #existing(type: "packs" | "snapshots", ids: readonly string[]): Promise<readonly string[]> {
    const listed = await this.#text({ args: ["list", type, "--quiet", "--no-lock"], skipsCache: true });
    const byStart = Map.groupBy(listed.split("\n"), (id) => id.slice(0, 8));
    return ids.filter((id) => byStart.get(id.slice(0, 8))?.some((each) => each.startsWith(id)));
  }

  /** Each backend has its own words for a missing file, so this looks for the packs that stderr names. */
  async #lacksUnreadPacks(output: string): Promise<boolean> {
    const packs = unreadPacksIn(output);
    return packs.length > 0 && (await this.#existing("packs", packs).catch(() => packs)).length === 0;
  }

  async prune(): Promise<void> {
    const run = (...args: string[]) => this.#retrying(() => this.#text({ args }));
    try {
      await run("prune", "--quiet");
    } catch (error) {
      if (!(error instanceof ResticError && error.reason === "Full")) throw error;
      // Without repacking, pruning needs almost no free space.
      await run("prune", "--quiet", "--max-repack-size=0");
    }
  }

  async check(): Promise<CheckResult> {
    const failure = await this.#diagnose({ args: ["check", "--quiet", "--no-lock", "--read-data"] });
    if (failure === undefined) return { files: [], lacksBlobs: false };

    const result = parseFailedCheck(failure.output);
    if (result === undefined) throw failure.error;
    return result;
  }

  async isComplete(snapshotId: string): Promise<boolean> {
    const failure = await this.#diagnose({
      args: ["stats", "--no-lock", "--mode=raw-data", "--", snapshotId],
      skipsCache: true,
    });
    if (failure !== undefined && failure.error.reason !== "Damaged") throw failure.error;
    return failure === undefined;
  }

  async repairIndex(): Promise<void> {
    const args = (await this.canRepairPacks()) ? ["repair", "index"] : ["rebuild-index"];
    await this.#retrying(() => this.#text({ args, skipsCache: true }));
  }

  async canRepairPacks(): Promise<boolean> {
    return !/^restic 0\.1[4-6]\./.test(await this.#text({ args: ["version"] }));
  }

  async repairPacks(packIds: readonly string[]): Promise<void> {
    for (let start = 0; start < packIds.length; start += packsPerRepair) {
      const args = ["repair", "packs", "--", ...packIds.slice(start, start + packsPerRepair)];
      await this.#retrying(() => this.#text({ args, skipsCache: true }));
    }
  }

  readPack(packId: string): AsyncIterable<Uint8Array> {
    return this.#run({ args: ["cat", "pack", "--quiet", "--no-lock", "--", packId], skipsCache: true });
  }

  /** Returns the error and the stderr of a failed run, or undefined if it succeeds. */
  async #diagnose(run: Run): Promise<{ readonly error: ResticError; readonly output: string } | undefined> {
    let output = "";
    const onStderr = (text: string): boolean => {
      if (output.length < diagnosisLengthMax) output += text;
      // Version 0.14 retries each read from a pack for a minute, although it has just found the pack to be missing.
      return text.includes("retrying after") && damagedFilesIn(output).length > 0;
    };
    try {
      await this.#text({ ...run, onStderr });
      return undefined;
    } catch (error) {
      if (error instanceof ResticError) return { error, output };
      throw error;
    }
  }

  async #save(run: Run, { host, tags, readsAll, onProgress }: ResticBackupOptions): Promise<ResticBackupSummary> {
    const flags = ["--json", `--host=${host}`, `--tag=${tags.join()}`, ...(readsAll ? ["--force"] : [])];
    const args = ["backup", ...flags, ...run.args];
    let saved: ResticBackupSummary | undefined;
    for await (const line of linesOf(this.#run({ ...run, args }), lineLengthMax)) {
      const message: unknown = line.startsWith("{") ? JSON.parse(line) : undefined;
      if (!isJsonObject(message)) continue;
      if (message["message_type"] === "status") onProgress?.(Number(message["percent_done"]));
      if (message["message_type"] !== "summary") continue;
      saved = {
        snapshotId: String(message["snapshot_id"]),
        sizeBytes: Number(message["total_bytes_processed"]),
        addedBytes: Number(message["data_added"]),
      };
    }
    if (saved === undefined) throw resticErrorOf(this.#repository.label, "restic reported no snapshot");
    return saved;
  }

  /**
   * Retries `work` once if it has failed on a stale lock, or on damage that may be only in the cache. A lock is stale if its local process has
   * exited or if it is older than 30 minutes.
   */
  async #retrying<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ResticError)) throw error;
      if (error.reason === "Locked") await this.#text({ args: ["unlock"] });
      else if (error.reason === "Damaged") await removeDamagedCacheFiles(this.#cacheDirectory);
      else throw error;
      return work();
    }
  }

  get #cacheDirectory(): string {
    return join(this.#options.directory, "cache");
  }

  async #text(run: Run): Promise<string> {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of this.#run(run)) {
      bytes += chunk.length;
      if (bytes > listBytesMax) throw resticErrorOf(this.#repository.label, "restic's output is too long");
      chunks.push(chunk);
    }
    return Buffer.concat(chunks).toString();
  }

  /** Yields stdout. The generator finishes only after restic has exited, even on an early return. */
  async *#run(run: Run): AsyncGenerator<Uint8Array> {
    const signal = this.#signal;
    signal.throwIfAborted();
    // Only restic may access a share, because a share that hangs would block this whole process.
    const { url } = this.#repository;
    const localPath = url.startsWith("/") && (await pathsOnRemoteFileSystems([url])).length === 0 ? url : undefined;
    const findShortage = this.#diskGuardOf(run, localPath);
    let shortage = findShortage?.();
    if (shortage !== undefined) throw new ResticError("Full", shortage);
    await using stack = new AsyncDisposableStack();
    const runs = join(this.#options.directory, "runs");
    mkdirSync(runs, { recursive: true, mode: 0o700 });
    const directory = stack.adopt(mkdtempSync(`${runs}/`), (path) => removeTreeSync(path));
    const proxy = stack.use(await this.#openProxy());
    signal.throwIfAborted();
    const child = this.#spawn(run, directory, proxy);
    const stop = (): void => {
      child.kill("SIGINT");
      const timer = setTimeout(() => child.kill("SIGKILL"), stopMs);
      void child.exited.then(() => clearTimeout(timer));
    };
    signal.addEventListener("abort", stop);
    stack.defer(async () => {
      signal.removeEventListener("abort", stop);
      if (child.exitCode === null) stop();
      await child.exited;
    });

    let stall = "";
    const onStall = (complaint: string): void => {
      stall = complaint;
      stop();
    };
    stack.defer(watchForStall(child.pid, run.args[0] === "backup" ? localPath : undefined, onStall));
    const onFull = (complaint: string): void => {
      shortage = complaint;
      stop();
    };
    if (findShortage) stack.defer(watchFreeSpace(findShortage, onFull));
    const stderrText = readStderr(child.stderr, stop, run.onStderr);
    const feeding = Promise.allSettled([run.input && feed(child, run.input())]);
    yield* child.stdout;
    const [code, output, [fed]] = await Promise.all([child.exited, stderrText, feeding]);
    signal.throwIfAborted();
    if (fed.status === "rejected") throw fed.reason;
    if (code === 0) return;
    if (shortage !== undefined) throw new ResticError("Full", shortage);
    const known = exitReasons.get(code) ?? (!stall && (await this.#lacksUnreadPacks(output)) ? "Damaged" : undefined);
    throw resticErrorOf(this.#repository.label, stall || output, known);
  }

  /**
   * Returns a check that reports when the run must stop to avoid pod evictions, or undefined if the run writes little.
   */
  #diskGuardOf({ args, directory }: Run, localPath: string | undefined): (() => string | undefined) | undefined {
    const { label } = this.#repository;
    const reserves = this.#options.diskReserves?.() ?? [];
    const guard = (path: string, marginShare: number, complaint: string) => (): string | undefined => {
      const shortage = findDiskShortage(path, reserves, { marginShare });
      return shortage && `${complaint}: ${shortage}`;
    };
    // A snapshot can be larger than its node reported.
    if (directory?.access === "writeUntrusted")
      return guard(directory.path, 0.5, "the snapshot does not fit on the disk");
    const isBackup = args[0] === "backup";
    const isRepacking = args[0] === "prune" && !args.includes("--max-repack-size=0");
    if (!isBackup && !isRepacking) return undefined;
    const guards = localPath ? [guard(localPath, isBackup ? 1 : 0.25, `${label} has too little free space`)] : [];
    // restic builds its packs in temporary files. A node that is already under disk pressure can still be backed up.
    const { directory: dir } = this.#options;
    if (findDiskShortage(dir, reserves, { marginShare: 0 }) === undefined)
      guards.push(guard(dir, 0.25, "the node has too little free disk space for restic"));
    return () => guards.map((each) => each()).find(Boolean);
  }

  /** Returns undefined if restic can connect to the URL directly. */
  async #openProxy(): Promise<NodeProxy | undefined> {
    const { repositoryHost, label } = this.#repository;
    const { reachNode } = this.#options;
    if (repositoryHost === undefined || reachNode === undefined) return undefined;
    const { address, port, socketPath } = await reachNode(repositoryHost).catch((error: unknown) => {
      throw resticErrorOf(label, `dial tcp ${repositoryHost.nodeName}: ${errorMessage(error)}`);
    });
    const isPlain =
      socketPath === undefined &&
      address === repositoryHost.address &&
      port === repositoryHost.port &&
      !repositoryHost.isBehindNat;
    return isPlain ? undefined : openNodeProxy(() => reachNode(repositoryHost));
  }

  #spawn(run: Run, dir: string, proxy: NodeProxy | undefined) {
    const { args, directory, newPassword } = run;
    const binary = findRestic();
    if (binary === undefined) throw new ResticError("NotInstalled", `${resticMissing}. ${resticInstallHint}`);
    const { agentCommand } = this.#options;
    const { url, repositoryHost } = this.#repository;
    const named = proxy && { url: url.replace(/\/\/[^/]+/, `//${repositoryHost!.nodeName}`) };
    const { flags, variables, files } = resticInvocationOf({ ...this.#repository, ...named }, dir);
    for (const [name, content] of Object.entries(files)) writeFileSync(join(dir, name), content, { mode: 0o600 });
    const [verb = "", ...rest] = args;
    if (newPassword !== undefined) {
      writeFileSync(join(dir, "new-password"), Uint8Array.fromBase64(newPassword), { mode: 0o600 });
      rest.push(`--new-password-file=${dir}/new-password`);
    }
    const env = {
      ...Object.fromEntries(inheritedVariables.map((name) => [name, process.env[name]])),
      ...outsideEnvironment(),
      ...(this.#repository.isOnNode && { NO_PROXY: "*" }),
      ...(proxy && { NO_PROXY: "", HTTPS_PROXY: proxy.url }),
      ...variables,
      HOME: homedir(),
      TMPDIR: dir,
      RESTIC_PROGRESS_FPS: "1",
    };
    // During a restore, restic can write only to the destination directory.
    const isUnpacking = directory?.access === "writeUntrusted";
    const cacheDirectory = this.#cacheDirectory;
    const cacheFlags =
      isUnpacking || run.skipsCache ? ["--no-cache"] : [`--cache-dir=${cacheDirectory}`, "--cleanup-cache"];
    const paths: SandboxPath[] = [
      ...backendPathsOf(url, env),
      ...[realpathSync(binary), ...helpersOf(url)].map((path) => ({ path, access: "system" as const })),
      { path: dir, access: isUnpacking ? "read" : "write" },
    ];
    if (!isUnpacking) paths.push({ path: cacheDirectory, access: "write" });
    if (url.startsWith("/")) paths.push({ path: url, access: args.includes("--no-lock") ? "read" : "write" });
    if (directory) paths.push(directory);
    const sandbox: Sandbox = {
      root: join(this.#options.directory, "sandbox"),
      paths,
      workingDirectory: directory ? dirname(directory.path) : dir,
    };
    for (const path of [cacheDirectory, sandbox.root]) mkdirSync(path, { recursive: true, mode: 0o700 });
    const sandboxJson = JSON.stringify(process.getuid?.() === 0 ? sandbox : null);
    const launcher = agentCommand ? [...agentCommand, "exec-child", String(process.pid), sandboxJson] : [];
    return Bun.spawn([...launcher, realpathSync(binary), verb, ...flags, ...cacheFlags, ...rest], {
      cwd: sandbox.workingDirectory,
      env,
      stdin: "pipe",
      stdout: "pipe",
      stderr: "pipe",
    });
  }
}

/** Others may be able to replace the directory's parents with symlinks. */
async function emptyDirectory(path: string): Promise<void> {
  using stack = new DisposableStack();
  const pinned = Buffer.from(`/proc/self/fd/${stack.adopt(openWithoutSymlinks(path), closeSync)}/`);
  for (const name of await readdir(pinned, { encoding: "buffer" }))
    await removeUnmounted(Buffer.concat([pinned, name]));
}

/** Returns the paths of the helper binaries that restic runs for a backend. */
function helpersOf(url: string): readonly string[] {
  const name = url.startsWith("sftp:") ? "ssh" : url.startsWith("rclone:") && "rclone";
  const path = name && Bun.which(name, { PATH: process.env["PATH"] ?? "" });
  return path ? [path] : [];
}

/** Returns the tail of stderr. Calls `giveUp` if the target is full, because restic would retry in vain for minutes. */
async function readStderr(
  stream: ReadableStream<Uint8Array>,
  giveUp: () => void,
  onStderr: Run["onStderr"],
): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  let isFull = false;
  for await (const chunk of stream) {
    if (isFull) continue;
    const piece = decoder.decode(chunk, { stream: true });
    text = (text + piece).slice(-errorLengthMax);
    isFull = resticFailureReason(text) === "Full";
    if (isFull || onStderr?.(piece)) giveUp();
  }
  return text;
}

/** Rejects if `chunks` fails. Closing stdin would create a truncated snapshot, so restic is killed instead. */
async function feed(child: Bun.Subprocess<"pipe">, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const isTaken = async (write: () => unknown): Promise<boolean> => {
    try {
      await write();
      return true;
    } catch {
      // The pipe closed because restic failed, and its stderr explains why.
      return false;
    }
  };
  try {
    for await (const chunk of chunks) {
      if (!(await isTaken(() => Promise.all([child.stdin.write(chunk), child.stdin.flush()])))) return;
    }
  } catch (error) {
    child.kill("SIGKILL");
    throw error;
  }
  await isTaken(() => child.stdin.end());
}
