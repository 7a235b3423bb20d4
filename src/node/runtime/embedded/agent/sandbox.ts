/** The agent's view of a sandbox: its shim connection, its record and its container states. */
import { linkSync, copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import {
  type CgroupLayout,
  isProcessAlive,
  type ProcessIdentity,
  removeTree,
  removeTreeSync,
  signalProcess,
  unmount,
} from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import { readJsonFile } from "#lib/base/io.ts";
import { type CgroupResources, type DnsConfig, RuntimeError, type SandboxStatus } from "../../types.ts";
import { mountShm } from "./agent-binary.ts";
import {
  createCgroup,
  destroyCgroup,
  removeCgroupAndEmptyParents,
  signalCgroup,
  updateCgroup,
  updatePodCgroup,
} from "../cgroup.ts";
import { type StateFiles, writeJson } from "../files.ts";
import { unknownExitStatus } from "../exit-status.ts";
import type { ShimSupervisor } from "./shim-supervisor.ts";
import { ShimClient } from "./shim-client.ts";
import {
  containerCgroup,
  type ContainerRecord,
  containerPath,
  type ContainerState,
  containerStatePath,
  createdState,
  type RuntimePaths,
  pauseRecordPath,
  recordVersion,
  sandboxCgroup,
  sandboxPath,
  type SandboxRecord,
  sandboxRecordPath,
  type ShimConfig,
  shimConfigPath,
  shimSocketPath,
  shmPath,
} from "../records.ts";

export interface SandboxHost extends RuntimePaths {
  readonly cgroupRoot: string;
  readonly cgroups: CgroupLayout;
  /** If absent, no shim may be started. */
  readonly shim?: ShimSupervisor;
  readonly logSizeMax: number;
  readonly logFilesMax: number;
  readonly now: () => number;
  readonly stateFiles: StateFiles;
  readonly warn: (message: string) => void;
  readonly changed: (sandboxId: string) => void;
}

export interface ContainerEntry {
  readonly record: ContainerRecord;
  state: ContainerState;
}

/** The delay between attempts to start a shim, for example while the host is out of memory. */
const reconnectMs = 1_000;
/** A process that waits for a hung mount survives SIGKILL, and must not block the kubelet. */
const killRoundsMax = 10_000;

export class Sandbox {
  readonly client: ShimClient;
  readonly containers = new Map<string, ContainerEntry>();
  record: SandboxRecord;
  /** The number of times that the sandbox has moved to a new shim. Each move loses the timers of `stop` requests. */
  reconnects = 0;
  readonly #host: SandboxHost;
  readonly #waiting = new Set<() => void>();
  #unwatch: (() => void) | undefined;

  constructor(host: SandboxHost, record: SandboxRecord) {
    this.#host = host;
    this.record = record;
    this.client = new ShimClient(shimSocketPath(host, record.id), () => this.#ensureShim());
  }

  get id(): string {
    return this.record.id;
  }

  /** Whether the sandbox is running. Stays true while its shim is being replaced. */
  get live(): boolean {
    return this.#unwatch !== undefined;
  }

  status(): SandboxStatus {
    const { id, config, createdAtMs, ips } = this.record;
    return {
      id,
      podNamespace: config.podNamespace,
      podName: config.podName,
      podUid: config.podUid,
      attempt: config.attempt,
      state: this.live && !this.record.stopped ? "ready" : "notReady",
      createdAtMs,
      ips,
      labels: config.labels,
      annotations: config.annotations,
    };
  }

  /** Creates the files, the cgroup, /dev/shm and the namespaces. Returns the PID of the pause process. */
  async create(): Promise<number> {
    const host = this.#host;
    const { id, config } = this.record;
    const own = sandboxPath(host, id);
    mkdirSync(own, { recursive: true, mode: 0o700 });
    mkdirSync(config.logDirectory, { recursive: true, mode: 0o755 });
    writeJson(sandboxRecordPath(host, id), this.record);
    const shim: ShimConfig = {
      sandboxId: id,
      directory: host.directory,
      runDirectory: host.runDirectory,
      cgroupRoot: host.cgroupRoot,
      logSizeMax: host.logSizeMax,
      logFilesMax: host.logFilesMax,
    };
    writeJson(shimConfigPath(host, id), shim);
    writeFileSync(join(own, "hostname"), `${this.hostname}\n`);
    // VPN clients rewrite the file, so that lookups go through the tunnel.
    if (config.networkOf) linkSync(join(sandboxPath(host, config.networkOf), "resolv.conf"), join(own, "resolv.conf"));
    else writeResolvConf(join(own, "resolv.conf"), config.dns);
    createCgroup(host.cgroups, sandboxCgroup(host.cgroupRoot, config), { pidsLimit: config.pidsLimit });
    if (config.resources) this.updateResources(config.resources);
    if (!config.hostIpc) {
      mkdirSync(shmPath(host, id), { recursive: true });
      mountShm(shmPath(host, id));
    }
    await host.shim?.call({ type: "create", sandboxId: id });
    const pause = this.#pause();
    if (!pause) throw new RuntimeError("CreateFailed", "the sandbox's pause process has ended");
    return pause.pid;
  }

  updateResources(resources: CgroupResources): void {
    const { cgroups, cgroupRoot } = this.#host;
    updatePodCgroup(cgroups, sandboxCgroup(cgroupRoot, this.record.config), resources);
  }

  /** Rewrites resolv.conf in place, because the containers have it mounted. */
  updateDns(dns: DnsConfig): void {
    const { id, config } = this.record;
    if (config.networkOf || Bun.deepEquals(dns, config.dns)) return;
    writeResolvConf(join(sandboxPath(this.#host, id), "resolv.conf"), dns);
    this.record = { ...this.record, config: { ...config, dns } };
    writeJson(sandboxRecordPath(this.#host, id), this.record);
  }

  updateContainerResources(containerId: string, resources: CgroupResources): void {
    const { cgroups, cgroupRoot } = this.#host;
    updateCgroup(cgroups, containerCgroup(cgroupRoot, this.record.config, containerId), resources);
  }

  /** Subscribes to container states. Returns false if the sandbox has exited, and throws if no shim can be started. */
  async connect(): Promise<boolean> {
    const unwatch = await this.#watch();
    this.#unwatch = unwatch;
    return unwatch !== undefined;
  }

  /** Disconnects from the shim, which keeps running. */
  disconnect(): void {
    this.#unwatch?.();
    this.#unwatch = undefined;
    this.#wake();
  }

  /**
   * Marks the record as complete. Throws if the disk is full, because a restarted agent removes incomplete sandboxes.
   */
  complete(change: Pick<SandboxRecord, "ips" | "pausePid">): void {
    this.record = { ...this.record, ...change, ready: true };
    writeJson(sandboxRecordPath(this.#host, this.id), this.record);
    this.#host.changed(this.id);
  }

  markStopped(): void {
    this.record = { ...this.record, stopped: true };
    this.#host.stateFiles.write(sandboxRecordPath(this.#host, this.id), this.record);
    this.#host.changed(this.id);
  }

  /** Stops every process of the sandbox. Idempotent. */
  async end(): Promise<void> {
    if (this.live || existsSync(shimSocketPath(this.#host, this.id))) {
      try {
        await this.client.call({ type: "shutdown" });
      } catch (error) {
        // The sandbox has already exited. Any remaining processes are found through their cgroup.
        if (!(error instanceof RuntimeError)) throw error;
      }
      // Wait for the shim to report how the containers exited. If the disk is full, the exits are not recorded anywhere
      // else.
      await this.until(() => this.#unwatch === undefined);
    }
    this.markDead();
  }

  /** Reads the last states that the shim recorded, and kills any remaining processes. */
  markDead(): void {
    const host = this.#host;
    const { config } = this.record;
    signalProcess(this.#pause());
    for (const [containerId, entry] of this.containers) {
      const group = containerCgroup(host.cgroupRoot, config, containerId);
      for (let round = 0; round < killRoundsMax; round++) {
        if (signalCgroup(host.cgroups, group, signals.SIGKILL) === 0) break;
      }
      const path = containerStatePath(host, containerId);
      const recorded = readJsonFile<ContainerState>(path);
      if (entry.state.state !== "exited") entry.state = recorded ?? createdState;
      if (entry.state.state === "running") {
        const finishedAtMs = Math.floor(host.now());
        entry.state = { ...entry.state, state: "exited", pid: 0, finishedAtMs, ...unknownExitStatus };
      }
      const isRecorded = recorded?.state === entry.state.state;
      if (!isRecorded && entry.state.state === "exited") host.stateFiles.write(path, entry.state);
    }
    this.#wake();
    host.changed(this.id);
  }

  /** Removes the files, mounts and cgroups. All processes must have exited. */
  async dispose(): Promise<void> {
    const host = this.#host;
    const { config, id } = this.record;
    for (const containerId of this.containers.keys()) await this.disposeContainer(containerId);
    this.containers.clear();
    removeCgroupAndEmptyParents(host.cgroups, sandboxCgroup(host.cgroupRoot, config), "");
    unmount(shmPath(host, id));
    removeTreeSync(shmPath(host, id));
    rmSync(shimSocketPath(host, id), { force: true });
    await removeTree(sandboxPath(host, id));
  }

  /** The pod's hostname. A `hostNetwork` pod uses the node's hostname. */
  get hostname(): string {
    const { config } = this.record;
    return config.hostNetwork ? hostname() : config.hostname;
  }

  /** Removes the cgroup before the files, because after a crash only the files show that the cgroup exists. */
  async disposeContainer(containerId: string): Promise<void> {
    const host = this.#host;
    await destroyCgroup(host.cgroups, containerCgroup(host.cgroupRoot, this.record.config, containerId));
    await removeTree(containerPath(host, containerId));
  }

  /** Waits until `condition` is true, checking it whenever a container changes. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiting.add(resolve));
  }

  #changed(containerId: string, state: ContainerState): void {
    const entry = this.containers.get(containerId);
    // If the disk is full, a new shim may not know about an exit that the previous shim reported.
    if (!entry || entry.state.state === "exited") return;
    entry.state = state;
    this.#wake();
    this.#host.changed(this.id);
  }

  async #watch(): Promise<(() => void) | undefined> {
    try {
      return await this.client.watch(
        (containerId, state) => this.#changed(containerId, state),
        () => void this.#reconnect(),
      );
    } catch (error) {
      if (error instanceof RuntimeError) return undefined;
      throw error;
    }
  }

  /** Handles a closed connection, which means that either the shim or the sandbox has exited. */
  async #reconnect(): Promise<void> {
    // Let `connect` finish in case the connection closed immediately.
    await Bun.sleep(0);
    while (this.live) {
      try {
        const unwatch = await this.#watch();
        if (!this.live) return unwatch?.();
        this.#unwatch = unwatch;
        this.reconnects++;
        return unwatch ? this.#wake() : this.markDead();
      } catch (error) {
        this.#host.warn(`failed to connect to sandbox ${this.id}; its containers keep running: ${String(error)}`);
        await Bun.sleep(reconnectMs);
      }
    }
  }

  /** Asks a shim to adopt the sandbox. Returns false if the sandbox has exited. */
  async #ensureShim(): Promise<boolean> {
    const { shim } = this.#host;
    if (!shim || !this.#pause()) return false;
    try {
      await shim.call({ type: "adopt", sandboxId: this.id, containerIds: [...this.containers.keys()] });
      return true;
    } catch (error) {
      if (!(error instanceof RuntimeError)) throw error;
      if (this.#pause()) this.#host.warn(`the shim cannot adopt sandbox ${this.id}: ${error.message}`);
      return false;
    }
  }

  /** Returns the pause process, or undefined if it has exited. */
  #pause(): ProcessIdentity | undefined {
    const identity = readJsonFile<ProcessIdentity>(pauseRecordPath(this.#host, this.id));
    return isProcessAlive(identity) ? identity : undefined;
  }

  #wake(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const resolve of waiting) resolve();
  }
}

/** Writes a pod's resolv.conf. A pod without DNS settings gets the host's file. */
function writeResolvConf(path: string, dns: DnsConfig): void {
  const { servers, searches, options } = dns;
  if (servers.length + searches.length + options.length === 0 && existsSync("/etc/resolv.conf")) {
    copyFileSync("/etc/resolv.conf", path);
    return;
  }
  const lines = [
    ...(searches.length > 0 ? [`search ${searches.join(" ")}`] : []),
    ...servers.map((server) => `nameserver ${server}`),
    ...(options.length > 0 ? [`options ${options.join(" ")}`] : []),
  ];
  writeFileSync(path, lines.map((line) => `${line}\n`).join(""), { mode: 0o644 });
}

export function newSandboxRecord(made: Pick<SandboxRecord, "id" | "createdAtMs" | "config" | "hostId">): SandboxRecord {
  return { version: recordVersion(), ...made, ready: false, stopped: false, ips: [] };
}
