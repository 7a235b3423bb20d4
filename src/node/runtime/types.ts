/**
 * The interface between the kubelet and a container runtime: the part of CRI that kubun uses. Implementations:
 * embedded, CRI, Docker, simulated. One contract suite (`test/conformance/runtime`) runs on all of them.
 *
 * Every mutating call is idempotent, because the kubelet may repeat it after a crash. For unknown ids, calls that stop
 * or remove succeed, and all others reject with RuntimeError `NotFound`.
 */
import type { AddressCheck, ByteStream } from "#lib/base/index.ts";
import type { Bandwidth } from "#node/network/index.ts";
import type { SandboxUsage } from "./usage/types.ts";

export type { ByteStream };

export interface Runtime {
  readonly name: string;
  /**
   * Checks privileges and kernel features, and adopts running containers. Throws a `RuntimeError` that says how to fix
   * a problem.
   */
  start(): Promise<void>;
  /** Stops watching; containers keep running. */
  close(): Promise<void>;
  version(): Promise<RuntimeVersion>;
  /** Returns why a daemon-based runtime cannot run pods right now. `onChange` reports changes with an empty ID. */
  problem?(): string | undefined;

  /** Creates the namespaces and the network. Returns the sandbox ID once `listSandboxes` shows its IP. */
  runSandbox(config: SandboxConfig): Promise<string>;
  /** Kills all of the sandbox's containers and releases its network. */
  stopSandbox(sandboxId: string): Promise<void>;
  /**
   * Changes the pod-level limits. With cgroup v1, no container may have a higher CPU limit than its sandbox. Does
   * nothing without `podCgroups`. Throws `UpdateFailed` if the kernel rejects the change.
   */
  updateSandboxResources(sandboxId: string, resources: CgroupResources): Promise<void>;
  /**
   * Changes the resolv.conf of running containers, if `dns` differs. Without this method, a sandbox keeps its original
   * resolv.conf.
   */
  updateSandboxDns?(sandboxId: string, dns: DnsConfig): Promise<void>;
  /**
   * Returns the time in milliseconds for `extendFence`. The clock cannot be set, and keeps running while the host is
   * suspended.
   */
  fenceClockMs(): number;
  /**
   * Lets the containers of a fenced sandbox run until `untilMs`. At that time the containers are killed, even if the
   * agent has exited, and no container can start until the next call. A deadline never moves earlier.
   */
  extendFence(sandboxId: string, untilMs: number): Promise<void>;
  /**
   * Removes the deadline of a sandbox without `isFenced`, which has one only after `extendFence`. Absent if the runtime
   * has no fences.
   */
  liftFence?(sandboxId: string): Promise<void>;
  /** Stops the sandbox if needed, and removes it with its containers. */
  removeSandbox(sandboxId: string): Promise<void>;
  listSandboxes(): Promise<readonly SandboxStatus[]>;

  /** The image must be present (`images.pull` first). */
  createContainer(sandboxId: string, config: ContainerConfig): Promise<string>;
  /** Throws `StartFailed` if the command does not exist or cannot be executed. */
  startContainer(containerId: string): Promise<void>;
  /** Changes the limits of a running container (KEP-1287). Throws `NotRunning` or `UpdateFailed`. */
  updateContainerResources(containerId: string, resources: CgroupResources): Promise<void>;
  /**
   * Sends the stop signal, then SIGKILL after `graceSeconds`, and waits for the container to exit. The signal comes
   * from the configuration or else the image, and defaults to SIGTERM.
   */
  stopContainer(containerId: string, graceSeconds: number): Promise<void>;
  /** Sends a signal, such as `SIGHUP`, `HUP` or `1`, to the main process. CRI has no such call. */
  signalContainer?(containerId: string, signal: string): Promise<void>;
  removeContainer(containerId: string): Promise<void>;
  listContainers(): Promise<readonly ContainerStatus[]>;

  /** Runs a process inside a running container. */
  exec(containerId: string, options: ExecOptions): Promise<ProcessSession>;
  /** Attaches to the main process, including its stdin if the container was created with stdin. */
  attach(containerId: string, options: { readonly stdin: boolean; readonly tty: boolean }): Promise<ProcessSession>;
  /**
   * Returns a byte stream to a TCP port inside the sandbox's network namespace. Tries the sandbox's 127.0.0.1, and then
   * ::1.
   */
  dial(sandboxId: string, port: number): Promise<ByteStream>;
  /**
   * Returns the log records of one container, oldest first. Ends at the end of the log, or with `follow` when the
   * container has exited.
   */
  readLog(containerId: string, options: LogOptions): AsyncIterable<LogRecord>;

  /** Returns the resource usage of running containers and their sandboxes. Reads kernel files on every call. */
  usage(): Promise<readonly SandboxUsage[]>;
  /** Returns the host's available resources. `directory` must be on the `nodefs` file system. The call is cheap. */
  nodeStats(directory: string): Promise<NodeStats>;
  /**
   * Measures disk usage, in time proportional to the number of files. Sleeps for `pauseMs` after every few milliseconds
   * of work.
   */
  containerDiskUsage(
    containerId: string,
    options: { readonly pauseMs: number; readonly entriesMax?: number },
  ): Promise<ContainerDiskSpace>;

  /** Absent if containers are simulated. */
  readonly allPodsCgroup?: KubepodsCgroup;
  readonly images: ImageService;
  /** Absent if the runtime ignores `ContainerConfig.keptFiles`. */
  readonly keptLayers?: KeptLayers;
  /**
   * Calls `listener` when a sandbox may have changed, so that the kubelet can relist. Returns a function that
   * unsubscribes.
   */
  onChange(listener: (sandboxId: string) => void): () => void;
}

/** The writable layers of containers with `keptFiles`. They stay until they are removed here. */
export interface KeptLayers {
  list(): readonly KeptLayer[];
  measureBytes(id: string): Promise<number>;
  /** Does nothing while the layer is in use. */
  remove(id: string): Promise<void>;
}

export interface KeptLayer {
  readonly id: string;
  /** The last pod that had the layer. */
  readonly podUid: string;
  readonly imageId: string;
  /** Whether a container runs on the layer, or is about to. */
  readonly isInUse: boolean;
}

/** A container takes over the writable layer of an earlier one with the same name, image and scope. */
export interface KeptFiles {
  readonly scope: string;
  /** The UIDs of the other pods in which to look for that container, in order. */
  readonly predecessors: readonly string[];
}

/**
 * A resource that a node can run out of, named as upstream. `imagefs` holds images and the writable layers of
 * containers.
 */
export type EvictionSignal =
  | "memory.available"
  | "allocatableMemory.available"
  | "nodefs.available"
  | "nodefs.inodesFree"
  | "imagefs.available"
  | "imagefs.inodesFree"
  | "pid.available";

/** The `kubepods` cgroup. */
export interface KubepodsCgroup {
  /** Does nothing while the cgroup does not exist. Rejects if the runtime puts pods elsewhere. */
  setLimits(limits: KubepodsLimits): Promise<void>;
  /** Excludes the page cache, like `memory.available`. */
  usedMemoryBytes(): number;
}

/** An undefined limit is lifted, and an undefined CPU weight is left unchanged. */
export interface KubepodsLimits {
  readonly cpuShares?: number | undefined;
  readonly memoryBytes?: number | undefined;
  readonly pids?: number | undefined;
}

export interface SignalObservation {
  readonly available: number;
  readonly capacity: number;
}

export interface NodeStats {
  /** A file system without a fixed number of inodes has no entry for them. */
  readonly supplies: Readonly<Partial<Record<EvictionSignal, SignalObservation>>>;
  /** Whether `imagefs` and `nodefs` are different file systems. */
  readonly hasDedicatedImageFs: boolean;
  /** The number of OOM kills since boot. */
  readonly oomKills?: number;
}

export interface DiskSpace {
  readonly bytes: number;
  readonly inodes: number;
}

export interface ContainerDiskSpace {
  /** The writable layer, which is on `imagefs`. */
  readonly layer: DiskSpace;
  readonly logs: DiskSpace;
  /**
   * Host paths of the writable mounts that the runtime has added and that `layer` omits, such as /etc/resolv.conf. The
   * containers of a pod may share them.
   */
  readonly addedMounts?: readonly string[];
}

export interface PullOptions {
  readonly auth?: RegistryAuth;
  readonly signal?: AbortSignal;
  /**
   * Set for pulls on behalf of a pod, and absent if an administrator specified the registry. Only the embedded runtime
   * applies the guard.
   */
  readonly guard?: PullGuard;
  /**
   * Whether to verify existing layers and pull damaged layers again. Only the embedded runtime supports this option.
   */
  readonly mustVerify?: boolean;
  /** The pod's namespace. The embedded runtime keeps one namespace's pulls from delaying those of another. */
  readonly namespace?: string;
}

export interface PullGuard {
  /** Applies to each host that `registries.yaml` does not name. */
  readonly check: AddressCheck;
  /** Exempts the registry in the image reference, but not other hosts to which that registry refers the client. */
  readonly trustsRegistry: boolean;
}

export interface ImageService {
  /**
   * Pulls a reference such as `docker.io/library/busybox:1.36`, or one with a digest. Returns the image ID (sha256:…).
   */
  pull(reference: string, options: PullOptions): Promise<string>;
  status(reference: string): Promise<ImageStatus | undefined>;
  list(): Promise<readonly ImageStatus[]>;
  /** Removes an image and waits until its space is free. */
  remove(reference: string): Promise<void>;
}

export interface RegistryAuth {
  readonly username: string;
  readonly password: string;
}

export interface ImageStatus {
  readonly id: string;
  readonly repoTags: readonly string[];
  readonly repoDigests: readonly string[];
  readonly sizeBytes: number;
  /** A pinned image must not be removed to free space, because it cannot be pulled again. */
  readonly pinned: boolean;
  /** The user from the image configuration, such as `1000:1000`, `nobody` or empty. */
  readonly user: string;
  /** The exposed ports, in ascending order. Absent if there are none or the runtime does not report them. */
  readonly tcpPorts?: readonly number[];
  /** Absent if the image has none or the runtime does not report it. The same applies to `volumes`. */
  readonly healthcheck?: ImageHealthcheck;
  /** The `VOLUME` paths. */
  readonly volumes?: readonly string[];
}

/** An image's `HEALTHCHECK`. A value of 0 means Docker's default. */
export interface ImageHealthcheck {
  readonly command: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly startPeriodMs: number;
  readonly retries: number;
}

export interface RuntimeVersion {
  readonly runtimeName: string;
  readonly runtimeVersion: string;
  /** Whether sandboxes can have their own user namespace. */
  readonly userNamespaces: boolean;
  /** Whether `SandboxConfig.resources` is enforced. */
  readonly podCgroups: boolean;
  /** Whether `ContainerConfig.imageMounts` is supported. */
  readonly imageMounts: boolean;
  /** Whether `Mount.isRecursiveReadOnly` is supported. */
  readonly recursiveReadOnlyMounts: boolean;
  /** Whether `ContainerSecurity.hasStrictGroups` is supported and `ContainerStatus.user` is reported. */
  readonly supplementalGroupsPolicy: boolean;
  /** Whether `ContainerConfig.overrides` and `Mount.isFilledFromImage` are supported. Defaults to false. */
  readonly imageOverrides?: boolean;
  /** Whether the runtime enforces AppArmor profiles on this node. Defaults to false. */
  readonly appArmor?: boolean;
}

export interface SandboxConfig {
  readonly podNamespace: string;
  readonly podName: string;
  readonly podUid: string;
  /** Counts sandboxes of the same pod. */
  readonly attempt: number;
  /** The handler from the pod's RuntimeClass, or absent for the default. Runtimes reject a handler that they lack. */
  readonly runtimeHandler?: string | undefined;
  /** The IP to assign if it is free. */
  readonly preferredIp?: string | undefined;
  readonly hostname: string;
  readonly dns: DnsConfig;
  /** If set, 127.0.0.11 leads to the DNS server at `address`, which resolves short names in `namespace`. */
  readonly dockerDns?: { readonly address: string; readonly namespace: string } | undefined;
  readonly portMappings: readonly {
    readonly protocol: "TCP" | "UDP";
    readonly containerPort: number;
    readonly hostPort: number;
    readonly hostIp: string;
  }[];
  /** From the pod's bandwidth annotations. */
  readonly bandwidth?: Bandwidth | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly hostNetwork: boolean;
  /**
   * The ID of a ready sandbox whose network namespace and resolv.conf to use. The new sandbox has no address, and no
   * network once that sandbox stops. Docker and CRI throw `Unsupported`.
   */
  readonly networkOf?: string | undefined;
  readonly hostPid: boolean;
  readonly hostIpc: boolean;
  /**
   * If false, UID 0 in the containers is an unprivileged user on the host. Runtimes without user namespaces throw
   * `Unsupported`.
   */
  readonly hostUsers: boolean;
  readonly shareProcessNamespace: boolean;
  /** CRI allows privileged containers only in sandboxes that declare them. */
  readonly hasPrivilegedContainer?: boolean;
  /** The path below the cgroup root, such as `kubepods/burstable/pod<uid>`. */
  readonly cgroupParent: string;
  /** The pod-level limits, which are set on `cgroupParent`. */
  readonly resources?: CgroupResources;
  /** The maximum number of processes and threads across all containers. 0 means no limit. */
  readonly pidsLimit: number;
  readonly sysctls: Readonly<Record<string, string>>;
  /** Whether containers run only until the time given to `extendFence`. Runtimes without fences throw `Unsupported`. */
  readonly isFenced: boolean;
  /** The directory for the pod's container logs, which are in CRI format. */
  readonly logDirectory: string;
}

export interface DnsConfig {
  readonly servers: readonly string[];
  readonly searches: readonly string[];
  readonly options: readonly string[];
}

export interface SandboxStatus {
  readonly id: string;
  readonly podNamespace: string;
  readonly podName: string;
  readonly podUid: string;
  readonly attempt: number;
  readonly state: "ready" | "notReady";
  readonly createdAtMs: number;
  /** Empty for a `hostNetwork` pod. */
  readonly ips: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

export interface ContainerConfig {
  readonly name: string;
  /** Counts instances of the same container (restarts). */
  readonly attempt: number;
  readonly image: string;
  /** If empty, the image's entrypoint runs. */
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly workingDirectory: string;
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly mounts: readonly Mount[];
  readonly imageMounts?: readonly ImageMount[];
  /** The ID of a running container in the sandbox whose PID namespace this container joins (CRI's `TARGET`). */
  readonly targetContainerId?: string;
  /** A signal name such as `SIGQUIT`. Defaults to the image's signal. */
  readonly stopSignal?: string;
  readonly overrides?: ProcessOverrides;
  readonly keptFiles?: KeptFiles | undefined;
  /** The sandbox's interfaces go down for good when the container exits, even if the agent is not running. */
  readonly endsNetwork?: true;
  /** Set for init containers and the containers of Jobs, but not sidecars. Only a simulation needs to know. */
  readonly runsToCompletion?: true;
  /** Host devices that the container may use. */
  readonly devices?: readonly DeviceMapping[];
  /** Hooks run one after another when all mounts are complete, before the container's own process. */
  readonly hooks?: readonly ContainerHook[];
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly resources: ContainerResources;
  readonly security: ContainerSecurity;
  readonly stdin: boolean;
  readonly stdinOnce: boolean;
  readonly tty: boolean;
  /** Relative to the sandbox's `logDirectory`, such as `web/0.log`. */
  readonly logPath: string;
}

/** Process settings that CRI lacks. */
export interface ProcessOverrides {
  /** Overrides the image's user, in the same format. */
  readonly user?: string | undefined;
  /** Additional groups, by their names in the image's /etc/group. */
  readonly groups?: readonly string[] | undefined;
  /** The parts of the image's command line to omit. */
  readonly without?: readonly ("entrypoint" | "cmd")[] | undefined;
  readonly limits?: readonly ResourceLimit[] | undefined;
}

/** The arguments of setrlimit(2). -1 means no limit. */
export interface ResourceLimit {
  readonly resource: number;
  /** For messages. */
  readonly name?: string | undefined;
  readonly soft: number;
  readonly hard: number;
}

export interface Mount {
  readonly hostPath: string;
  /**
   * Whether the kubelet has verified that this container-writable path contains no symlinks. The runtime rejects any
   * symlink created since, because it could escape the volume.
   */
  readonly isResolved?: boolean;
  /**
   * Whether the volume is in the node's data directory. The `noexec` and `nosuid` options of that directory's disk must
   * not apply to the volume.
   */
  readonly isInDataDirectory?: boolean;
  /** Whether the files are there for the pod, as in the data directory, so that the runtime may give them an SELinux label. */
  readonly isManaged?: boolean;
  /** Whether to populate an empty directory with the image's files and owner at `containerPath`. */
  readonly isFilledFromImage?: boolean;
  readonly containerPath: string;
  readonly readOnly: boolean;
  /** Whether `readOnly` also applies to submounts (KEP-3857). */
  readonly isRecursiveReadOnly?: boolean;
  readonly propagation: "private" | "hostToContainer" | "bidirectional";
}

/** A read-only mount of an image's files (KEP-4639). */
export interface ImageMount {
  /** The reference or ID of an image that is present. */
  readonly image: string;
  /** An existing relative path in the image, or empty. Symlinks cannot escape the image. */
  readonly subPath: string;
  readonly containerPath: string;
}

export interface DeviceMapping {
  readonly hostPath: string;
  readonly containerPath: string;
  /** Enforced even for root in an unprivileged container. */
  readonly readOnly?: boolean;
  /** The permission bits. If absent, every user in the container may use the device. */
  readonly mode?: number;
  /** Defaults to the container's user. */
  readonly uid?: number;
  readonly gid?: number;
}

/** A host command that prepares the container's files. It receives the container's OCI state on stdin. */
export interface ContainerHook {
  readonly path: string;
  /** Includes the command name as the first element. */
  readonly args: readonly string[];
  readonly env: readonly string[];
  readonly timeoutMs?: number;
}

/** The resources that can change while containers are running. */
export interface CgroupResources {
  /** A relative weight in cgroup v1 units (1024 = one CPU). */
  readonly cpuShares: number;
  /** Microseconds per `cpuPeriodUs`. 0 means no limit. */
  readonly cpuQuotaUs: number;
  readonly cpuPeriodUs: number;
  /** 0 means no limit. */
  readonly memoryLimitBytes: number;
}

export interface ContainerResources extends CgroupResources {
  readonly oomScoreAdj: number;
  /** 0 means no limit. */
  readonly pidsLimit: number;
  /** Pages of sizes that are not listed have no limit. */
  readonly hugePages?: readonly HugePages[];
}

export interface HugePages {
  readonly pageBytes: number;
  readonly bytes: number;
}

/** Returns the name that cgroups and CRI use for a page size, such as `64KB`, `2MB` or `1GB`. */
export function hugePageName(pageBytes: number): string {
  const power = Math.min(3, Math.floor(Math.log2(pageBytes) / 10));
  return `${pageBytes / 1024 ** power}${" KMG"[power]}B`;
}

export interface ContainerSecurity {
  readonly privileged: boolean;
  readonly allowPrivilegeEscalation: boolean;
  readonly readOnlyRootFilesystem: boolean;
  /** Defaults to the image's user. */
  readonly runAsUser?: number;
  readonly runAsUserName?: string;
  readonly runAsGroup?: number;
  readonly supplementalGroups: readonly number[];
  /** Whether to omit the user's groups from the image's /etc/group (KEP-3619). */
  readonly hasStrictGroups?: boolean;
  /** An entry is `ALL`, or a name without `CAP_`, such as `NET_ADMIN`. */
  readonly addCapabilities: readonly string[];
  readonly dropCapabilities: readonly string[];
  /** `path` names a profile on the node, which is read when the container is created. */
  readonly seccomp: "runtimeDefault" | "unconfined" | { readonly path: string };
  /**
   * `profile` names a profile that is loaded on the node. If the field is absent, an unprivileged container gets the
   * runtime's default profile on a node that has AppArmor.
   */
  readonly appArmor?: "unconfined" | { readonly profile: string };
  /** Absolute paths below /proc or /sys, as are `readonlyPaths`. */
  readonly maskedPaths: readonly string[];
  readonly readonlyPaths: readonly string[];
}

export interface ContainerStatus {
  readonly id: string;
  readonly sandboxId: string;
  readonly name: string;
  readonly attempt: number;
  readonly state: "created" | "running" | "exited" | "unknown";
  readonly createdAtMs: number;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  /** The exit code, or 128 + the signal number if the process was killed. */
  readonly exitCode: number;
  readonly signal: number;
  /** For example, `Completed`, `Error`, `OOMKilled` or `ContainerCannotRun`. */
  readonly reason: string;
  readonly message: string;
  readonly image: string;
  /** `repository@sha256:…` for a pulled image, and the image ID otherwise. */
  readonly imageId: string;
  /** The identity of the first process. Absent if the runtime does not know it. */
  readonly user?: { readonly uid: number; readonly gid: number; readonly groups: readonly number[] };
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

export interface ExecOptions {
  readonly command: readonly string[];
  readonly tty: boolean;
  readonly stdin: boolean;
  /** `USER` or `USER:GROUP`, as names or IDs. Defaults to the container's user. CRI throws `Unsupported`. */
  readonly user?: string;
  /**
   * How long the caller waits. Only for a command without stdin or a terminal whose output is not needed before it
   * exits.
   */
  readonly timeoutMs?: number;
}

/** A process and its streams. With a TTY, all output is on stdout. */
export interface ProcessSession {
  /** Writes bytes and waits until they are accepted (backpressure). Throws if the process has exited. */
  writeStdin(bytes: Uint8Array): Promise<void>;
  closeStdin(): void;
  /** A slow consumer applies backpressure to the process. */
  readonly stdout: ReadableStream<Uint8Array>;
  readonly stderr: ReadableStream<Uint8Array>;
  resize(size: { readonly columns: number; readonly rows: number }): void;
  /** The exit code, or 128 + the signal number. With CRI, it rejects if the command could not start. */
  readonly exited: Promise<number>;
  /** Closes the session. This kills the process of an exec, but not the main process of an attach. */
  close(): void;
}

export interface LogOptions {
  readonly follow: boolean;
  /** If absent, the log is read from the beginning. */
  readonly tailLines?: number;
  /** Omits records older than this time, in milliseconds since the epoch. */
  readonly sinceMs?: number;
  readonly signal?: AbortSignal;
}

export interface LogRecord {
  /** An RFC 3339 timestamp with nanoseconds. */
  readonly time: string;
  readonly stream: "stdout" | "stderr";
  /** The line without its newline. If `partial` is set, the line continues in the next record. */
  readonly content: Uint8Array;
  readonly partial: boolean;
  /** With `follow`: the next record is available without waiting, so the reader may batch them. */
  readonly hasNext?: true;
}

export type RuntimeErrorType =
  | "NotFound"
  | "ImageNotFound"
  | "ImagePullFailed"
  /** The registry could not be reached, or is down. It has not refused the pull. */
  | "RegistryUnavailable"
  | "InvalidImageName"
  | "StartFailed"
  | "CreateFailed"
  /** An earlier container is about to release what the new one needs. */
  | "Busy"
  | "UpdateFailed"
  | "Unsupported"
  | "NotRunning";

export class RuntimeError extends Error {
  override readonly name = "RuntimeError";
  readonly type: RuntimeErrorType;
  constructor(type: RuntimeErrorType, message: string, cause?: unknown) {
    super(message, { cause });
    this.type = type;
  }
}
