/**
 * The embedded container runtime, which needs no daemon or helper binary.
 *
 * The source of truth is on disk and in the shim. This object is a cache that `start` rebuilds. Calls for one sandbox
 * are serialized, so the kubelet can safely repeat any call.
 */
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { rm } from "node:fs/promises";
import { release } from "node:os";
import { isAbsolute, join, relative, resolve } from "node:path";
import pLimit from "p-limit";
import { type Cancel, type DiskReserve, KeyedLock, repeat, type World } from "#lib/base/index.ts";
import { parseSignal } from "#lib/linux/index.ts";
import {
  architecture,
  detectCgroups,
  explainUnmappedIds,
  hostUserNamespace,
  measureDiskUsage,
  removeTree,
  removeTreeSync,
} from "#lib/linux/io.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import type { PodNetwork } from "#node/network/index.ts";
import { AppArmorProfiles } from "../../apparmor.ts";
import { attachRequestOf } from "../../attach-request.ts";
import { kubepodsCgroupAt } from "../../all-pods-cgroup.ts";
import { readNodeStats } from "../../node-stats.ts";
import { logFilesOf, measureLogUsage } from "../../logs/log-files.ts";
import { readRecord } from "../../read-record.ts";
import { requireDefaultRuntimeHandler } from "../../runtime-handler.ts";
import { readCriLog } from "../../logs/read-cri-log.ts";
import { type EmbeddedImages, EmbeddedImageService, type ResolvedImage } from "../../images/service.ts";
import type { Registries } from "../../images/registries.ts";
import {
  type ByteStream,
  type CgroupResources,
  type ContainerConfig,
  type ContainerDiskSpace,
  type ContainerStatus,
  type DnsConfig,
  type ExecOptions,
  type LogOptions,
  type LogRecord,
  type Mount,
  type NodeStats,
  type ProcessSession,
  type Runtime,
  RuntimeError,
  type SandboxConfig,
  type SandboxStatus,
} from "../../types.ts";
import { UsageReader } from "../../usage/usage-reader.ts";
import type { SandboxUsage } from "../../usage/types.ts";
import { containerRecordSchema, containerStateSchema, sandboxRecordSchema } from "../record-schemas.ts";
import { protectBinary } from "./agent-binary.ts";
import { explainCopiedDirectory } from "./copied-directory.ts";
import { systemUptimeMs } from "../shim/fence.ts";
import { StateFiles, writeJson } from "../files.ts";
import {
  checkKernelMountPoints,
  directoriesToRestore,
  layersOf,
  resolveImageMount,
  volumeMountsOf,
} from "./image-mounts.ts";
import { KeptLayerStore } from "./kept-layers.ts";
import { checkDirectory, checkHost, readHostInfo } from "./preflight.ts";
import { ShimSupervisor } from "./shim-supervisor.ts";
import { readSeccompProfile } from "../../seccomp-profile.ts";
import { resolveExecUser, resolveProcess, resolveStopSignal } from "../process-spec.ts";
import { type ContainerEntry, newSandboxRecord, Sandbox, type SandboxHost } from "./sandbox.ts";
import {
  containerCgroup,
  type ContainerRecord,
  containerPath,
  containerRecordPath,
  containerStatePath,
  containersPath,
  createdState,
  imagesPath,
  keptLayersPath,
  type RuntimePaths,
  recordVersion,
  sandboxCgroup,
  sandboxMountsOf,
  sandboxPath,
  sandboxRecordPath,
  sandboxesPath,
} from "../records.ts";
import { nextHostId } from "../user-namespace.ts";

export interface EmbeddedRuntimeOptions {
  readonly world: World;
  /** Holds state, images and root file systems. */
  readonly directory: string;
  /** The command that runs the agent binary, such as `["/usr/bin/agent"]` or `["bun", "cmd/agent/main.ts"]`. */
  readonly agentCommand: readonly string[];
  readonly network: PodNetwork;
  /** Prefix for all cgroups. Empty by default, so that `kubepods` is at the top of each hierarchy. */
  readonly cgroupRoot?: string;
  /** Holds sockets and mounts. Defaults to a directory under /run, named after a hash of `directory`. */
  readonly runDirectory?: string;
  /** Size at which a container's log is rotated. Defaults to 10 MiB. */
  readonly logSizeMax?: number;
  /** Maximum files per log. Defaults to 5. */
  readonly logFilesMax?: number;
  /** Returns the registry mirrors and settings. Called for every pull. */
  readonly registries?: () => Registries | Promise<Registries>;
  /** Returns the free space that images must leave. */
  readonly diskReserves?: () => readonly DiskReserve[];
  /** Receives the image files that are repaired. */
  readonly repairs?: RepairLog;
  /** Set if a node of another version may run on this host, whose AppArmor profile must not be replaced. */
  readonly isBesideNode?: boolean;
}

export interface EmbeddedRuntime extends Runtime {
  readonly images: EmbeddedImages;
  /** Returns why the shim shares the agent's cgroup on a machine with systemd, or undefined if it does not. */
  scopeProblem(): string | undefined;
}

export function createEmbeddedRuntime(options: EmbeddedRuntimeOptions): EmbeddedRuntime {
  return new EmbeddedRuntimeDriver(options);
}

/** Socket paths have a length limit, so sockets are not placed in the data directory. */
export function defaultRunDirectory(directory: string): string {
  return `/run/kubun/${createHash("sha256").update(resolve(directory)).digest("hex").slice(0, 12)}`;
}

const runtimeVersion = "1";

/**
 * Maximum concurrent sandbox creations. Each creation blocks this thread for a few milliseconds, and other components
 * share the thread. CNI plugins are not counted, so that one that hangs delays no other pod.
 */
const sandboxStartsMax = 8;
const repairIntervalMs = 10_000;

class EmbeddedRuntimeDriver implements EmbeddedRuntime {
  readonly name = "embedded";
  readonly images: EmbeddedImageService;
  readonly keptLayers: KeptLayerStore;
  readonly #world: World;
  readonly #network: PodNetwork;
  readonly #paths: RuntimePaths;
  readonly #options: EmbeddedRuntimeOptions;
  readonly #agentCommand: readonly string[];
  readonly #sandboxes = new Map<string, Sandbox>();
  readonly #listeners = new Set<(sandboxId: string) => void>();
  readonly #appArmor: AppArmorProfiles;
  readonly #locks = new KeyedLock();
  readonly #starts = pLimit(sandboxStartsMax);
  #host: SandboxHost | undefined;
  #lastHostId: number | undefined;
  #usage: UsageReader | undefined;
  #cancelRepair: Cancel | undefined;
  #cancelShimCheck: Cancel | undefined;

  constructor(options: EmbeddedRuntimeOptions) {
    this.#world = options.world;
    this.#network = options.network;
    this.#options = options;
    this.#appArmor = new AppArmorProfiles({ keepsLoadedProfile: options.isBesideNode });
    const directory = resolve(options.directory);
    this.#paths = { directory, runDirectory: options.runDirectory ?? defaultRunDirectory(directory) };
    this.#agentCommand = options.agentCommand.map((part, index) =>
      (index === 0 || part.endsWith(".ts")) && !isAbsolute(part) ? resolve(part) : part,
    );
    this.keptLayers = new KeptLayerStore(keptLayersPath(this.#paths), (id) =>
      this.#usersOf(id).some(({ sandbox, entry }) => sandbox.live && entry.state.state !== "exited"),
    );
    this.images = new EmbeddedImageService({
      world: options.world,
      directory: imagesPath(this.#paths),
      agentCommand: this.#agentCommand,
      layersInUse: () => this.#layersInUse(),
      registries: options.registries,
      diskReserves: options.diskReserves,
      repairs: options.repairs,
    });
  }

  async start(): Promise<void> {
    if (this.#host) return;
    const cgroups = detectCgroups();
    checkHost(readHostInfo(cgroups !== undefined));
    for (const path of [sandboxesPath(this.#paths), containersPath(this.#paths), this.#paths.runDirectory]) {
      mkdirSync(path, { recursive: true, mode: 0o700 });
    }
    checkDirectory(containersPath(this.#paths));
    const copied = explainCopiedDirectory(this.#paths.directory);
    if (copied !== undefined) throw new RuntimeError("Unsupported", copied);
    const shim = new ShimSupervisor(this.#paths, protectBinary(this.#agentCommand, this.#paths.runDirectory));
    await shim.retireForeign();
    const warn = (message: string) => this.#world.log.warn(message);
    const host: SandboxHost = {
      ...this.#paths,
      cgroupRoot: this.#options.cgroupRoot ?? "",
      cgroups: cgroups!,
      shim,
      logSizeMax: this.#options.logSizeMax ?? 10 * 1024 * 1024,
      logFilesMax: this.#options.logFilesMax ?? 5,
      now: () => this.#world.clock.now(),
      stateFiles: new StateFiles(warn),
      warn,
      changed: (sandboxId) => this.#changed(sandboxId),
    };
    await this.#adopt(host);
    this.keptLayers.finishRemovals().catch((error: unknown) => warn(`failed to remove a layer: ${String(error)}`));
    this.images.start();
    await this.#network.start();
    const running = [...this.#sandboxes.values()].filter((sandbox) => !sandbox.record.stopped);
    await this.#network.retain(new Set(running.map((sandbox) => sandbox.id)));
    this.#host = host;
    this.#cancelShimCheck = repeat(this.#world.clock, repairIntervalMs, () => {
      if (shim.check()) warn("killed the shim because it did not answer; containers keep running");
    });
    await this.#repairNetwork();
  }

  async close(): Promise<void> {
    for (const sandbox of this.#sandboxes.values()) sandbox.disconnect();
    this.#sandboxes.clear();
    this.#listeners.clear();
    this.#usage?.close();
    this.#usage = undefined;
    this.#host = undefined;
    this.#cancelRepair?.();
    this.#cancelRepair = undefined;
    this.#cancelShimCheck?.();
  }

  scopeProblem(): string | undefined {
    return this.#host?.shim?.scopeProblem();
  }

  async version() {
    const mounts = { imageMounts: true, recursiveReadOnlyMounts: true };
    const users = { userNamespaces: hostUserNamespace() === undefined, supplementalGroupsPolicy: true };
    const features = { podCgroups: true, imageOverrides: true, appArmor: this.#appArmor.isAvailable };
    return { runtimeName: "kubun", runtimeVersion, ...features, ...mounts, ...users };
  }

  async runSandbox(config: SandboxConfig): Promise<string> {
    requireDefaultRuntimeHandler(config, this.name);
    if (!config.hostUsers && hostUserNamespace()) {
      throw new RuntimeError(
        "Unsupported",
        "hostUsers: false does not work on a node in an unprivileged container; use a VM",
      );
    }
    const host = this.#started();
    const key = `${config.podUid}/${config.attempt}`;
    return this.#locks.run(key, async () => {
      const existing = this.#findSandbox(config);
      if (existing) return existing.id;
      return this.#makeSandbox(host, config);
    });
  }

  async #makeSandbox(host: SandboxHost, config: SandboxConfig): Promise<string> {
    const hostId = config.hostUsers ? {} : { hostId: this.#nextHostId() };
    const createdAtMs = this.#world.clock.now();
    const sandbox = new Sandbox(host, newSandboxRecord({ id: this.#newId(), createdAtMs, config, ...hostId }));
    try {
      const pid = await this.#starts(() => sandbox.create());
      const { ips } = config.hostNetwork || config.networkOf ? { ips: [] } : await this.#attach(sandbox, pid);
      this.#sandboxes.set(sandbox.id, sandbox);
      if (!(await sandbox.connect())) throw new RuntimeError("CreateFailed", "the sandbox has ended");
      sandbox.complete({ ips, pausePid: pid });
      return sandbox.id;
    } catch (error) {
      this.#sandboxes.delete(sandbox.id);
      await this.#discard(sandbox);
      if (error instanceof RuntimeError) throw error;
      throw new RuntimeError("CreateFailed", `failed to create sandbox: ${(error as Error).message}`, error);
    }
  }

  #nextHostId(): number {
    const taken = [...this.#sandboxes.values()].flatMap(({ record }) => record.hostId ?? []);
    this.#lastHostId = nextHostId(new Set(taken), this.#lastHostId);
    if (this.#lastHostId === undefined) throw new RuntimeError("CreateFailed", "no user IDs are left for sandboxes");
    return this.#lastHostId;
  }

  async stopSandbox(sandboxId: string): Promise<void> {
    await this.#locks.run(sandboxId, () => this.#stopSandbox(sandboxId));
  }

  async updateSandboxResources(sandboxId: string, resources: CgroupResources): Promise<void> {
    this.#sandbox(sandboxId).updateResources(resources);
  }

  async updateSandboxDns(sandboxId: string, dns: DnsConfig): Promise<void> {
    this.#sandboxes.get(sandboxId)?.updateDns(dns);
  }

  fenceClockMs(): number {
    return systemUptimeMs();
  }

  async extendFence(sandboxId: string, untilMs: number): Promise<void> {
    await this.#sandbox(sandboxId).client.call({ type: "fence", untilMs });
  }

  async liftFence(sandboxId: string): Promise<void> {
    await this.#sandbox(sandboxId).client.call({ type: "liftFence" });
  }

  async removeSandbox(sandboxId: string): Promise<void> {
    await this.#locks.run(sandboxId, async () => {
      const sandbox = this.#sandboxes.get(sandboxId);
      if (!sandbox) return;
      await this.#stopSandbox(sandboxId);
      this.#sandboxes.delete(sandboxId);
      await sandbox.dispose();
      this.images.collect();
      this.#changed(sandboxId);
    });
  }

  async listSandboxes(): Promise<readonly SandboxStatus[]> {
    return [...this.#sandboxes.values()].map((sandbox) => sandbox.status());
  }

  async createContainer(sandboxId: string, config: ContainerConfig): Promise<string> {
    return this.#locks.run(sandboxId, async () => {
      const profile = await readSeccompProfile(config.security);
      const appArmorProfile = await this.#appArmor.profileFor(config.security);
      const { podNamespace } = this.#sandbox(sandboxId).record.config;
      for (const mount of config.mounts) {
        if (mount.isFilledFromImage) await this.images.fill(this.#image(config.image), mount, podNamespace);
      }
      const host = this.#started();
      const sandbox = this.#sandbox(sandboxId);
      const existing = [...sandbox.containers.values()].find(
        ({ record }) => record.config.name === config.name && record.config.attempt === config.attempt,
      );
      if (existing) return existing.record.id;
      if (!sandbox.live) throw new RuntimeError("NotRunning", `sandbox ${sandboxId} is not ready`);
      const image = this.#image(config.image);
      const { podUid } = sandbox.record.config;
      const keptLayer = config.keptFiles && this.keptLayers.claim(podUid, config.name, image.id, config.keptFiles);
      const upper = keptLayer && this.keptLayers.pathOf(keptLayer);
      checkKernelMountPoints(host, image, upper);
      const id = this.#newId();
      const own = containerPath(host, id);
      const mounted = [...config.mounts, ...(config.imageMounts ?? [])].map((mount) => mount.containerPath);
      const volumes = volumeMountsOf(host, image, { mounted, directory: join(own, "volumes") });
      const record: ContainerRecord = {
        version: recordVersion(),
        id,
        sandboxId,
        createdAtMs: this.#world.clock.now(),
        config: { ...config, mounts: [...config.mounts, ...volumes] },
        imageId: image.repoDigests[0] ?? image.id,
        layers: layersOf(image),
        keptLayer,
        imageMounts: config.imageMounts?.map((each) =>
          resolveImageMount(host, each, layersOf(this.#image(each.image))),
        ),
        rootChanges: { directories: directoriesToRestore(host, image, upper) },
        process: resolveProcess({
          config,
          image: image.process,
          hostname: sandbox.hostname,
          passwd: this.images.readFile(image, "etc/passwd"),
          group: this.images.readFile(image, "etc/group"),
          appArmorProfile,
          ...(profile === undefined
            ? {}
            : { seccompProfile: { text: profile, architecture: architecture(), kernel: release() } }),
        }),
        stopSignal: resolveStopSignal(config, image.process),
      };
      const { uid, gid, groups } = record.process.user;
      const unmapped = explainUnmappedIds(hostUserNamespace(), { uid: [uid], gid: [gid, ...groups] });
      if (unmapped !== undefined) throw new RuntimeError("CreateFailed", unmapped);
      for (const name of ["", "work", "root"]) mkdirSync(join(own, name), { mode: name === "" ? 0o700 : 0o755 });
      if (upper) symlinkSync(relative(own, upper), join(own, "upper"));
      else mkdirSync(join(own, "upper"), { mode: 0o755 });
      if (volumes.length > 0) await this.#fillVolumes(image, volumes, { directory: own, podNamespace });
      writeJson(containerRecordPath(host, record.id), record);
      sandbox.containers.set(record.id, { record, state: createdState });
      this.#changed(sandboxId);
      return record.id;
    });
  }

  /** Populates the image's volumes. On failure, it removes `directory`, the directory of the new container. */
  async #fillVolumes(
    image: ResolvedImage,
    volumes: readonly Mount[],
    { directory, podNamespace }: { readonly directory: string; readonly podNamespace: string },
  ): Promise<void> {
    try {
      for (const { hostPath } of volumes) mkdirSync(hostPath, { recursive: true, mode: 0o755 });
      for (const volume of volumes) await this.images.fill(image, volume, podNamespace);
      // No container references the image yet, so the image may have been removed in the meantime.
      this.#image(image.id);
    } catch (error) {
      await removeTree(directory);
      throw error;
    }
  }

  async startContainer(containerId: string): Promise<void> {
    const { sandbox, entry } = this.#container(containerId);
    if (entry.state.state !== "created") return;
    // Wait until `listContainers` reports the new state, even after a failed start.
    const reported = () => sandbox.until(() => entry.state.state !== "created" || !sandbox.live);
    try {
      await sandbox.client.call({ type: "start", containerId });
    } catch (error) {
      if (error instanceof RuntimeError) await reported();
      throw error;
    }
    await reported();
  }

  async updateContainerResources(containerId: string, resources: CgroupResources): Promise<void> {
    this.#running(containerId).sandbox.updateContainerResources(containerId, resources);
  }

  async stopContainer(containerId: string, graceSeconds: number): Promise<void> {
    const found = this.#findContainer(containerId);
    if (!found) return;
    const { sandbox, entry } = found;
    const ended = () => entry.state.state !== "running" || !sandbox.live;
    const killAtMs = performance.now() + graceSeconds * 1000;
    while (!ended()) {
      const { reconnects } = sandbox;
      const graceMs = Math.max(0, Math.ceil(killAtMs - performance.now()));
      try {
        await sandbox.client.call({ type: "stop", containerId, graceMs });
      } catch (error) {
        // The sandbox is shutting down, which stops the container too.
        if (!(error instanceof RuntimeError) || error.type !== "NotRunning") throw error;
      }
      await sandbox.until(() => ended() || sandbox.reconnects !== reconnects);
    }
  }

  async removeContainer(containerId: string): Promise<void> {
    const sandboxId = this.#findContainer(containerId)?.sandbox.id;
    if (sandboxId === undefined) return;
    await this.stopContainer(containerId, 0);
    await this.#locks.run(sandboxId, async () => {
      const found = this.#findContainer(containerId);
      if (!found) return;
      const { sandbox } = found;
      sandbox.containers.delete(containerId);
      if (sandbox.live) await sandbox.client.call({ type: "forget", containerId }).catch(ignoreRuntimeError);
      await sandbox.disposeContainer(containerId);
      for (const path of logFiles(sandbox, found.entry)) await rm(path, { force: true });
      this.images.collect();
      this.#changed(sandboxId);
    });
  }

  async listContainers(): Promise<readonly ContainerStatus[]> {
    return [...this.#sandboxes.values()].flatMap((sandbox) => [...sandbox.containers.values()].map(containerStatus));
  }

  get allPodsCgroup() {
    return kubepodsCgroupAt(this.#host?.cgroups, join(this.#options.cgroupRoot ?? "", "kubepods"));
  }

  async nodeStats(directory: string): Promise<NodeStats> {
    return readNodeStats({ nodeFs: directory, imageFs: this.#paths.directory });
  }

  async containerDiskUsage(containerId: string, options: { readonly pauseMs: number }): Promise<ContainerDiskSpace> {
    const { sandbox, entry } = this.#container(containerId);
    const measure = (name: string) => measureDiskUsage(join(containerPath(this.#paths, containerId), name), options);
    const { keptLayer, config } = entry.record;
    // The instances of a container share a kept layer, which counts for the newest.
    const isSuperseded =
      keptLayer && this.#usersOf(keptLayer).some((each) => each.entry.record.config.attempt > config.attempt);
    const upper = isSuperseded
      ? { bytes: 0, inodes: 0 }
      : await (keptLayer ? measureDiskUsage(this.keptLayers.pathOf(keptLayer), options) : measure("upper"));
    const volumes = await measure("volumes");
    const layer = { bytes: upper.bytes + volumes.bytes, inodes: upper.inodes + volumes.inodes };
    const addedMounts = sandboxMountsOf(this.#paths, sandbox.id).map(({ hostPath }) => hostPath);
    return { layer, addedMounts, logs: await measureLogUsage(logFiles(sandbox, entry), options) };
  }

  async exec(containerId: string, options: ExecOptions): Promise<ProcessSession> {
    const { sandbox, entry } = this.#running(containerId);
    if (options.user === undefined) return sandbox.client.exec(containerId, options);
    // The image may have been removed, but the container keeps its layers.
    const image = { layers: entry.record.layers.map(Number).toReversed() };
    const files = {
      passwd: this.images.readFile(image, "etc/passwd"),
      group: this.images.readFile(image, "etc/group"),
    };
    return sandbox.client.exec(containerId, options, resolveExecUser(options.user, entry.record.config, files));
  }

  async signalContainer(containerId: string, name: string): Promise<void> {
    const signal = parseSignal(name);
    if (signal === undefined) throw new RuntimeError("Unsupported", `unknown signal ${name}`);
    await this.#running(containerId).sandbox.client.call({ type: "signal", containerId, signal });
  }

  async attach(
    containerId: string,
    options: { readonly stdin: boolean; readonly tty: boolean },
  ): Promise<ProcessSession> {
    const { sandbox } = this.#running(containerId);
    return sandbox.client.attach(containerId, { stdin: options.stdin });
  }

  async dial(sandboxId: string, port: number): Promise<ByteStream> {
    return this.#sandbox(sandboxId).client.dial(port);
  }

  async *readLog(containerId: string, options: LogOptions): AsyncIterable<LogRecord> {
    const { sandbox, entry } = this.#container(containerId);
    const path = logPath(sandbox, entry);
    yield* readCriLog({
      ...options,
      path,
      isEnded: () => entry.state.state === "exited" || !sandbox.containers.has(containerId),
      onChange: (listener) =>
        this.onChange((sandboxId) => {
          if (sandboxId === sandbox.id) listener();
        }),
    });
  }

  async usage(): Promise<readonly SandboxUsage[]> {
    const { cgroupRoot, cgroups } = this.#started();
    this.#usage ??= new UsageReader(cgroups, () => this.#world.clock.now());
    return this.#usage.read(
      [...this.#sandboxes.values()]
        .filter(({ live }) => live)
        .map(({ id, record: { config }, containers }) => ({
          sandboxId: id,
          cgroup: sandboxCgroup(cgroupRoot, config),
          device: config.hostNetwork || config.networkOf ? undefined : this.#network.deviceOf(id),
          containers: new Map(
            [...containers.values()]
              .filter(({ state }) => state.state === "running")
              .map(({ record }) => [record.id, containerCgroup(cgroupRoot, config, record.id)]),
          ),
        })),
    );
  }

  onChange(listener: (sandboxId: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  // Adoption.

  async #adopt(host: SandboxHost): Promise<void> {
    const containers = new Map<string, ContainerEntry[]>();
    for (const id of readdirSync(containersPath(host))) {
      const record = readRecord(containerRecordSchema, containerRecordPath(host, id), "containerRecord");
      if (!record) {
        removeTreeSync(containerPath(host, id));
        continue;
      }
      const state = readRecord(containerStateSchema, containerStatePath(host, id)) ?? createdState;
      containers.set(record.sandboxId, [...(containers.get(record.sandboxId) ?? []), { record, state }]);
    }
    await Promise.all(readdirSync(sandboxesPath(host)).map((id) => this.#adoptSandbox(host, id, containers)));
    for (const id of containers.keys()) {
      if (this.#sandboxes.has(id)) continue;
      for (const { record } of containers.get(id) ?? []) removeTreeSync(containerPath(host, record.id));
    }
  }

  async #adoptSandbox(host: SandboxHost, id: string, containers: ReadonlyMap<string, ContainerEntry[]>): Promise<void> {
    const record = readRecord(sandboxRecordSchema, sandboxRecordPath(host, id), "containerRecord");
    if (!record) return removeTreeSync(sandboxPath(host, id));
    const sandbox = new Sandbox(host, record);
    for (const entry of containers.get(id) ?? []) sandbox.containers.set(entry.record.id, entry);
    if (!record.ready) {
      this.#world.log.info("cleaning up an incomplete sandbox", { sandboxId: id });
      await sandbox.end();
      return sandbox.dispose();
    }
    this.#sandboxes.set(id, sandbox);
    if (record.stopped || !(await sandbox.connect())) sandbox.markDead();
  }

  // Helpers.

  async #attach(sandbox: Sandbox, pid: number): Promise<{ readonly ips: readonly string[] }> {
    return this.#network.attach(attachRequestOf(sandbox.id, `/proc/${pid}/ns/net`, sandbox.record.config));
  }

  /**
   * Repairs the pod network now and periodically, because firewalls and administrators remove devices, routes and
   * rules.
   */
  async #repairNetwork(): Promise<void> {
    await this.#network.repair((sandboxId) => this.#locks.run(sandboxId, () => this.#rewire(sandboxId)));
    if (this.#host) this.#cancelRepair = this.#world.clock.after(repairIntervalMs, () => void this.#repairNetwork());
  }

  async #rewire(sandboxId: string): Promise<void> {
    const sandbox = this.#sandboxes.get(sandboxId);
    const pid = sandbox?.record.pausePid;
    if (!sandbox?.live || sandbox.record.stopped || pid === undefined) return;
    if (sandbox.containers.values().some(({ record, state }) => record.config.endsNetwork && state.state === "exited"))
      return;
    this.#world.log.warn("repairing a missing or outdated pod network device", { sandboxId });
    await this.#attach(sandbox, pid);
  }

  async #stopSandbox(sandboxId: string): Promise<void> {
    const sandbox = this.#sandboxes.get(sandboxId);
    if (!sandbox || (sandbox.record.stopped && !sandbox.live)) return;
    await sandbox.end();
    await this.#network.detach(sandboxId);
    sandbox.markStopped();
  }

  async #discard(sandbox: Sandbox): Promise<void> {
    await sandbox.end();
    await this.#network.detach(sandbox.id);
    await sandbox.dispose();
  }

  #findSandbox(config: SandboxConfig): Sandbox | undefined {
    return [...this.#sandboxes.values()].find(
      ({ record }) => record.config.podUid === config.podUid && record.config.attempt === config.attempt,
    );
  }

  #sandbox(sandboxId: string): Sandbox {
    const sandbox = this.#sandboxes.get(sandboxId);
    if (!sandbox) throw new RuntimeError("NotFound", `sandbox ${sandboxId} not found`);
    return sandbox;
  }

  #image(reference: string) {
    const image = this.images.find(reference);
    if (!image) throw new RuntimeError("ImageNotFound", `image "${reference}" not found`);
    return image;
  }

  #findContainer(containerId: string) {
    for (const sandbox of this.#sandboxes.values()) {
      const entry = sandbox.containers.get(containerId);
      if (entry) return { sandbox, entry };
    }
    return undefined;
  }

  #container(containerId: string) {
    const found = this.#findContainer(containerId);
    if (!found) throw new RuntimeError("NotFound", `container ${containerId} not found`);
    return found;
  }

  #running(containerId: string) {
    const found = this.#container(containerId);
    if (found.entry.state.state !== "running") {
      throw new RuntimeError("NotRunning", `container ${containerId} is not running`);
    }
    return found;
  }

  #started(): SandboxHost {
    if (!this.#host) throw new RuntimeError("Unsupported", "the runtime is not started");
    return this.#host;
  }

  #changed(sandboxId: string): void {
    for (const listener of this.#listeners) listener(sandboxId);
  }

  #usersOf(keptLayer: string): readonly { readonly sandbox: Sandbox; readonly entry: ContainerEntry }[] {
    return [...this.#sandboxes.values()].flatMap((sandbox) =>
      [...sandbox.containers.values()].flatMap((entry) =>
        entry.record.keptLayer === keptLayer ? { sandbox, entry } : [],
      ),
    );
  }

  #layersInUse(): ReadonlySet<number> {
    const entries = [...this.#sandboxes.values()].flatMap((sandbox) => [...sandbox.containers.values()]);
    const users = entries.flatMap(({ record }) => [record, ...(record.imageMounts ?? [])]);
    return new Set(users.flatMap(({ layers }) => layers.map(Number)));
  }

  #newId(): string {
    return Buffer.from(this.#world.random.bytes(32)).toString("hex");
  }
}

const logPath = (sandbox: Sandbox, { record }: ContainerEntry): string =>
  join(sandbox.record.config.logDirectory, record.config.logPath);

/** Returns the container's log file and its rotated files. */
function logFiles(sandbox: Sandbox, entry: ContainerEntry): readonly string[] {
  return entry.record.config.logPath ? logFilesOf(logPath(sandbox, entry)) : [];
}

function containerStatus({ record, state }: ContainerEntry): ContainerStatus {
  const { config } = record;
  return {
    id: record.id,
    sandboxId: record.sandboxId,
    name: config.name,
    attempt: config.attempt,
    state: state.state,
    createdAtMs: record.createdAtMs,
    startedAtMs: state.startedAtMs,
    finishedAtMs: state.finishedAtMs,
    exitCode: state.exitCode,
    signal: state.signal,
    reason: state.reason,
    message: state.message,
    image: config.image,
    imageId: record.imageId,
    user: record.process.user,
    labels: config.labels,
    annotations: config.annotations,
  };
}

function ignoreRuntimeError(error: unknown): void {
  if (!(error instanceof RuntimeError)) throw error;
}
