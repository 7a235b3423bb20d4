/** Runs pods on a CRI runtime such as containerd, which must be on the same host. */
import { existsSync, mkdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Cancel, KeyedLock, repeat, sleep, timerMsMax, raceTimeout, type World } from "#lib/base/index.ts";
import { type CgroupLayout, detectCgroups, kill } from "#lib/linux/io.ts";
import { parseSignal } from "#lib/linux/index.ts";
import type { PodNetwork } from "#node/network/index.ts";
import { directoryOwnerDigest, readJsonFile, removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import {
  type CniDirectories,
  installLoopbackStub,
  installBuiltInPlugin,
  recordDnsClient,
  redirectDockerDns,
  removeBuiltInPlugin,
  serveBuiltInPlugin,
} from "#node/network/io.ts";
import { attachRequestOf } from "../attach-request.ts";
import { kubepodsCgroupAt } from "../all-pods-cgroup.ts";
import { readNodeStats } from "../node-stats.ts";
import { canLimitSwap, updatePodCgroup } from "../embedded/cgroup.ts";
import { logFilesOf, measureLogUsage, rotateLogFiles } from "../logs/log-files.ts";
import { readCriLog } from "../logs/read-cri-log.ts";
import { dialInNamespace } from "../streams/dial.ts";
import {
  type ByteStream,
  type CgroupResources,
  type ContainerConfig,
  type ContainerDiskSpace,
  type ContainerStatus,
  type ExecOptions,
  type ImageService,
  type LogOptions,
  type LogRecord,
  type NodeStats,
  type ProcessSession,
  type Runtime,
  RuntimeError,
  type RuntimeVersion,
  type SandboxConfig,
  type SandboxStatus,
} from "../types.ts";
import { detectAppArmor } from "../apparmor.ts";
import { ProcessUsage } from "../usage/process-usage.ts";
import type { SandboxUsage } from "../usage/types.ts";
import { cri } from "./api.ts";
import { runtimeConditionOf, type CriDaemon, describeCriDaemon } from "./daemon.ts";
import { addedMountsOf, type ContainerRecord, normalizeLogTime, type SandboxRecord } from "./records.ts";
import { criContainerRequest, type RequestContext, criResourcesOf, criSandboxRequest } from "./requests.ts";
import { CriConnection, defaultTimeoutMs, hasGrpcCode, ignoreNotFound, rethrowAs } from "./connection.ts";
import { createCriImages, findImage } from "./images.ts";
import { pinMounts, unpinAll, unpinMounts } from "../pinned-mounts.ts";
import { createPodCgroup, removePodCgroup } from "./pod-cgroups.ts";
import { CriState } from "./state.ts";
import { bufferedSession, openSession } from "./streams.ts";

export interface CriRuntimeOptions {
  readonly world: World;
  /**
   * Holds sockets and mounts. The directory also distinguishes this node's pods from other pods in the same
   * runtime.
   */
  readonly directory: string;
  readonly socketPath: string;
  /** The built-in network. If absent, the runtime's own CNI plugins connect pods and forward host ports. */
  readonly network: PodNetwork | undefined;
  /** The pod network's state directory, in which the DNS server looks up its clients. */
  readonly networkDirectory: string;
  /** The command that runs the agent binary, for the CNI plugin. */
  readonly agentCommand: readonly string[];
  /** Size at which a container's log is rotated. */
  readonly logSizeMax: number;
  readonly logFilesMax: number;
  /** Interval for log rotation and pod network repair. Defaults to 10 s, as upstream. */
  readonly upkeepPeriodMs?: number;
  /** See `CriStateOptions.listPeriodMs`. */
  readonly listPeriodMs?: number;
}

/** What `agent reset` needs in order to clean up. */
interface Installation {
  readonly socketPath: string;
  readonly cni: CniDirectories;
}

/** How long to wait for the runtime, which may start after the agent at boot. */
const startWaitMs = 15_000;

export function createCriRuntime(options: CriRuntimeOptions): Runtime & { readonly cniDirectories: CniDirectories } {
  return new CriRuntime(options);
}

class CriRuntime implements Runtime {
  /**
   * Replaced by the runtime's own name in `start`, because tools expect IDs such as `containerd://…` in pod statuses.
   */
  name = "cri";
  readonly images: ImageService;
  readonly #options: CriRuntimeOptions;
  readonly #connection: CriConnection;
  readonly #state: CriState;
  readonly #usage: ProcessUsage;
  readonly #cgroups: CgroupLayout | undefined = detectCgroups();
  readonly #locks = new KeyedLock();
  /** Keyed by sandbox ID. */
  readonly #ips = new Map<string, readonly string[]>();
  #daemon!: CriDaemon;
  #imageDirectory = "";
  #started: Promise<void> | undefined;
  #stopUpkeep: Cancel | undefined;

  constructor(options: CriRuntimeOptions) {
    this.#options = options;
    const { world, network } = options;
    this.#connection = new CriConnection(world.clock, options.socketPath);
    this.#state = new CriState({
      world,
      connection: this.#connection,
      owner: ownerOf(options.directory),
      listPeriodMs: options.listPeriodMs,
      onReady: async (sandbox) => (this.#ips.has(sandbox.status.id) ? undefined : this.#connect(sandbox)),
      onGone: (id) => this.#disconnect(id),
    });
    this.images = createCriImages(this.#connection);
    this.#usage = new ProcessUsage(world.clock, { deviceOf: (id) => network?.deviceOf(id) });
  }

  start(): Promise<void> {
    return (this.#started ??= this.#start());
  }

  async #start(): Promise<void> {
    const { world, directory, socketPath, network, agentCommand, upkeepPeriodMs = 10_000 } = this.#options;
    this.#daemon = await this.#untilReady("RuntimeReady");
    this.name = this.#daemon.version.runtimeName;
    const { imageFilesystems } = await this.#connection.call(cri.imageFsInfo, {});
    this.#imageDirectory = imageFilesystems[0]?.fsId?.mountpoint ?? "";
    mkdirSync(join(directory, "mounts"), { recursive: true, mode: 0o700 });
    const { cni } = this.#daemon;
    replaceFileSync(installationPath(directory), JSON.stringify({ socketPath, cni } satisfies Installation));
    if (network) {
      await network.start();
      installLoopbackStub(cni);
      installBuiltInPlugin(cni, agentCommand);
      await this.#untilReady("NetworkReady");
    }
    await this.#state.start();
    await network?.retain(new Set(this.#ips.keys()));
    await unpinAll(join(directory, "mounts"), (name) => !this.#state.sandboxes.has(name.split("_")[0]));
    this.#stopUpkeep = repeat(world.clock, upkeepPeriodMs, () =>
      this.#upkeep().catch((error: unknown) => world.log.warn("failed to rotate container logs", { error })),
    );
  }

  async #untilReady(type: "RuntimeReady" | "NetworkReady"): Promise<CriDaemon> {
    const { world, socketPath } = this.#options;
    const endMs = world.clock.monotonicMs() + startWaitMs;
    for (;;) {
      try {
        const status = await this.#connection.call(cri.status, { verbose: true });
        const condition = runtimeConditionOf(status, type);
        if (!condition.status) throw new Error(condition.message);
        const config = await this.#connection.call(cri.runtimeConfig, {}).catch(() => undefined);
        const version = await this.#connection.call(cri.version, {});
        return describeCriDaemon({ ...version, status, cgroupDriver: config?.linux?.cgroupDriver });
      } catch (error) {
        if (hasGrpcCode(error, "Unimplemented")) {
          const advice = 'In containerd\'s config.toml, remove "cri" from disabled_plugins';
          throw new RuntimeError("Unsupported", `the server at ${socketPath} does not speak CRI v1. ${advice}`, error);
        }
        if (world.clock.monotonicMs() < endMs) await sleep(world.clock, 100);
        else {
          const advice = "Start the runtime, or specify its socket with --container-runtime-endpoint";
          throw new RuntimeError("Unsupported", `${(error as Error).message}. ${advice}`, error);
        }
      }
    }
  }

  async close(): Promise<void> {
    this.#stopUpkeep?.();
    this.#state.close();
    this.#usage.close();
    await this.#connection.close();
  }

  /** Known once the runtime has started. */
  get cniDirectories(): CniDirectories {
    return this.#daemon.cni;
  }

  async version(): Promise<RuntimeVersion> {
    return { ...this.#daemon.version, appArmor: detectAppArmor() === "available" };
  }

  problem(): string | undefined {
    return this.#state.problem;
  }

  onChange(listener: (sandboxId: string) => void): () => void {
    return this.#state.onChange(listener);
  }

  async listSandboxes(): Promise<readonly SandboxStatus[]> {
    return [...this.#state.sandboxes].map(([id, { status }]) => ({ ...status, ips: this.#ips.get(id) ?? [] }));
  }

  async listContainers(): Promise<readonly ContainerStatus[]> {
    return [...this.#state.containers.values()].map(({ status }) => status);
  }

  async runSandbox(config: SandboxConfig): Promise<string> {
    if (config.networkOf) throw unsupported("cannot share a network between pods");
    if (config.isFenced) throw unsupported("cannot fence pods");
    if (!config.hostUsers) throw unsupported("does not support per-pod user namespaces");
    const { podUid, attempt } = config;
    return this.#locks.run(podUid, async () => {
      const sandboxes = [...this.#state.sandboxes.values()].map(({ status }) => status);
      const existing = sandboxes.find((each) => each.podUid === podUid && each.attempt === attempt);
      if (existing) return existing.id;
      let attachedId: string | undefined;
      await using _plugin =
        this.#options.network &&
        serveBuiltInPlugin(podUid, ({ sandboxId, netnsPath }) =>
          this.#attach((attachedId = sandboxId), netnsPath, config),
        );
      try {
        mkdirSync(config.logDirectory, { recursive: true });
        if (this.#podCgroups) createPodCgroup(this.#podCgroups, config);
        const request = {
          config: criSandboxRequest(config, this.#context),
          runtimeHandler: config.runtimeHandler ?? "",
        };
        return (await this.#changing(this.#connection.call(cri.runSandbox, request))).id;
      } catch (error) {
        if (attachedId !== undefined) await this.#disconnect(attachedId);
        this.#removeCgroupIfUnused(config);
        return rethrowAs("CreateFailed")(error);
      }
    });
  }

  /** Attaches a running sandbox, which keeps any addresses that it has. */
  async #connect({ status, config, netnsPath }: SandboxRecord): Promise<void> {
    if (config.hostNetwork) return;
    if (netnsPath === undefined) throw unsupported("reports no network namespace of its sandboxes");
    if (this.#options.network) await this.#attach(status.id, netnsPath, config);
    else {
      if (config.dockerDns) redirectDockerDns(netnsPath, config.dockerDns.address);
      recordDnsClient(
        this.#options.networkDirectory,
        { sandboxId: status.id, namespace: config.podNamespace, dockerDns: config.dockerDns },
        status.ips,
      );
      this.#ips.set(status.id, status.ips);
    }
  }

  async #attach(sandboxId: string, netnsPath: string, config: SandboxConfig): Promise<readonly string[]> {
    const { ips } = await this.#options.network!.attach(attachRequestOf(sandboxId, netnsPath, config));
    this.#ips.set(sandboxId, ips);
    return ips;
  }

  async #disconnect(sandboxId: string): Promise<void> {
    if (this.#ips.delete(sandboxId)) await this.#options.network?.detach(sandboxId);
  }

  async stopSandbox(id: string): Promise<void> {
    if (!this.#state.sandboxes.has(id)) return;
    for (const { status } of this.#state.containers.values())
      if (status.sandboxId === id) this.#state.expectExit(status.id);
    await this.#changing(this.#connection.call(cri.stopSandbox, { id }).catch(ignoreNotFound));
    await this.#disconnect(id);
  }

  async removeSandbox(id: string): Promise<void> {
    const sandbox = this.#state.sandboxes.get(id);
    if (sandbox === undefined) return;
    await this.stopSandbox(id);
    const containers = [...this.#state.containers.values()].filter(({ status }) => status.sandboxId === id);
    await Promise.all(containers.map(({ status }) => this.removeContainer(status.id)));
    await unpinAll(join(this.#options.directory, "mounts"), (name) => name.startsWith(id));
    await this.#changing(this.#connection.call(cri.removeSandbox, { id }).catch(ignoreNotFound));
    this.#removeCgroupIfUnused(sandbox.config);
  }

  #removeCgroupIfUnused(config: SandboxConfig): void {
    const isUsed = [...this.#state.sandboxes.values()].some((each) => each.config.cgroupParent === config.cgroupParent);
    if (this.#podCgroups && !isUsed) removePodCgroup(this.#podCgroups, config);
  }

  async updateSandboxResources(id: string, resources: CgroupResources): Promise<void> {
    const { config } = this.#state.sandbox(id);
    if (this.#podCgroups) updatePodCgroup(this.#podCgroups, config.cgroupParent, resources);
  }

  fenceClockMs(): number {
    return 0;
  }

  async extendFence(): Promise<void> {
    throw unsupported("cannot fence pods");
  }

  async createContainer(sandboxId: string, config: ContainerConfig): Promise<string> {
    const sandbox = this.#state.sandbox(sandboxId).config;
    if (config.hooks?.length) throw unsupported("does not support device hooks");
    if (config.imageMounts?.length && !this.#daemon.version.imageMounts)
      throw unsupported("does not support image volumes");
    const { name, attempt } = config;
    const existing = (await this.listContainers()).find(
      (each) => each.sandboxId === sandboxId && each.name === name && each.attempt === attempt,
    );
    if (existing) return existing.id;
    const image = await findImage(this.#connection, config.image);
    if (image === undefined) throw new RuntimeError("ImageNotFound", `image ${config.image} is not on this node`);
    mkdirSync(dirname(join(sandbox.logDirectory, config.logPath)), { recursive: true });
    const mounts = await pinMounts(this.#mountsOf({ sandboxId, name, attempt }), config.mounts);
    // An ephemeral debug container may be the pod's first privileged container.
    const hasPrivilegedContainer = sandbox.hasPrivilegedContainer === true || config.security.privileged;
    const created = this.#connection.call(cri.createContainer, {
      sandboxId,
      config: criContainerRequest({ ...config, mounts }, { ...this.#context, sandbox, image }),
      sandboxConfig: criSandboxRequest({ ...sandbox, hasPrivilegedContainer }, this.#context),
    });
    return (await this.#changing(created).catch(rethrowAs("CreateFailed"))).id;
  }

  async startContainer(id: string): Promise<void> {
    if (this.#state.container(id).status.state === "running") return;
    await this.#changing(this.#connection.call(cri.startContainer, { id })).catch(rethrowAs("StartFailed"));
  }

  async updateContainerResources(id: string, resources: CgroupResources): Promise<void> {
    this.#running(id);
    const request = { id, linux: criResourcesOf(resources, -1) };
    await this.#connection.call(cri.updateContainer, request).catch(rethrowAs("UpdateFailed"));
  }

  async stopContainer(id: string, graceSeconds: number): Promise<void> {
    const container = this.#state.containers.get(id);
    if (container === undefined || container.status.state === "exited") return;
    this.#state.expectExit(id);
    const hasWaited = graceSeconds > 0 && (await this.#sendOwnStopSignal(container, graceSeconds));
    const timeout = hasWaited ? 0 : Math.max(0, Math.ceil(graceSeconds));
    const options = { timeoutMs: Math.min(timeout * 1000 + defaultTimeoutMs, timerMsMax) };
    await this.#changing(this.#connection.call(cri.stopContainer, { id, timeout }, options).catch(ignoreNotFound));
  }

  /**
   * Sends a custom stop signal, because containerd up to 2.1 only supports the image's stop signal. Returns true once
   * the container has exited or the grace period has elapsed.
   */
  async #sendOwnStopSignal({ status, ignoredStopSignal }: ContainerRecord, graceSeconds: number): Promise<boolean> {
    // With another runtime handler, the PID may belong to a virtual machine.
    const handler = this.#state.sandboxes.get(status.sandboxId)?.config.runtimeHandler;
    if (ignoredStopSignal === undefined || handler) return false;
    // Refresh first, because the PID of an exited process may have been reused.
    await this.#state.refresh();
    const { pid = 0 } = this.#state.containers.get(status.id) ?? {};
    if (pid === 0) return false;
    kill(pid, parseSignal(ignoredStopSignal) ?? sigterm);
    const late = { result: this.#untilEnded(status.id), late: undefined };
    await raceTimeout(this.#options.world.clock, Math.min(graceSeconds * 1000, timerMsMax), late);
    return true;
  }

  async removeContainer(id: string): Promise<void> {
    const container = this.#state.containers.get(id);
    if (container === undefined) return;
    await this.stopContainer(id, 0);
    for (const path of logFilesOf(container.logPath)) rmSync(path, { force: true });
    await this.#changing(this.#connection.call(cri.removeContainer, { id }).catch(ignoreNotFound));
    await unpinMounts(this.#mountsOf(container.status));
  }

  async exec(id: string, { command: cmd, tty, stdin, user, timeoutMs }: ExecOptions): Promise<ProcessSession> {
    this.#running(id);
    if (user !== undefined) throw new RuntimeError("Unsupported", "CRI cannot run a command as another user");
    if (timeoutMs !== undefined && timeoutMs < timerMsMax / 2) {
      // Let the caller's own timeout fire first, so that the caller reports a timeout rather than an error.
      const request = { id, cmd, timeout: Math.ceil(timeoutMs / 1000) + 1 };
      const options = { timeoutMs: timeoutMs + defaultTimeoutMs };
      return bufferedSession(() =>
        this.#connection.call(cri.execSync, request, options).catch(rethrowAs("StartFailed")),
      );
    }
    const request = { id, cmd, tty, stdin, stdout: true, stderr: !tty };
    const { url } = await this.#connection.call(cri.exec, request).catch(rethrowAs("StartFailed"));
    return openSession(url, request);
  }

  async attach(
    id: string,
    { stdin, tty }: { readonly stdin: boolean; readonly tty: boolean },
  ): Promise<ProcessSession> {
    this.#running(id);
    const request = { id, tty, stdin, stdout: true, stderr: !tty };
    const { url } = await this.#connection.call(cri.attach, request).catch(rethrowAs("NotRunning"));
    const session = await openSession(url, request);
    // The stream ends without an exit code, and can also end early when its stdin is closed.
    const exited = session.exited.then(async () => {
      const ended = { result: this.#untilEnded(id), late: undefined };
      await raceTimeout(this.#options.world.clock, exitReportMsMax, ended);
      return this.#state.containers.get(id)?.status.exitCode ?? 0;
    });
    exited.catch(() => undefined);
    return { ...session, exited };
  }

  async dial(sandboxId: string, port: number): Promise<ByteStream> {
    const { netnsPath } = this.#state.sandbox(sandboxId);
    if (netnsPath === undefined) throw new RuntimeError("NotRunning", `sandbox ${sandboxId} is not ready`);
    return dialInNamespace(netnsPath, port);
  }

  async *readLog(id: string, options: LogOptions): AsyncIterable<LogRecord> {
    const records = readCriLog({
      ...options,
      path: this.#state.container(id).logPath,
      isEnded: () => this.#hasEnded(id),
      onChange: (listener) => this.onChange(listener),
    });
    for await (const record of records) yield { ...record, time: normalizeLogTime(record.time) };
  }

  async usage(): Promise<readonly SandboxUsage[]> {
    const ready = [...this.#state.sandboxes.values()].filter(({ status }) => status.state === "ready");
    const running = [...this.#state.containers.values()].filter(({ status }) => status.state === "running");
    return this.#usage.read(
      ready.map(({ status }) => status.id),
      running.map(({ status, pid }) => ({ ...status, pid })),
    );
  }

  get allPodsCgroup() {
    return kubepodsCgroupAt(this.#cgroups, this.#daemon.cgroupDriver === "systemd" ? "kubepods.slice" : "kubepods");
  }

  async nodeStats(directory: string): Promise<NodeStats> {
    const imageFs = existsSync(this.#imageDirectory) ? this.#imageDirectory : directory;
    return readNodeStats({ nodeFs: directory, imageFs });
  }

  /** The layer size comes from the runtime's own measurement, which containerd refreshes every ten seconds. */
  async containerDiskUsage(id: string, options: { readonly pauseMs: number }): Promise<ContainerDiskSpace> {
    const {
      logPath,
      status: { sandboxId },
    } = this.#state.container(id);
    const used = (await this.#connection.call(cri.containerStats, { id }).catch(() => undefined))?.stats?.layer;
    const layer = { bytes: used?.usedBytes?.value ?? 0, inodes: used?.inodesUsed?.value ?? 0 };
    const status = await this.#connection.call(cri.containerStatus, { id, verbose: true }).catch(ignoreNotFound);
    const addedMounts = addedMountsOf(status?.info ?? [], [id, sandboxId]);
    return { layer, addedMounts, logs: await measureLogUsage(logFilesOf(logPath), options) };
  }

  /**
   * Repairs the interfaces and rules that firewalls or administrators have removed. Also rotates logs, because CRI
   * leaves log rotation to the kubelet.
   */
  async #upkeep(): Promise<void> {
    const { network, logSizeMax, logFilesMax } = this.#options;
    await network?.repair(async (id) => {
      const sandbox = this.#state.sandboxes.get(id);
      if (sandbox?.status.state === "ready") await this.#connect(sandbox);
    });
    for (const [id, { status, logPath }] of this.#state.containers) {
      const size = statSync(logPath, { throwIfNoEntry: false })?.size;
      if (status.state !== "running" || (size !== undefined && size < logSizeMax)) continue;
      // A missing file means that the last rotation was interrupted, or that someone deleted it.
      if (size === undefined) mkdirSync(dirname(logPath), { recursive: true });
      else rotateLogFiles(logPath, logFilesMax);
      await this.#connection.call(cri.reopenLog, { id }).catch(() => undefined);
    }
  }

  /** Refreshes the lists after a call, whether or not it succeeded. */
  async #changing<T>(call: Promise<T>): Promise<T> {
    const result = await call.catch(async (error: unknown) => {
      await this.#state.refresh().catch(() => undefined);
      throw error;
    });
    await this.#state.refresh();
    return result;
  }

  #running(id: string): void {
    if (this.#state.container(id).status.state === "running") return;
    throw new RuntimeError("NotRunning", `container ${id} is not running`);
  }

  #hasEnded(id: string): boolean {
    return (this.#state.containers.get(id)?.status.state ?? "exited") === "exited";
  }

  async #untilEnded(id: string): Promise<void> {
    const { promise, resolve: end } = Promise.withResolvers<void>();
    const unsubscribe = this.onChange(() => this.#hasEnded(id) && end());
    if (!this.#hasEnded(id)) await promise;
    unsubscribe();
  }

  #mountsOf({ sandboxId, name, attempt }: Pick<ContainerStatus, "sandboxId" | "name" | "attempt">): string {
    return join(this.#options.directory, "mounts", `${sandboxId}_${name}_${attempt}`);
  }

  get #podCgroups(): CgroupLayout | undefined {
    return this.#daemon.version.podCgroups ? this.#cgroups : undefined;
  }

  get #context(): RequestContext {
    const { cgroupDriver } = this.#daemon;
    const { directory, network } = this.#options;
    const cgroupVersion = this.#cgroups?.version ?? 2;
    return {
      owner: ownerOf(directory),
      cgroupDriver,
      cgroupVersion,
      canLimitSwap: this.#cgroups && canLimitSwap(this.#cgroups),
      forwardsHostPorts: network === undefined,
    };
  }
}

/** Returns the runtime that the node with this directory last used, without a pod network or log rotation. */
export function reopenCriRuntime(
  options: Pick<CriRuntimeOptions, "world" | "directory" | "networkDirectory" | "agentCommand">,
): Runtime | undefined {
  const installation = readJsonFile<Installation>(installationPath(options.directory));
  return (
    installation &&
    new CriRuntime({
      ...options,
      socketPath: installation.socketPath,
      network: undefined,
      logSizeMax: Infinity,
      logFilesMax: Infinity,
    })
  );
}

/** Removes the CNI plugin, and the runtime's pods that belong to the node with this directory. */
export async function destroyCriRuntime(world: World, directory: string): Promise<void> {
  const installation = readJsonFile<Installation>(installationPath(directory));
  // A deletion is deliberate here, because the error below asks for it.
  if (installation === undefined || !existsSync(installationPath(directory))) return;
  const connection = new CriConnection(world.clock, installation.socketPath);
  const nothing = async () => undefined;
  const state = new CriState({ world, connection, owner: ownerOf(directory), onReady: nothing, onGone: nothing });
  const cgroups = detectCgroups();
  try {
    await state.refresh();
    for (const [id, { config }] of state.sandboxes) {
      await connection.call(cri.stopSandbox, { id });
      await connection.call(cri.removeSandbox, { id });
      if (cgroups) removePodCgroup(cgroups, config);
    }
  } catch (error) {
    const advice = `Its containers may still be running, so start the runtime first. If it was uninstalled, delete ${installationPath(directory)}`;
    throw new RuntimeError("Unsupported", `${(error as Error).message}. ${advice}`, error);
  } finally {
    await connection.close();
    await unpinAll(join(directory, "mounts"), () => true);
  }
  removeBuiltInPlugin(installation.cni);
  removeDurablySync(installationPath(directory));
}

const sigterm = 15;
const exitReportMsMax = 3_000;

const installationPath = (directory: string): string => join(directory, "cri.json");

const ownerOf = (directory: string): string => directoryOwnerDigest(directory).toString("hex").slice(0, 12);

const unsupported = (what: string): RuntimeError => new RuntimeError("Unsupported", `the CRI runtime ${what}`);
