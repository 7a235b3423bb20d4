/** One sandbox as the agent sees it: its shim, its record, the states of its containers. Edge file. */
import { closeSync, copyFileSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setNamespace, unmount, unshare } from "../../../../../lib/linux/edge/index.ts";
import { CLONE, signals } from "../../../../../lib/linux/index.ts";
import { type CgroupResources, type DnsConfig, RuntimeError, type SandboxStatus } from "../../../types.ts";
import { mountShm } from "./agent-binary.ts";
import { type CgroupLayout, createCgroup, removeCgroupUpwards, signalCgroup, updateCgroup } from "../cgroup.ts";
import { readJson, type StateFiles, writeJson } from "../files.ts";
import { enterNewUserNamespace } from "./new-user-namespace.ts";
import type { ShimGreeting } from "../../protocol.ts";
import { ShimClient } from "./shim-client.ts";
import {
  containerCgroup,
  type ContainerRecord,
  containerPath,
  type ContainerState,
  containerStatePath,
  createdState,
  type Paths,
  recordVersion,
  sandboxCgroup,
  sandboxPath,
  type SandboxRecord,
  sandboxRecordPath,
  type ShimConfig,
  shimConfigPath,
  shimLogPath,
  shimSocketPath,
  shmPath,
} from "../../records.ts";

export interface SandboxHost extends Paths {
  readonly cgroupRoot: string;
  readonly cgroups: CgroupLayout;
  readonly agentCommand: readonly string[];
  readonly logSizeMax: number;
  readonly logFilesMax: number;
  readonly now: () => number;
  readonly stateFiles: StateFiles;
  readonly changed: (sandboxId: string) => void;
}

export interface ContainerEntry {
  readonly record: ContainerRecord;
  state: ContainerState;
}

/** Exit of a container whose shim vanished. Its real exit code is lost. */
const exitCodeUnknown = 255;

export class Sandbox {
  readonly client: ShimClient;
  readonly containers = new Map<string, ContainerEntry>();
  record: SandboxRecord;
  readonly #host: SandboxHost;
  readonly #waiting = new Set<() => void>();
  #unwatch: (() => void) | undefined;

  constructor(host: SandboxHost, record: SandboxRecord) {
    this.#host = host;
    this.record = record;
    this.client = new ShimClient(shimSocketPath(host, record.id));
  }

  get id(): string {
    return this.record.id;
  }

  /** Whether the sandbox's shim answers. */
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

  /** Files, control group, /dev/shm and the shim. Resolves with the shim's pid; `serving` when it serves. */
  spawn(): { readonly pid: number; readonly serving: Promise<void> } {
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
    writeFileSync(join(own, "hostname"), `${config.hostname}\n`);
    writeResolvConf(join(own, "resolv.conf"), config.dns);
    createCgroup(host.cgroups, sandboxCgroup(host.cgroupRoot, config), { pidsLimit: config.pidsLimit });
    if (config.resources) this.updateResources(config.resources);
    if (!config.hostIpc) {
      mkdirSync(shmPath(host, id), { recursive: true });
      mountShm(shmPath(host, id));
    }
    return this.#spawnShim();
  }

  /** Of one container, or without `containerId` of all together. */
  updateResources(resources: CgroupResources, containerId = ""): void {
    const { cgroups, cgroupRoot } = this.#host;
    updateCgroup(cgroups, containerCgroup(cgroupRoot, this.record.config, containerId), resources);
  }

  /** Subscribes to the shim's container states. False when no shim answers. */
  async connect(): Promise<boolean> {
    try {
      this.#unwatch = await this.client.watch(
        (containerId, state) => this.#changed(containerId, state),
        () => this.#lost(),
      );
      return true;
    } catch (error) {
      if (error instanceof RuntimeError) return false;
      throw error;
    }
  }

  /** Disconnects from the shim, which goes on. */
  disconnect(): void {
    this.#unwatch?.();
    this.#unwatch = undefined;
    this.#wake();
  }

  /** Throws when the disk is full: an agent that restarts removes sandboxes whose record is not complete. */
  complete(change: Pick<SandboxRecord, "ips" | "shimPid">): void {
    this.record = { ...this.record, ...change, ready: true };
    writeJson(sandboxRecordPath(this.#host, this.id), this.record);
    this.#host.changed(this.id);
  }

  markStopped(): void {
    this.record = { ...this.record, stopped: true };
    this.#host.stateFiles.write(sandboxRecordPath(this.#host, this.id), this.record);
    this.#host.changed(this.id);
  }

  /** Ends every process of the sandbox. Idempotent. */
  async end(): Promise<void> {
    if (this.live || existsSync(shimSocketPath(this.#host, this.id))) {
      try {
        await this.client.call({ type: "shutdown" });
      } catch (error) {
        // The shim is gone. Processes that it left are found by their control group.
        if (!(error instanceof RuntimeError)) throw error;
      }
      // The shim tells how the containers ended. On a full disk there is no record of it.
      await this.until(() => this.#unwatch === undefined);
    }
    this.bury();
  }

  /** Reads the last states that the shim recorded, and kills containers that have lost their shim. */
  bury(): void {
    const host = this.#host;
    const { config } = this.record;
    for (const [containerId, entry] of this.containers) {
      const group = containerCgroup(host.cgroupRoot, config, containerId);
      while (signalCgroup(host.cgroups, group, signals.SIGKILL) > 0);
      const path = containerStatePath(host, containerId);
      const recorded = readJson<ContainerState>(path);
      if (entry.state.state !== "exited") entry.state = recorded ?? createdState;
      if (entry.state.state === "running") {
        const finishedAtMs = Math.floor(host.now());
        const unknown = { exitCode: exitCodeUnknown, reason: "Unknown" };
        entry.state = { ...entry.state, state: "exited", pid: 0, finishedAtMs, ...unknown };
      }
      const isRecorded = recorded?.state === entry.state.state;
      if (!isRecorded && entry.state.state === "exited") host.stateFiles.write(path, entry.state);
    }
    this.#wake();
    host.changed(this.id);
  }

  /** Files, mounts and groups. The processes must be gone. */
  async dispose(): Promise<void> {
    const host = this.#host;
    const { config, id } = this.record;
    for (const containerId of this.containers.keys()) {
      removeCgroupUpwards(host.cgroups, containerCgroup(host.cgroupRoot, config, containerId), "");
      await rm(containerPath(host, containerId), { recursive: true, force: true });
    }
    this.containers.clear();
    removeCgroupUpwards(host.cgroups, sandboxCgroup(host.cgroupRoot, config), "");
    unmount(shmPath(host, id));
    rmSync(shmPath(host, id), { recursive: true, force: true });
    rmSync(shimSocketPath(host, id), { force: true });
    await rm(sandboxPath(host, id), { recursive: true, force: true });
  }

  /** Resolves when the condition holds. The condition is checked at every change of a container. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#waiting.add(resolve));
  }

  #changed(containerId: string, state: ContainerState): void {
    const entry = this.containers.get(containerId);
    if (!entry) return;
    entry.state = state;
    this.#wake();
    this.#host.changed(this.id);
  }

  #lost(): void {
    this.#unwatch = undefined;
    this.bury();
  }

  #wake(): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const resolve of waiting) resolve();
  }

  /**
   * Starts the shim inside new namespaces: this thread creates them, starts the shim, and returns to the host's
   * namespaces without an await in between. The namespaces exist as long as the shim or a container does.
   *
   * A thread cannot enter a user namespace, so a process of its own makes it, with the others in it.
   */
  #spawnShim(): { readonly pid: number; readonly serving: Promise<void> } {
    const { config, hostId } = this.record;
    const kinds = [
      ...(config.hostNetwork
        ? []
        : [
            { name: "net", flag: CLONE.NEWNET },
            { name: "uts", flag: CLONE.NEWUTS },
          ]),
      ...(config.hostIpc ? [] : [{ name: "ipc", flag: CLONE.NEWIPC }]),
    ];
    const own = kinds.map(({ name, flag }) => ({ flag, fd: openSync(`/proc/thread-self/ns/${name}`, "r") }));
    const log = openSync(shimLogPath(this.#host, this.id), "a", 0o600);
    const flags = kinds.reduce((all, { flag }) => all | flag, 0);
    try {
      if (hostId === undefined) unshare(flags);
      else enterNewUserNamespace(hostId, kinds);
      const child = Bun.spawn([...this.#host.agentCommand, "shim", shimConfigPath(this.#host, this.id)], {
        stdin: "ignore",
        stdout: "pipe",
        stderr: log,
        // The shim gets none of the agent's environment, which may hold secrets.
        env: shimEnvironment(),
        detached: true,
      });
      child.unref();
      return { pid: child.pid, serving: readGreeting(child.stdout) };
    } finally {
      // If this fails, the agent's thread stays in the pod's network, so the process must end.
      for (const { fd, flag } of own) setNamespace(fd, flag);
      for (const { fd } of own) closeSync(fd);
      closeSync(log);
    }
  }
}

function shimEnvironment(): Record<string, string> {
  const kept = ["PATH", "HOME", "BUN_RUNTIME_TRANSPILER_CACHE_PATH"];
  return Object.fromEntries(kept.flatMap((name) => (process.env[name] ? [[name, process.env[name]]] : [])));
}

async function readGreeting(stdout: ReadableStream<Uint8Array>): Promise<void> {
  const text = await new Response(stdout).text();
  if (text === "")
    throw new RuntimeError("CreateFailed", "the sandbox's shim ended before it served; see its shim.log");
  const greeting = JSON.parse(text) as ShimGreeting;
  if (greeting.type === "error") throw new RuntimeError(greeting.errorType, greeting.message);
}

/** The host's settings, for a pod that has none of its own. */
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
  return { version: recordVersion, ...made, ready: false, stopped: false, ips: [] };
}
