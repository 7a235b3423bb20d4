/** Schemas of the sandbox and container records. The shim imports only the types, so it does not load valibot. */
import * as v from "valibot";
import { type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import type { ContainerConfig, ResourceLimit, SandboxConfig } from "../types.ts";
import type { Capability } from "./capabilities.ts";
import type { ResolvedUser } from "./users.ts";

const directoryAttributesSchema = v.object({
  path: v.string(),
  mode: v.number(),
  uid: v.number(),
  gid: v.number(),
});
export type DirectoryAttributes = Infer<typeof directoryAttributesSchema>;

/**
 * Changes to apply to the root file system on top of the image's layers. Paths are absolute and contain no symlinks.
 */
const rootfsChangesSchema = v.object({
  directories: v.array(directoryAttributesSchema),
});
export type RootfsChanges = Infer<typeof rootfsChangesSchema>;

const resolvedImageMountSchema = v.object({
  /** Same format as `ContainerRecord.layers`. */
  layers: v.array(v.string()),
  /** An absolute path in the image that contains no symlinks. */
  path: v.string(),
  isDirectory: v.boolean(),
  containerPath: v.string(),
});
export type ResolvedImageMount = Infer<typeof resolvedImageMountSchema>;

/** A process with all defaults resolved, ready for execve. */
const processSpecSchema = v.object({
  argv: v.array(v.string()),
  /** Entries of the form `NAME=value`. */
  env: v.array(v.string()),
  workingDirectory: v.string(),
  user: opaqueObject<ResolvedUser>(),
  capabilities: v.array(v.custom<Capability>((name) => typeof name === "string")),
  /** Overrides of the default resource limits. */
  limits: v.optional(v.array(opaqueObject<ResourceLimit>())),
  noNewPrivileges: v.boolean(),
  seccomp: v.boolean(),
  /** A base64-encoded `struct sock_filter[]`. If absent, the default filter applies. */
  seccompFilter: v.optional(v.string()),
  /** The name of a loaded AppArmor profile. If it is absent, the process is unconfined. */
  appArmorProfile: v.optional(v.string()),
});
export type ProcessSpec = Infer<typeof processSpecSchema>;

export const sandboxRecordSchema = v.object({
  version: v.number(),
  id: v.string(),
  createdAtMs: v.number(),
  config: opaqueObject<SandboxConfig>(),
  /** The host UID that UID 0 maps to, if the sandbox has a user namespace. */
  hostId: v.optional(v.number()),
  /** Set once `runSandbox` has succeeded. A record without this flag is left over from an incomplete creation. */
  ready: v.boolean(),
  stopped: v.boolean(),
  ips: v.array(v.string()),
  /** The PID of the process that holds the namespaces. Valid only while the sandbox's socket responds. */
  pausePid: v.optional(v.number()),
});
export type SandboxRecord = Infer<typeof sandboxRecordSchema>;

export const containerRecordSchema = v.object({
  version: v.number(),
  id: v.string(),
  sandboxId: v.string(),
  createdAtMs: v.number(),
  config: opaqueObject<ContainerConfig>(),
  imageId: v.string(),
  /** Subdirectories of the layers directory, topmost first. */
  layers: v.array(v.string()),
  /** The entry of `writable-layers` to which the container's `upper` is a symlink. */
  keptLayer: v.optional(v.string()),
  imageMounts: v.optional(v.array(resolvedImageMountSchema)),
  rootChanges: v.optional(rootfsChangesSchema),
  process: processSpecSchema,
  stopSignal: v.number(),
});
export type ContainerRecord = Infer<typeof containerRecordSchema>;

/** The state of a container. The shim writes it atomically, even while no agent is running. */
export const containerStateSchema = v.object({
  state: v.picklist(["created", "running", "exited"]),
  pid: v.number(),
  startedAtMs: v.number(),
  finishedAtMs: v.number(),
  exitCode: v.number(),
  signal: v.number(),
  reason: v.string(),
  message: v.string(),
});
export type ContainerState = Infer<typeof containerStateSchema>;
