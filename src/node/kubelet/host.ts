/**
 * Everything that the kubelet needs from its host, other than the container runtime. Implemented by
 * `linux/linux-host.ts`, and by `memory-host.ts` for tests.
 */
import type { EgressGuard } from "#node/egress/index.ts";
import type { FileSystemUsage, MachineUsage } from "./stats/machine-usage.ts";
import type { StorageHost } from "./storage/storage-host.ts";
import type { DiskSpace, DnsConfig, HugePages } from "#node/runtime/index.ts";

export interface KubeletHost {
  readonly storage: StorageHost;
  /** Returns undefined for a missing file. Reads at most `maxBytes`, from the start or the end. */
  readFile(path: string, maxBytes?: number, from?: "end"): Promise<Uint8Array | undefined>;
  /** Creates missing parents, and replaces the file atomically and durably, at the cost of two fsyncs. */
  writeFile(path: string, content: Uint8Array | string, mode: number): Promise<void>;
  /** Creates missing parents. Keeps the inode, which containers may have mounted, and does not sync. */
  writeFileInPlace(path: string, content: Uint8Array | string, mode: number): Promise<void>;
  /** Creates missing parents. Sets the mode even if the directory exists. */
  makeDirectory(path: string, mode: number): Promise<void>;
  /** Returns the entry names of a directory, or an empty list if it is missing. */
  list(path: string): Promise<readonly string[]>;
  /** Maps the name of each socket in a directory to an ID that changes when the socket is recreated. */
  sockets(path: string): Promise<ReadonlyMap<string, string>>;
  /** Calls `onChange` when a directory entry is created or removed. Returns a function that stops watching. */
  watch(path: string, onChange: () => void): () => void;
  /** Returns undefined if the path is missing, or if symlinks lead it out of `root`. */
  open(root: string, relative: string): Promise<OpenedPath | undefined>;
  /** Creates a symlink. Does nothing if the symlink exists or `target` is missing. */
  link(path: string, target: string): Promise<void>;
  /** Removes the symlinks whose name and target start with the given prefixes. */
  removeLinks(directory: string, begin: { readonly prefix: string; readonly target: string }): Promise<void>;
  /** Unmounts everything below `path`, then removes the tree. Does nothing for a missing path. */
  removeTree(path: string): Promise<void>;
  /** Returns the disk usage of a tree. Sleeps for `pauseMs` after every few milliseconds of work. */
  diskUsage(path: string, options: { readonly pauseMs: number; readonly entriesMax?: number }): Promise<DiskSpace>;
  /** Returns the deleted files in a pod's ephemeral storage that its processes still hold. Sleeps like `diskUsage`. */
  deletedFileUsage(podUid: string, query: DeletedFileQuery): Promise<readonly DeletedFile[]>;
  /** Returns the bytes that a pod has written to any disk since it started, or 0 if the kernel does not count them. */
  writtenBytes(podUid: string): Promise<number>;
  /** Mounts a tmpfs, or a hugetlbfs if `pageBytes` is given. Returns false if it is already mounted. */
  mountTmpfs(path: string, options: { readonly sizeBytes: number; readonly pageBytes?: number }): Promise<boolean>;
  /**
   * Replaces the files of a volume atomically. `..data` is a symlink to a new directory, and is swapped by a rename.
   * Each file of the volume is a symlink through `..data`. Does nothing if contents and modes are unchanged.
   */
  writeVolume(directory: string, files: readonly VolumeFile[], owner: VolumeOwner): Promise<void>;
  /**
   * Applies `fsGroup` to a tree: changes its group to `gid`, grants group access, and sets setgid on directories.
   * `policy` is the pod's `fsGroupChangePolicy`. For `isResolved` here and below, see `ResolvedPath`.
   */
  setGroup(directory: string, gid: number, policy?: string, isResolved?: boolean): Promise<void>;
  /**
   * Resolves `relative` below `root`, and creates a directory if nothing is there. Rejects when a symlink leads out of
   * `root`.
   */
  resolveBelow(root: string, relative: string, isResolved?: boolean): Promise<string>;
  /** Checks or creates a hostPath. Rejects with upstream's message `hostPath type check failed: …`. */
  prepareHostPath(path: string, type: string, isResolved?: boolean): Promise<void>;
  /** Returns the host's resolv.conf. */
  resolvConf(): Promise<DnsConfig>;
  machine(): Promise<MachineInfo>;
  usage(): Promise<MachineUsage>;
  /** Returns the file system that holds `path`. */
  fileSystem(path: string): Promise<FileSystemUsage>;
  /** Guards connections to addresses specified by pods. Optional only for hosts that make no real connections. */
  readonly egress?: Pick<EgressGuard, "checkFor" | "resolve">;
  /** Returns the listening TCP sockets of a container's network namespace, or undefined if they cannot be read. */
  listeners?(podUid: string, containerId: string): Promise<readonly Listener[] | undefined>;
  httpGet(request: HttpProbeRequest): Promise<HttpProbeResponse>;
  /** Rejects with a Go-style message: `dial tcp 10.42.0.5:80: connect: connection refused`. */
  connectTcp(target: { readonly host: string; readonly port: number; readonly timeoutMs: number }): Promise<void>;
  /** Calls grpc.health.v1.Health/Check and returns the serving status, where 1 is SERVING. */
  checkGrpc(target: {
    readonly host: string;
    readonly port: number;
    readonly service: string;
    readonly timeoutMs: number;
  }): Promise<number>;
}

export interface Listener {
  readonly address: string;
  readonly port: number;
}

export interface DeletedFileQuery {
  readonly pauseMs: number;
  /** Adds the files in persistent volumes on the node's disk. No limit covers them, but an eviction frees them. */
  readonly includesVolumes?: boolean | undefined;
  /** Selects only the files in the local volume that has this directory name. */
  readonly localDirectory?: string;
}

export interface DeletedFile {
  readonly containerId: string | undefined;
  /** The mounted directory that contained the file, relative to the root of its file system. */
  readonly mountRoot: string | undefined;
  readonly bytes: number;
}

export type OpenedPath =
  /** Directory names end with a slash. */
  | { readonly type: "directory"; readonly names: readonly string[] }
  /** The caller must consume or cancel `content`. */
  | { readonly type: "file"; readonly size: number; readonly content: ReadableStream<Uint8Array> };

export interface VolumeFile {
  /** Relative to the volume root. */
  readonly path: string;
  readonly content: Uint8Array;
  readonly mode: number;
  /** Only such files belong to `VolumeOwner.uid`. The others belong to root. */
  readonly isPrivate?: boolean;
}

export interface VolumeOwner {
  readonly uid?: number;
  readonly gid?: number;
}

export interface MachineInfo {
  readonly machineId: string;
  readonly systemUuid: string;
  readonly bootId: string;
  readonly kernelVersion: string;
  readonly osImage: string;
  readonly operatingSystem: string;
  /** As in GOARCH: `amd64`, `arm64`. */
  readonly architecture: string;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Preallocated huge pages, for each size that the kernel supports. */
  readonly hugePages: readonly HugePages[];
  /** Size of the file system that holds the kubelet's directory. */
  readonly diskBytes: number;
  readonly pidsMax: number;
  /** The CPUs' `thermal_throttle` directories in /sys. They are a side channel, so containers must not read them. */
  readonly thermalThrottlePaths?: readonly string[];
}

/** `httpGet` rejects with this error if the server does not speak TLS. */
export class NotTlsError extends Error {
  override readonly name = "NotTlsError";
}

export interface HttpProbeRequest {
  readonly url: string;
  readonly headers: readonly { readonly name: string; readonly value: string }[];
  readonly timeoutMs: number;
}

export interface HttpProbeResponse {
  readonly status: number;
  /** The first 10 KiB. */
  readonly body: string;
  /** Set for a redirect. KubeletHost does not follow redirects. */
  readonly location?: string;
}
