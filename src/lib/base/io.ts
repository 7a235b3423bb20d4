/** The real World: system clock, random numbers, and a log on stderr. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { followClusterFormat, shareClusterFormat } from "./formats.ts";
import { IdleGcPolicy, idleGcIntervalMs } from "./os/idle-gc.ts";
import { escapeControls } from "./encoding/escape-controls.ts";
import { createTextLogger, type LogLevel } from "./text-logger.ts";
import { type Clock, type Random, timerMsMax, type World } from "./world.ts";

export {
  createDiskGuard,
  diskRoomBytes,
  diskBlockBytes,
  findDiskShortage,
  guardChunks,
  nearestExistingPath,
  reservesOn,
  statFileSystem,
} from "./os/disk-reserve.ts";
export * from "./os/files.ts";
export { hostMemoryBytes } from "./os/host-memory.ts";
export * from "./os/mirror.ts";
export { directoryOwnerDigest, persistOwnerDigest } from "./os/owner.ts";
export { readBounded, readUserBytes, readUserText } from "./os/user-file.ts";
export { createTextLogger, type LogLevel };
export { lookupAddresses } from "./net/lookup.ts";
export { describeRefusal, download, fetchOutside, hostCaCertificates } from "./net/fetch-outside.ts";
export { outsideEnvironment, proxyFor, proxyOptionFor } from "./net/proxy-option.ts";
export { type ListenAddress, reopenListener } from "./net/reopen-listener.ts";
export { ProgramError, runProgram, watchProcessIdle } from "./os/run-program.ts";

let uptimeOffsetMs: number | undefined;

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now(),
  uptimeMs: () => performance.now() + (uptimeOffsetMs ??= readUptimeOffsetMs()),
  after(delayMs, callback) {
    // A timer always waits at least a millisecond.
    if (delayMs <= 0) {
      const immediate = setImmediate(callback);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(callback, Math.min(delayMs, timerMsMax));
    return () => clearTimeout(timer);
  },
};

/** Bun's monotonic clocks start with the process. Returns 0 without /proc, which costs only more wakeups. */
function readUptimeOffsetMs(): number {
  try {
    return Number.parseFloat(readFileSync("/proc/uptime", "utf8")) * 1000 - performance.now() || 0;
  } catch {
    return 0;
  }
}

export const systemRandom: Random = {
  float: () => Math.random(),
  bytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
  uuid: () => crypto.randomUUID(),
};

export function createSystemWorld(options: { readonly level: LogLevel }): World {
  const log = createTextLogger({
    level: options.level,
    clock: systemClock,
    write: (line) => void process.stderr.write(escapeControls(line)),
  });
  return { clock: systemClock, random: systemRandom, log };
}

/**
 * Starts a worker thread. `entry` is the repository path of its entry file, which must be listed in
 * scripts/release/compile.ts because the compiled binary embeds these files under its own root. The entry file must call
 * `initializeThread`.
 */
export function startThread(entry: `src/${string}.ts`): Worker {
  const isCompiled = Bun.main.startsWith(compiledRoot);
  const url = isCompiled ? compiledRoot + entry : new URL(`../../../${entry}`, import.meta.url);
  return new Worker(url, { workerData: shareClusterFormat() } as WorkerOptions);
}

/** Makes a thread from `startThread` write the same cluster format as the rest of its process. */
export function initializeThread(): void {
  followClusterFormat(process.getBuiltinModule("node:worker_threads").workerData as Int32Array);
}

/** Returns a function that reports the fraction of one core that this process has used since the previous call. */
export function createCpuUsageMeter(): () => number {
  let before = { usage: process.cpuUsage(), atMs: performance.now() };
  return () => {
    const { user, system } = process.cpuUsage(before.usage);
    const elapsedMs = performance.now() - before.atMs;
    before = { usage: process.cpuUsage(), atMs: performance.now() };
    return (user + system) / 1000 / elapsedMs;
  };
}

/** Call once in each long-lived thread. The timer does not keep the process alive. */
export function collectGarbageWhenIdle(): void {
  // A static import would prevent Node and Deno from loading this file.
  const { heapSize } = process.getBuiltinModule("bun:jsc") as typeof import("bun:jsc");
  const collections = new IdleGcPolicy();
  const busyShare = createCpuUsageMeter();
  setInterval(() => {
    const usage = { processBytes: process.memoryUsage.rss(), heapBytes: heapSize(), busyShare: busyShare() };
    if (collections.isDue(usage)) Bun.gc(true);
  }, idleGcIntervalMs).unref();
}

const compiledRoot = process.platform === "win32" ? "B:/~BUN/root/" : "/$bunfs/root/";

/**
 * Returns the path of a directory that the build embeds in the binary, or of its counterpart under `dist` when running
 * from source. Throws if the binary lacks it.
 */
export function embeddedAssetPath(name: string): string {
  if (!Bun.main.startsWith(compiledRoot)) return `${import.meta.dir}/../../../dist/${name}`;
  // Bun keeps the full path in an AOT-compiled binary, and only the last component in a bytecode binary.
  const path = [`${compiledRoot}dist/${name}`, compiledRoot + name].find((each) => existsSync(each));
  if (path === undefined) throw new Error(`this binary was built without its ${name} directory`);
  return path;
}

/** Returns how many files and connections this process may have open. */
export function openFilesMax(): number {
  const [, max] = /^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8")) ?? [];
  return max === undefined ? Infinity : Number(max);
}

/** Creates a private temporary directory. On Linux it is under /var/tmp, because /tmp is often in memory. */
export function temporaryDirectory(prefix: string): Disposable & { readonly path: string } {
  const parent = process.platform === "linux" ? (process.env["TMPDIR"] ?? "/var/tmp") : tmpdir();
  const path = mkdtempSync(join(parent, prefix));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}
