/** The Linux implementation of StorageHost. Every call that can block on a file system runs in a child process. */
import { mkdir, readdir, rmdir, unlink } from "node:fs/promises";
import { dirname, join } from "node:path/posix";
import {
  type DiskReserve,
  DiskShortageError,
  isWithin,
  KeyedLock,
  linesOf,
  streamFromChunks,
} from "#lib/base/index.ts";
import type { MountEntry } from "#lib/linux/index.ts";
import { locatePaths, mountPointsBelow, pathsOnRemoteFileSystems, makeMountShared } from "#lib/linux/io.ts";
import type { KubeletHost } from "../../host.ts";
import {
  InconsistentCopyError,
  type PointInTimeCopy,
  type StorageHost,
  UnresponsiveError,
} from "../../storage/storage-host.ts";
import { findMountSource } from "./identities.ts";
import type { StorageOperations, StorageOperationReport } from "./operations.ts";
import { pathOperations, type PathOperations } from "./path-operations.ts";
import { bindMountResolvedPath } from "./symlinks.ts";
import { diskRoomOf, poolStateOf } from "./pool.ts";

interface Limits {
  readonly timeoutMs?: number;
  /** Calls on the same mounts run one at a time, and all fail once one of them has timed out. */
  readonly mounts?: readonly MountEntry[];
  readonly signal?: AbortSignal;
  readonly onFreeze?: (isFrozen: boolean) => void;
}

type Run = <Name extends keyof StorageOperations>(
  name: Name,
  parameters: Name extends "copyLocal"
    ? [PointInTimeCopy, readonly DiskReserve[]]
    : Parameters<StorageOperations[Name]>,
  limits?: Limits,
) => Promise<Awaited<ReturnType<StorageOperations[Name]>>>;

const mountTimeoutMs = 60_000;
const answerTimeoutMs = 10_000;
/** A process blocked on a server may not exit until the server is back, even after SIGKILL. */
const killTimeoutMs = 2_000;
const reportLengthMax = 2 ** 20;

/**
 * @param agentCommand the command that runs the agent binary. If omitted, calls run in this process, without a timeout.
 * @param diskReserves returns the free space that copies must leave
 * @param kubeletDir a directory on the disk that the kubelet itself depends on
 */
export function createStorageHost(
  agentCommand?: readonly string[],
  diskReserves: () => readonly DiskReserve[] = () => [],
  kubeletDir = "/",
): StorageHost & Pick<KubeletHost, "fileSystem" | "prepareHostPath" | "resolveBelow" | "setGroup"> {
  const run = (agentCommand ? runner(agentCommand) : runHere) as Run;
  const isMounted = async (path: string) => (await mountPointsBelow(path)).length > 0;
  /** Pods that share a new volume would otherwise publish each other's unfinished directory. */
  const preparations = new KeyedLock();

  /** A remote file system can block any call. A disk can block writes, for example while it is frozen. */
  function onPath<Name extends keyof PathOperations>(name: Name, access: "read" | "write" | "walk") {
    const call = async (path: string, ...rest: readonly unknown[]) => {
      // A subPath can lead into another mount than its volume's.
      const target = name === "resolveBelow" ? join(path, String(rest[0])) : path;
      const { mount, isRemote } = (await locatePaths([target]))[0]!;
      const isOtherDisk = mount?.source.startsWith("/dev/") && !isWithin(kubeletDir, mount.point);
      const mayBlock = isRemote || (isOtherDisk && access !== "read");
      if (!mayBlock) return Reflect.apply(pathOperations[name], undefined, [path, ...rest]) as unknown;
      return run(
        name,
        [path, ...rest] as never,
        access === "walk" ? {} : { timeoutMs: answerTimeoutMs, mounts: [mount!] },
      );
    };
    return call as PathOperations[Name];
  }

  return {
    fileSystem: onPath("usage", "read"),
    fileIdOf: onPath("fileIdOf", "read"),
    fileSystemOf: onPath("fileSystemOf", "read"),
    isBlockDevice: onPath("isBlockDevice", "read"),
    isStandIn: onPath("isStandIn", "read"),
    tracePath: onPath("tracePath", "read"),
    listHostPath: onPath("list", "read"),
    prepareHostPath: onPath("prepareHostPath", "write"),
    resolveBelow: onPath("resolveBelow", "write"),
    setGroup: onPath("setGroup", "walk"),
    findMountSource,
    mountOptionsOf: async (path) => (await locatePaths([path]))[0]!.mount?.options ?? [],
    async makeMountPoint(path) {
      if (!(await isMounted(path))) await mkdir(path, { recursive: true, mode: 0o750 });
    },
    async removeMountPoint(path, root) {
      if (await isMounted(path)) {
        // The mount is detached immediately. Only flushing its last changes to the server can take long.
        await run("unmount", [path], { timeoutMs: answerTimeoutMs }).catch(async (error: unknown) => {
          if (await isMounted(path)) throw error;
        });
      }
      await removeUnmounted(path);
      for (let parent = dirname(path); parent.startsWith(`${root}/`); parent = dirname(parent)) {
        await rmdir(parent).catch(unless("ENOENT", "ENOTEMPTY", "EBUSY"));
      }
    },
    async bind(source, target) {
      if (process.getuid?.() !== 0 || (await isMounted(target))) return;
      const isRemote = (await pathsOnRemoteFileSystems([source.path])).length > 0;
      await mkdir(target, { recursive: true, mode: 0o750 });
      try {
        if (isRemote) await run("bind", [source, target], { timeoutMs: answerTimeoutMs });
        else bindMountResolvedPath(source, target);
      } catch (error) {
        await rmdir(target).catch(unless("EBUSY", "ENOTEMPTY"));
        throw error;
      }
    },
    shareMounts: makeMountShared,
    async mountCifs(share, target, signal) {
      if (!(await isMounted(target))) await run("mountCifs", [share, target], { timeoutMs: mountTimeoutMs, signal });
    },
    async mountNfs(share, target, signal) {
      if (!(await isMounted(target))) await run("mountNfs", [share, target], { timeoutMs: mountTimeoutMs, signal });
    },
    async mountDisk(disk, target, signal) {
      if (!(await isMounted(target))) await run("mountDisk", [disk, target], { signal });
    },
    growDisk: (device, target) => run("growDisk", [device, target]),
    remoteUsage: (path) => run("usage", [path], { timeoutMs: answerTimeoutMs }),
    async findBrokenMounts(paths) {
      const remote = await pathsOnRemoteFileSystems(paths);
      if (remote.length === 0) return [];
      const mounts = (await locatePaths(remote)).flatMap(({ mount }) => mount ?? []);
      return run("findBrokenMounts", [remote], { timeoutMs: answerTimeoutMs, mounts });
    },
    openPool: (pool) => run("openPool", [pool, diskReserves()]),
    poolState: (pool) => poolStateOf(pool, diskReserves()),
    resizePool: (pool, size) => run("resizePool", [pool, size]),
    remountPool: (pool) => run("remountPool", [pool]),
    scrubPool: (pool, pace, signal) => run("scrubPool", [pool, pace], { signal }),
    findDamage: (pool, query, signal) => run("findDamage", [pool, query], { signal }),
    prepareLocal: (path, options) => preparations.run(path, () => run("prepareLocal", [path, options])),
    copyLocal: (copy, watch) => run("copyLocal", [copy, diskReserves()], watch),
    mountIdleVolumes: (view, signal) => run("mountIdleVolumes", [view], { signal }),
    fingerprintOf: (directories, changedBeforeMs, signal) =>
      run("fingerprintOf", [directories, changedBeforeMs], { signal }),
    receiveLocal: (receipt, signal) => run("receiveLocal", [receipt, diskReserves()], { signal }),
    sendLocal(path, request, signal) {
      if (agentCommand === undefined) return streamFromChunks(sendHere(path, request));
      const command = [...agentCommand, "storage-operation", "sendLocal", path];
      return Bun.spawn(command, { stdin: request, stderr: "ignore", env: {}, signal, killSignal: "SIGKILL" }).stdout;
    },
    startArchiver(request) {
      if (agentCommand === undefined) throw new Error("this node cannot import or export volumes");
      const command = [...agentCommand, "storage-operation", "archive", JSON.stringify([request, diskReserves()])];
      const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "pipe", env: {} });
      return {
        stdout: child.stdout,
        stderr: child.stderr,
        exited: child.exited,
        async writeStdin(bytes) {
          await child.stdin.write(bytes);
          await child.stdin.flush();
        },
        // If the pipe is broken, the exit code reports the failure.
        closeStdin: () => void Promise.try(() => child.stdin.end()).catch(() => undefined),
        resize: () => undefined,
        close: () => child.kill("SIGKILL"),
      };
    },
    beginFill: (fill) => run("beginFill", [fill, diskReserves()]),
    endFill: (fill) => run("endFill", [fill]),
    measureTree: (path, signal) => run("measureTree", [path, { pauseMs: 0 }], { signal }),
    inspectHostPaths: (query, signal) => run("inspectHostPaths", [query], { signal }),
    beginHostPathRestore: (fill) => run("beginHostPathRestore", [fill, diskReserves()]),
    commitHostPathRestore: (fill, stage) => run("commitHostPathRestore", [fill, stage]),
    discardHostPathRestore: (stage) => run("discardHostPathRestore", [stage]),
    removeLocal: (path) => run("removeLocal", [path]),
    diskRoom: (path) => diskRoomOf(path, diskReserves()),
    awaitFreedSpace: (path) => run("awaitFreedSpace", [path]),
    removeLeftovers: (paths, podUids) => run("removeLeftovers", [paths, podUids]),
  };
}

/** Removes a tree without descending into mounts: `rmdir` on a mount point fails with EBUSY. */
async function removeUnmounted(path: string): Promise<void> {
  try {
    await rmdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return;
    if (code === "ENOTDIR") return unlink(path).catch(unless("ENOENT", "ENOTDIR"));
    if (code !== "ENOTEMPTY") throw error;
    for (const name of await readdir(path)) await removeUnmounted(join(path, name));
    await rmdir(path);
  }
}

const unless =
  (...codes: readonly string[]) =>
  (error: NodeJS.ErrnoException): undefined => {
    if (!codes.includes(error.code ?? "")) throw error;
  };

async function runHere(
  name: keyof StorageOperations,
  parameters: readonly unknown[],
  limits: Limits = {},
): Promise<unknown> {
  const { callStorageOperation } = await import("./operations.ts");
  return callStorageOperation(name, parameters, (isFrozen) => limits.onFreeze?.(isFrozen));
}

async function* sendHere(path: string, request: Uint8Array): AsyncGenerator<Uint8Array> {
  yield* (await import("./tree/send-tree.ts")).sendTree(path, request);
}

/** Forwards freeze reports as they arrive, and returns the last report. */
async function readReports(
  output: ReadableStream<Uint8Array>,
  { onFreeze }: Limits,
): Promise<StorageOperationReport | undefined> {
  let last: StorageOperationReport | undefined;
  for await (const line of linesOf(output, reportLengthMax)) {
    last = JSON.parse(line) as StorageOperationReport;
    if ("isFrozen" in last) onFreeze?.(last.isFrozen);
  }
  return last;
}

function runner(agentCommand: readonly string[]) {
  /**
   * Calls that have timed out, but whose process is still there. A process that waits for a FUSE daemon cannot be
   * killed, so repeating the call would leave another process behind each time.
   */
  const stuck = new Set<string>();
  const queues = new KeyedLock();
  return (name: keyof StorageOperations, parameters: readonly unknown[], limits: Limits = {}): Promise<unknown> => {
    const input = JSON.stringify(parameters);
    if (limits.mounts === undefined) return spawn(`${name} ${input}`, name, input, limits);
    const devices = [...new Set(limits.mounts.map(({ device }) => device))].join();
    return queues.run(devices, () => spawn(devices, name, input, limits));
  };

  async function spawn(call: string, name: keyof StorageOperations, input: string, limits: Limits): Promise<unknown> {
    const { timeoutMs } = limits;
    const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs);
    const signal = AbortSignal.any([limits.signal ?? [], timeout ?? []].flat());
    signal.throwIfAborted();
    const timedOut = () => new UnresponsiveError(timeoutMs!, limits.mounts?.[0]?.point);
    if (stuck.has(call)) throw timedOut();
    const child = Bun.spawn([...agentCommand, "storage-operation", name], {
      stdin: Buffer.from(input),
      stdout: "pipe",
      stderr: "pipe",
      env: {},
      signal,
      killSignal: "SIGKILL",
    });
    const givenUp = new Promise<undefined>((resolve) => {
      signal.addEventListener("abort", () => setTimeout(resolve, killTimeoutMs).unref(), { once: true });
    });
    const outputs = Promise.all([readReports(child.stdout, limits), child.stderr.text(), child.exited]);
    const [outcome, complaint, code] = (await Promise.race([outputs, givenUp])) ?? [];
    if (code === 0 && outcome !== undefined && !("isFrozen" in outcome)) {
      if (!("error" in outcome)) return outcome.result;
      if (outcome.missingBytes !== undefined) throw new DiskShortageError(outcome.error, outcome.missingBytes);
      throw outcome.isInconsistent ? new InconsistentCopyError(outcome.error) : new Error(outcome.error);
    }
    if (timeout?.aborted) {
      stuck.add(call);
      // Wait for one turn of the event loop, in which the queued calls fail.
      void child.exited.then(() => setImmediate(() => stuck.delete(call)));
      throw timedOut();
    }
    signal.throwIfAborted();
    throw new Error(`storage operation ${name} exited with code ${code}: ${complaint?.trim()}`);
  }
}
