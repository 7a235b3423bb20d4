/**
 * Runs pods on a Docker daemon. A sandbox is a pause container whose namespaces the pod's containers join. kubun's pod
 * network attaches the sandbox, so the daemon can run without a bridge or iptables.
 */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path/posix";
import type Docker from "dockerode";
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import { directoryOwnerDigest } from "#lib/base/io.ts";
import { type CgroupLayout, detectCgroups, removeTree } from "#lib/linux/io.ts";
import type { PodNetwork } from "#node/network/index.ts";
import { attachRequestOf, type NetworkConfig } from "../attach-request.ts";
import { createCgroup, removeCgroup, updatePodCgroup } from "../embedded/cgroup.ts";
import { requireDefaultRuntimeHandler } from "../runtime-handler.ts";
import { kubepodsCgroupAt } from "../all-pods-cgroup.ts";
import { readNodeStats } from "../node-stats.ts";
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
  type SandboxConfig,
  type SandboxStatus,
} from "../types.ts";
import { pinMounts, unpinAll, unpinMounts } from "../pinned-mounts.ts";
import { readSeccompProfile } from "../seccomp-profile.ts";
import { DockerContainers } from "./containers.ts";
import {
  containerName,
  containerOptions,
  type DaemonProperties,
  dockerLabelKeys,
  resourceOptions,
  sandboxName,
  sandboxOptions,
} from "./create-options.ts";
import { connectDocker, ensurePauseImage, ignoreStatusCodes, dockerErrorMessage, statusCodeOf } from "./daemon.ts";
import { dialInNamespace } from "../streams/dial.ts";
import { createDockerImages } from "./images.ts";
import { ProcessUsage } from "../usage/process-usage.ts";
import type { SandboxUsage } from "../usage/types.ts";
import { attachToContainer, execInContainer, readDockerLog } from "./processes.ts";
import { containerStatusOf, type DockerRecord, isRunning, isSandbox, sandboxStatusOf } from "./records.ts";

const repairMs = 10_000;

export interface DockerRuntimeOptions {
  readonly world: World;
  /**
   * Holds sandbox files. The directory also distinguishes this runtime's containers from other containers on the
   * same daemon.
   */
  readonly directory: string;
  readonly network: PodNetwork;
  /** Defaults to DOCKER_HOST, then /var/run/docker.sock. */
  readonly socketPath?: string;
}

export function createDockerRuntime(options: DockerRuntimeOptions): Runtime {
  return new DockerRuntime(options);
}

interface DaemonInfo {
  readonly CgroupDriver?: string;
  readonly DockerRootDir?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

class DockerRuntime implements Runtime {
  readonly name = "docker";
  readonly images: ImageService;
  readonly #options: DockerRuntimeOptions;
  readonly #owner: string;
  readonly #containers: DockerContainers;
  /** Keyed by sandbox ID. */
  readonly #ips = new Map<string, readonly string[]>();
  #cancelRepair: Cancel | undefined;
  readonly #usage: ProcessUsage;
  #client: Promise<Docker> | undefined;
  #daemon: DaemonProperties = { hasCgroupPaths: false };
  /** Where the daemon stores images, if it runs on this host. */
  #imageDirectory: string | undefined;
  /** Undefined if pods have no cgroups of their own. */
  #cgroups: CgroupLayout | undefined;
  #hasAppArmor = false;
  #started: Promise<void> | undefined;

  constructor(options: DockerRuntimeOptions) {
    this.#options = options;
    this.#owner = ownerOf(options.directory);
    const docker = () => this.#docker();
    this.#containers = new DockerContainers(options.world, docker, this.#owner);
    this.images = createDockerImages(docker);
    this.#usage = new ProcessUsage(options.world.clock, options.network);
  }

  start(): Promise<void> {
    return (this.#started ??= this.#start());
  }

  async close(): Promise<void> {
    this.#cancelRepair?.();
    this.#containers.close();
    this.#usage.close();
  }

  async version() {
    const { Version } = await (await this.#docker()).version();
    const mounts = { imageMounts: false, recursiveReadOnlyMounts: false };
    const users = { userNamespaces: false, supplementalGroupsPolicy: false };
    const podCgroups = this.#cgroups !== undefined;
    return {
      runtimeName: "docker",
      runtimeVersion: Version,
      podCgroups,
      appArmor: this.#hasAppArmor,
      ...mounts,
      ...users,
    };
  }

  problem(): string | undefined {
    return this.#containers.problem;
  }

  onChange(listener: (sandboxId: string) => void): () => void {
    return this.#containers.onChange(listener);
  }

  async listSandboxes(): Promise<readonly SandboxStatus[]> {
    const sandboxes = this.#containers.all().filter(isSandbox);
    return sandboxes.map((record) => sandboxStatusOf(record, this.#ips.get(record.id) ?? []));
  }

  async listContainers(): Promise<readonly ContainerStatus[]> {
    const containers = this.#containers.all().filter((record) => !isSandbox(record));
    return containers.map(containerStatusOf);
  }

  async runSandbox(config: SandboxConfig): Promise<string> {
    requireDefaultRuntimeHandler(config, this.name);
    if (config.networkOf)
      throw new RuntimeError("Unsupported", "only the embedded runtime shares a network between pods");
    if (config.isFenced) throw cannotFence();
    if (!config.hostUsers) {
      throw new RuntimeError("Unsupported", "the docker runtime does not support per-pod user namespaces");
    }
    const id = await this.#create(sandboxName(this.#owner, config), sandboxOptions(this.#owner, config, this.#daemon));
    await ignoreStatusCodes([304], (await this.#container(id)).start());
    const record = await this.#containers.inspect(id);
    if (!record || !isRunning(record)) {
      throw new RuntimeError("CreateFailed", `the sandbox exited immediately: ${record?.error ?? "gone"}`);
    }
    const directory = this.#directoryOf(id);
    await mkdir(directory, { recursive: true });
    await writeFile(join(directory, "resolv.conf"), resolvConf(config));
    await writeFile(join(directory, "sandbox.json"), JSON.stringify(config));
    if (config.resources) await this.updateSandboxResources(id, config.resources);
    try {
      if (!config.hostNetwork) await this.#attachNetwork(record, config);
    } catch (error) {
      await this.removeContainer(id);
      throw new RuntimeError("CreateFailed", `pod network: ${dockerErrorMessage(error)}`, error);
    }
    this.#containers.notify(record);
    return id;
  }

  async stopSandbox(id: string): Promise<void> {
    const record = this.#containers.get(id);
    if (!record) return;
    const running = this.#containers.ofSandbox(id).filter(isRunning);
    await Promise.all(running.map((each) => this.#kill(each.id)));
    if (!isHostNetwork(record)) await this.#options.network.detach(id);
    this.#ips.delete(id);
    if (isRunning(record)) await this.#kill(id);
  }

  async removeSandbox(id: string): Promise<void> {
    if (!this.#containers.get(id)) return;
    await this.stopSandbox(id);
    await Promise.all(this.#containers.ofSandbox(id).map((each) => this.removeContainer(each.id)));
    await this.removeContainer(id);
    await unpinAll(join(this.#options.directory, "mounts"), (name) => name.startsWith(id));
    const config = await this.#configOf(id).catch(() => undefined);
    if (config && this.#cgroups) removeCgroup(this.#cgroups, config.cgroupParent);
    await removeTree(this.#directoryOf(id));
  }

  async updateSandboxResources(id: string, resources: CgroupResources): Promise<void> {
    this.#containers.require(id);
    if (!this.#cgroups) return;
    const { cgroupParent } = await this.#configOf(id);
    createCgroup(this.#cgroups, cgroupParent);
    updatePodCgroup(this.#cgroups, cgroupParent, resources);
  }

  fenceClockMs(): number {
    return 0;
  }

  async extendFence(): Promise<void> {
    throw cannotFence();
  }

  async createContainer(sandboxId: string, config: ContainerConfig): Promise<string> {
    if (config.hooks?.length)
      throw new RuntimeError("CreateFailed", "the docker runtime does not support device hooks");
    if (config.imageMounts?.length)
      throw new RuntimeError("Unsupported", "the docker runtime does not support image volumes");
    this.#requireRunning(sandboxId, "sandbox");
    const directory = this.#directoryOf(sandboxId);
    const sandbox = await this.#configOf(sandboxId);
    const context = {
      owner: this.#owner,
      sandboxId,
      sandbox,
      resolvConf: join(directory, "resolv.conf"),
      daemon: this.#daemon,
      seccompProfile: await readSeccompProfile(config.security),
    };
    const mounts = await pinMounts(this.#mountsOf({ ...config, sandboxId }), config.mounts);
    const options = containerOptions({ ...config, mounts }, context);
    const id = await this.#create(containerName(this.#owner, sandboxId, config), options);
    await this.#containers.refresh(id);
    return id;
  }

  async startContainer(id: string): Promise<void> {
    this.#containers.require(id);
    try {
      await ignoreStatusCodes([304], (await this.#container(id)).start());
    } catch (error) {
      const isGone = statusCodeOf(error) === 404 && !this.#containers.get(id);
      throw new RuntimeError(isGone ? "NotFound" : "StartFailed", dockerErrorMessage(error), error);
    } finally {
      await this.#containers.refresh(id);
    }
  }

  async updateContainerResources(id: string, resources: CgroupResources): Promise<void> {
    this.#requireRunning(id, "container");
    try {
      await (await this.#container(id)).update(resourceOptions(resources));
    } catch (error) {
      throw new RuntimeError("UpdateFailed", dockerErrorMessage(error), error);
    }
  }

  async stopContainer(id: string, graceSeconds: number): Promise<void> {
    const record = this.#containers.get(id);
    if (!record || !isRunning(record)) return;
    await ignoreStatusCodes([304, 404], (await this.#container(id)).stop({ t: Math.max(0, Math.ceil(graceSeconds)) }));
    await this.#containers.refresh(id);
  }

  async removeContainer(id: string): Promise<void> {
    const record = this.#containers.get(id);
    // 409 means that the daemon is already removing the container.
    await ignoreStatusCodes([404, 409], (await this.#container(id)).remove({ force: true, v: true }));
    this.#containers.forget(id);
    if (record && !isSandbox(record)) await unpinMounts(this.#mountsOf(containerStatusOf(record)));
  }

  get allPodsCgroup() {
    return kubepodsCgroupAt(this.#cgroups, "kubepods");
  }

  async nodeStats(directory: string): Promise<NodeStats> {
    const images = this.#imageDirectory;
    return readNodeStats({ nodeFs: directory, imageFs: images && existsSync(images) ? images : directory });
  }

  /** Does not include inode counts or logs, which the daemon stores and rotates. */
  async containerDiskUsage(id: string): Promise<ContainerDiskSpace> {
    const [info] = await (await this.#docker()).listContainers({ all: true, size: true, filters: { id: [id] } });
    const { SizeRw: bytes = 0 } = (info ?? {}) as { SizeRw?: number };
    const { Mounts = [], HostnamePath, ResolvConfPath } = info ? await (await this.#container(id)).inspect() : {};
    const volumes = Mounts.filter(({ Name }) => Name).map(({ Source }) => Source);
    const addedMounts = [...volumes, HostnamePath, ResolvConfPath].flatMap((path) => path || []);
    return { layer: { bytes, inodes: 0 }, addedMounts, logs: { bytes: 0, inodes: 0 } };
  }

  async signalContainer(id: string, signal: string): Promise<void> {
    this.#requireRunning(id, "container");
    await (await this.#container(id)).kill({ signal });
  }

  async exec(id: string, options: ExecOptions): Promise<ProcessSession> {
    this.#requireRunning(id, "container");
    return execInContainer(await this.#container(id), options, this.#options.world.clock);
  }

  async attach(
    id: string,
    { stdin, tty }: { readonly stdin: boolean; readonly tty: boolean },
  ): Promise<ProcessSession> {
    const record = this.#requireRunning(id, "container");
    return attachToContainer(await this.#container(id), { stdin, tty: tty || record.tty });
  }

  async dial(sandboxId: string, port: number): Promise<ByteStream> {
    const { pid } = this.#requireRunning(sandboxId, "sandbox");
    return dialInNamespace(`/proc/${pid}/ns/net`, port);
  }

  async *readLog(id: string, options: LogOptions): AsyncGenerator<LogRecord> {
    yield* readDockerLog(await this.#docker(), this.#containers.require(id), options);
  }

  async usage(): Promise<readonly SandboxUsage[]> {
    const records = this.#containers.all().filter(isRunning);
    return this.#usage.read(
      records.filter(isSandbox).map(({ id }) => id),
      records.map(({ id, pid, labels: own }) => ({ id, pid, sandboxId: own[dockerLabelKeys.sandbox] })),
    );
  }

  async #start(): Promise<void> {
    const { directory, network } = this.#options;
    try {
      const info = (await (await this.#docker()).info()) as DaemonInfo;
      this.#hasAppArmor = info.SecurityOptions?.some((each) => each.startsWith("name=apparmor")) ?? false;
      this.#daemon = { hasCgroupPaths: info.CgroupDriver === "cgroupfs" };
      this.#cgroups = this.#daemon.hasCgroupPaths ? detectCgroups() : undefined;
      this.#imageDirectory = info.DockerRootDir;
    } catch (error) {
      const message = `no Docker daemon answers: ${dockerErrorMessage(error)}. Start one, or set DOCKER_HOST.`;
      throw new RuntimeError("Unsupported", message, error);
    }
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await ensurePauseImage(await this.#docker());
    await this.#containers.follow();
    await network.start();
    const sandboxes = this.#containers.all().filter(isSandbox);
    for (const record of sandboxes) {
      // The kubelet replaces a sandbox that has stopped, and reports why the new one cannot be attached.
      if (isRunning(record) && !isHostNetwork(record))
        await this.#attachNetwork(record).catch(() => this.#kill(record.id));
    }
    await network.retain(new Set(sandboxes.map(({ id }) => id)));
    this.#cancelRepair = repeat(this.#options.world.clock, repairMs, () => network.repair((id) => this.#rewire(id)));
  }

  async #rewire(id: string): Promise<void> {
    const record = this.#containers.get(id);
    if (record && isRunning(record) && this.#ips.has(id)) await this.#attachNetwork(record);
  }

  /** A sandbox that has an address keeps it. */
  async #attachNetwork(record: DockerRecord, config: NetworkConfig = sandboxStatusOf(record, [])): Promise<void> {
    const { ips } = await this.#options.network.attach(
      attachRequestOf(record.id, `/proc/${record.pid}/ns/net`, config),
    );
    this.#ips.set(record.id, ips);
  }

  /** Creates the container, or finds the existing one with that name. Returns its ID. */
  async #create(name: string, request: Docker.ContainerCreateOptions): Promise<string> {
    const api = await this.#docker();
    try {
      return (await api.createContainer(request)).id;
    } catch (error) {
      if (statusCodeOf(error) === 409) return (await api.getContainer(name).inspect()).Id;
      if (statusCodeOf(error) === 404) throw new RuntimeError("ImageNotFound", dockerErrorMessage(error), error);
      throw new RuntimeError("CreateFailed", dockerErrorMessage(error), error);
    }
  }

  async #kill(id: string): Promise<void> {
    const container = await this.#container(id);
    await ignoreStatusCodes([404, 409], container.kill({ signal: "KILL" }));
    await ignoreStatusCodes([404], container.wait({ condition: "not-running" }));
    await this.#containers.inspect(id);
  }

  #requireRunning(id: string, what: "container" | "sandbox"): DockerRecord {
    const record = this.#containers.require(id);
    if (isRunning(record)) return record;
    throw new RuntimeError("NotRunning", `${what} ${id} is not ${what === "sandbox" ? "ready" : "running"}`);
  }

  #configOf(sandboxId: string): Promise<SandboxConfig> {
    return Bun.file(join(this.#directoryOf(sandboxId), "sandbox.json")).json();
  }

  #directoryOf(sandboxId: string): string {
    return join(this.#options.directory, "sandboxes", sandboxId);
  }

  #mountsOf({ sandboxId, name, attempt }: Pick<ContainerStatus, "sandboxId" | "name" | "attempt">): string {
    return join(this.#options.directory, "mounts", `${sandboxId}-${name}-${attempt}`);
  }

  #docker(): Promise<Docker> {
    return (this.#client ??= connectDocker(this.#options.socketPath));
  }

  async #container(id: string): Promise<Docker.Container> {
    return (await this.#docker()).getContainer(id);
  }
}

/** Removes every container created by the runtime with this directory. */
export async function destroyDockerRuntime(directory: string, socketPath?: string): Promise<void> {
  await unpinAll(join(directory, "mounts"), () => true);
  const api = await connectDocker(socketPath);
  const filters = { label: [`${dockerLabelKeys.owner}=${ownerOf(directory)}`] };
  for (const { Id } of await api.listContainers({ all: true, filters })) {
    await ignoreStatusCodes([404, 409], api.getContainer(Id).remove({ force: true, v: true }));
  }
  await removeTree(directory);
}

const ownerOf = (directory: string): string => directoryOwnerDigest(directory).toString("hex").slice(0, 12);

/** A fence must work without the agent, and no kubun process runs alongside Docker's containers to enforce a fence. */
const cannotFence = (): RuntimeError => new RuntimeError("Unsupported", "the docker runtime cannot fence pods");

const isHostNetwork = (record: DockerRecord): boolean => record.labels[dockerLabelKeys.hostNetwork] === "true";

function resolvConf({ dns }: SandboxConfig): string {
  const lines = [
    ...(dns.searches.length > 0 ? [`search ${dns.searches.join(" ")}`] : []),
    ...dns.servers.map((server) => `nameserver ${server}`),
    ...(dns.options.length > 0 ? [`options ${dns.options.join(" ")}`] : []),
  ];
  return lines.map((line) => `${line}\n`).join("");
}
