/** Records of sandboxes and containers on disk, and the paths of all files. */
import { join } from "node:path";
import { formats } from "#lib/base/index.ts";
import type { Capability } from "./capabilities.ts";
import type { ContainerConfig, ResourceLimit, SandboxConfig } from "../types.ts";
import type { ResolvedUser } from "./users.ts";

export const recordVersion = formats.containerRecord.writes;

export interface SandboxRecord {
  readonly version: typeof recordVersion;
  readonly id: string;
  readonly createdAtMs: number;
  readonly config: SandboxConfig;
  /** `hostId` is the host's id of user 0, if the sandbox has users of its own. */
  readonly hostId?: number;
  /** The flag is written when `runSandbox` has succeeded; a record without it is a leftover. */
  readonly ready: boolean;
  readonly stopped: boolean;
  readonly ips: readonly string[];
  /**
   * `pausePid` is the pid of the process that holds the namespaces. It is valid only while the sandbox's socket
   * answers.
   */
  readonly pausePid?: number;
  /** `shimPid` takes the place of `pausePid` in sandboxes of version 0.1, each of which has a shim of its own. */
  readonly shimPid?: number;
}

export interface ContainerRecord {
  readonly version: typeof recordVersion;
  readonly id: string;
  readonly sandboxId: string;
  readonly createdAtMs: number;
  readonly config: ContainerConfig;
  readonly imageId: string;
  /** `layers` has the directories below the layer directory, topmost first. */
  readonly layers: readonly string[];
  readonly imageMounts?: readonly ResolvedImageMount[];
  readonly rootChanges?: RootChanges;
  readonly process: ProcessSpec;
  readonly stopSignal: number;
}

/**
 * `RootChanges` has what the root file system needs besides the layers of the image. Paths are absolute and free of
 * symbolic links.
 */
export interface RootChanges {
  readonly directories: readonly DirectoryAttributes[];
}

export interface DirectoryAttributes {
  readonly path: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export interface ResolvedImageMount {
  /** The layers have the same form as `ContainerRecord.layers`. */
  readonly layers: readonly string[];
  /** `path` is absolute within the image, and free of symbolic links. */
  readonly path: string;
  readonly isDirectory: boolean;
  readonly containerPath: string;
}

/** `ProcessSpec` is the process with all defaults resolved, as execve gets it. */
export interface ProcessSpec {
  readonly argv: readonly string[];
  /** An entry has the form `NAME=value`. */
  readonly env: readonly string[];
  readonly workingDirectory: string;
  readonly user: ResolvedUser;
  readonly capabilities: readonly Capability[];
  /** These limits replace the usual ones. */
  readonly limits?: readonly ResourceLimit[];
  readonly noNewPrivileges: boolean;
  readonly seccomp: boolean;
  /** `seccompFilter` is `struct sock_filter[]` in base64. If it is absent, the default filter applies. */
  readonly seccompFilter?: string;
  /** The name of a loaded AppArmor profile. If it is absent, the process is unconfined. */
  readonly appArmorProfile?: string | undefined;
}

/** `ContainerState` is the state of a container. The shim writes it atomically, also while no agent runs. */
export interface ContainerState {
  readonly state: "created" | "running" | "exited";
  readonly pid: number;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly exitCode: number;
  readonly signal: number;
  readonly reason: string;
  readonly message: string;
}

export const createdState: ContainerState = {
  state: "created",
  pid: 0,
  startedAtMs: 0,
  finishedAtMs: 0,
  exitCode: 0,
  signal: 0,
  reason: "",
  message: "",
};

/** `ShimConfig` has what the shim needs for a sandbox besides the records. */
export interface ShimConfig {
  readonly sandboxId: string;
  readonly directory: string;
  readonly runDirectory: string;
  readonly cgroupRoot: string;
  readonly logSizeMax: number;
  readonly logFilesMax: number;
}

export interface Paths {
  readonly directory: string;
  /** `runDirectory` is on a tmpfs, because sockets and mounts do not survive a reboot. */
  readonly runDirectory: string;
}

export const imagesPath = (paths: Paths) => join(paths.directory, "images");
export const layersPath = (paths: Paths) => join(paths.directory, "images", "layers");
export const sandboxesPath = (paths: Paths) => join(paths.directory, "sandboxes");
export const containersPath = (paths: Paths) => join(paths.directory, "containers");
export const sandboxPath = (paths: Paths, id: string) => join(paths.directory, "sandboxes", id);
export const containerPath = (paths: Paths, id: string) => join(paths.directory, "containers", id);
export const sandboxRecordPath = (paths: Paths, id: string) => join(sandboxPath(paths, id), "sandbox.json");
export const shimConfigPath = (paths: Paths, id: string) => join(sandboxPath(paths, id), "shim.json");
export const pauseRecordPath = (paths: Paths, id: string) => join(sandboxPath(paths, id), "pause.json");
export const monitorRecordPath = (paths: Paths, id: string) => join(containerPath(paths, id), "monitor.json");
export const programPath = (paths: Paths, name: string) => join(paths.directory, "programs", name);
export const shimLogPath = (paths: Paths) => join(paths.directory, "shim.log");
export const shimRecordPath = (paths: Paths) => join(paths.runDirectory, "shim.json");
export const controlSocketPath = (paths: Paths) => join(paths.runDirectory, "shim.control");
export const containerRecordPath = (paths: Paths, id: string) => join(containerPath(paths, id), "container.json");
export const containerStatePath = (paths: Paths, id: string) => join(containerPath(paths, id), "state.json");
export const shimSocketPath = (paths: Paths, id: string) => join(paths.runDirectory, `${id.slice(0, 32)}.sock`);
export const shmPath = (paths: Paths, id: string) => join(paths.runDirectory, `${id.slice(0, 32)}.shm`);

/** Returns the path of a container's control group below the mount point of its hierarchy. */
export function containerCgroup(cgroupRoot: string, sandbox: SandboxConfig, containerId: string): string {
  return join(sandboxCgroup(cgroupRoot, sandbox), containerId);
}

export function sandboxCgroup(cgroupRoot: string, sandbox: SandboxConfig): string {
  return join(cgroupRoot, sandbox.cgroupParent).replace(/^\/+/, "");
}
