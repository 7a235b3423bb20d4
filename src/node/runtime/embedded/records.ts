/** Records of sandboxes and containers on disk, and the paths of all files. */
import { join } from "node:path";
import { formatVersions } from "#lib/base/index.ts";
import type { SandboxConfig } from "../types.ts";
import type { ContainerState } from "./record-schemas.ts";

export type {
  ContainerRecord,
  ContainerState,
  DirectoryAttributes,
  ProcessSpec,
  ResolvedImageMount,
  RootfsChanges,
  SandboxRecord,
} from "./record-schemas.ts";

export const recordVersion = (): number => formatVersions.containerRecord.writes;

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

/** The shim's per-sandbox settings that are not part of the records. */
export interface ShimConfig {
  readonly sandboxId: string;
  readonly directory: string;
  readonly runDirectory: string;
  readonly cgroupRoot: string;
  readonly logSizeMax: number;
  readonly logFilesMax: number;
}

export interface RuntimePaths {
  readonly directory: string;
  /** A directory on a tmpfs, because sockets and mounts do not survive a reboot. */
  readonly runDirectory: string;
}

export const imagesPath = (paths: RuntimePaths) => join(paths.directory, "images");
export const layersPath = (paths: RuntimePaths) => join(paths.directory, "images", "layers");
export const sandboxesPath = (paths: RuntimePaths) => join(paths.directory, "sandboxes");
export const containersPath = (paths: RuntimePaths) => join(paths.directory, "containers");
export const keptLayersPath = (paths: RuntimePaths) => join(paths.directory, "writable-layers");
export const sandboxPath = (paths: RuntimePaths, id: string) => join(paths.directory, "sandboxes", id);
export const containerPath = (paths: RuntimePaths, id: string) => join(paths.directory, "containers", id);
export const sandboxRecordPath = (paths: RuntimePaths, id: string) => join(sandboxPath(paths, id), "sandbox.json");
export const shimConfigPath = (paths: RuntimePaths, id: string) => join(sandboxPath(paths, id), "shim.json");
export const pauseRecordPath = (paths: RuntimePaths, id: string) => join(sandboxPath(paths, id), "pause.json");
export const monitorRecordPath = (paths: RuntimePaths, id: string) => join(containerPath(paths, id), "monitor.json");
export const helperBinaryPath = (paths: RuntimePaths, name: string) => join(paths.directory, "bin", name);
export const shimLogPath = (paths: RuntimePaths) => join(paths.directory, "shim.log");
export const shimRecordPath = (paths: RuntimePaths) => join(paths.runDirectory, "shim.json");
export const controlSocketPath = (paths: RuntimePaths) => join(paths.runDirectory, "shim.control");
export const containerRecordPath = (paths: RuntimePaths, id: string) =>
  join(containerPath(paths, id), "container.json");
export const containerStatePath = (paths: RuntimePaths, id: string) => join(containerPath(paths, id), "state.json");
export const shimSocketPath = (paths: RuntimePaths, id: string) => join(paths.runDirectory, `${id.slice(0, 32)}.sock`);
export const shmPath = (paths: RuntimePaths, id: string) => join(paths.runDirectory, `${id.slice(0, 32)}.shm`);

/** Returns the path of a container's cgroup, relative to the mount point of its hierarchy. */
export function containerCgroup(cgroupRoot: string, sandbox: SandboxConfig, containerId: string): string {
  return join(sandboxCgroup(cgroupRoot, sandbox), containerId);
}

export function sandboxCgroup(cgroupRoot: string, sandbox: SandboxConfig): string {
  return join(cgroupRoot, sandbox.cgroupParent).replace(/^\/+/, "");
}

/** Returns the files that all containers of a sandbox mount, unless they have a volume there. */
export const sandboxMountsOf = (paths: RuntimePaths, id: string) =>
  ["resolv.conf", "hostname"].map((name) => ({
    hostPath: join(sandboxPath(paths, id), name),
    containerPath: `/etc/${name}`,
  }));
