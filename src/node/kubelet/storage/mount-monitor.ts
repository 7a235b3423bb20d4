/**
 * Checks that mounted network and FUSE file systems still work. A process blocks without an error on a server that is
 * down, and a mount stays in place after its FUSE daemon has exited, so in both cases the pod keeps looking healthy.
 *
 * @see docs/internals/volumes.md#broken-mounts
 */
import { keyOf, type KubeObject } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { type Cancel, type Clock, errorMessage, repeat } from "#lib/base/index.ts";
import type { StorageHost } from "./storage-host.ts";

export interface MonitoredMount {
  readonly pod: Pod;
  readonly path: string;
  /** Names the volume for users, such as `nas:/export`. The mounts of one volume are reported as one problem. */
  readonly volume: string;
  /** The path that the pod uses, if the mount belongs to the host. The kubelet cannot mount it again. */
  readonly hostPath?: string;
  /** The problem to report if the file system does not answer. */
  readonly timeoutCode: "NfsShareUnavailable" | "VolumeUnresponsive";
}

interface Failure {
  readonly code: MonitoredMount["timeoutCode"] | "VolumeMountBroken";
  readonly message: string;
}

interface Entry extends MonitoredMount {
  /** The last check's failure, and the number of consecutive checks that have failed. */
  failure?: (Failure & { readonly count: number }) | undefined;
}

const checkMs = 20_000;
/** A single check may fail only because the machine is busy. */
const failuresToReport = 2;
const namedMax = 5;

export class MountMonitor {
  readonly #clock: Clock;
  readonly #storage: Pick<StorageHost, "findBrokenMounts">;
  /** Keyed by pod UID and path. */
  readonly #entries = new Map<string, Entry>();
  #cancel: Cancel | undefined;

  constructor(clock: Clock, storage: Pick<StorageHost, "findBrokenMounts">) {
    this.#clock = clock;
    this.#storage = storage;
  }

  get problems(): readonly ComponentProblem[] {
    return Array.from(byVolume(this.#failing()), ([volume, entries]) => {
      const { code, message } = entries[0].failure!;
      const hostPaths = entries.flatMap(({ hostPath }) => hostPath ?? []);
      const holding = hostPaths.length > 0 ? ` (holds ${nameSome(hostPaths)})` : "";
      return { code, detail: `${volume}${holding}, used by ${describePods(entries)}: ${message}` };
    });
  }

  /** Reports whether one of the pod's mounts returns errors. Unlike a mount that hangs, it must be mounted again. */
  hasBrokenMount(podUid: string): boolean {
    const own = this.#failing().filter(({ pod, hostPath }) => pod.metadata.uid === podUid && !hostPath);
    return own.some(({ failure }) => failure!.code === "VolumeMountBroken");
  }

  /**
   * Starts monitoring a mount. Idempotent.
   *
   * @param timeout the error of the caller's own access to the mount, which counts as a failed check
   */
  add(mount: MonitoredMount, timeout?: Error): void {
    const entry = this.#entries.getOrInsert(`${mount.pod.metadata.uid} ${mount.hostPath ?? mount.path}`, { ...mount });
    if (timeout)
      entry.failure = { code: mount.timeoutCode, message: timeout.message, count: (entry.failure?.count ?? 0) + 1 };
    this.#cancel ??= repeat(this.#clock, checkMs, () => this.#checkAll());
  }

  remove(podUid: string): void {
    for (const [key, { pod }] of this.#entries) if (pod.metadata.uid === podUid) this.#entries.delete(key);
    if (this.#entries.size === 0) this.stop();
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #failing(): readonly Entry[] {
    return [...this.#entries.values()].filter(({ failure }) => (failure?.count ?? 0) >= failuresToReport);
  }

  /**
   * Each check starts a process, so all volumes share one while they work. Otherwise each volume is checked separately,
   * because a volume that hangs would make the whole check time out.
   */
  async #checkAll(): Promise<void> {
    const all = [...this.#entries.values()];
    const volumes = [...byVolume(all).values()];
    const mayShare = volumes.length > 1 && all.every(({ failure }) => failure === undefined);
    if (mayShare && (await this.#check(all)).size === 0) return;
    const checks = volumes.map(async (entries) => {
      const failures = await this.#check(entries);
      for (const entry of entries) {
        const failure = failures.get(entry.path);
        entry.failure = failure && { ...failure, count: (entry.failure?.count ?? 0) + 1 };
      }
    });
    await Promise.all(checks);
  }

  /** Returns the failures by mount point. */
  async #check(mounts: readonly MonitoredMount[]): Promise<ReadonlyMap<string, Failure>> {
    try {
      const broken = await this.#storage.findBrokenMounts(mounts.map(({ path }) => path));
      return new Map(broken.map(({ path, message }) => [path, { code: "VolumeMountBroken", message }]));
    } catch (error) {
      return new Map(
        mounts.map(({ path, timeoutCode }) => [path, { code: timeoutCode, message: errorMessage(error) }]),
      );
    }
  }
}

const byVolume = (entries: readonly Entry[]) => Map.groupBy(entries, ({ volume }) => volume);

export function describePods(users: readonly { readonly pod: KubeObject }[]): string {
  const names = users.map(({ pod }) => keyOf(pod));
  return `${new Set(names).size > 1 ? "pods" : "pod"} ${nameSome(names)}`;
}

export function nameSome(all: readonly string[]): string {
  const names = [...new Set(all)];
  return names.slice(0, namedMax).join(", ") + (names.length > namedMax ? ` and ${names.length - namedMax} more` : "");
}
