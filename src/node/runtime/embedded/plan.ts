/**
 * Lists the system calls that turn a forked child into a container's process, in order.
 *
 *     join cgroups → overlay → pivot_root → /proc, /sys, /dev and their protections → volumes
 *       → gate: the shim checks the mount table → drop privileges → execve
 *
 * Everything is mounted from the inside, so no symlink in an image can point a mount at the host. The shim opens the
 * sources of bind mounts beforehand (`mounts[].fd`), because the host is not visible after `pivot_root`.
 */
import { isWithin } from "#lib/base/index.ts";
import {
  AT_FDCWD,
  CLONE,
  KEYCTL_JOIN_SESSION_KEYRING,
  MNT_DETACH,
  MOUNT_ATTR,
  MOVE_MOUNT_F_EMPTY_PATH,
  MS,
  O,
  OPEN_TREE_CLONE,
  RESOLVE,
  RLIMIT,
  TIOCSCTTY,
} from "#lib/linux/index.ts";
import { planExecve, closeFiles, type ExecvePlan } from "./execve-plan.ts";
import { type ResourceLimit, type ContainerHook } from "../types.ts";
import { type KernelMountsPlan, planKernelMounts } from "./kernel-mounts.ts";
import {
  attachBindMount,
  type BindMount,
  cloneMount,
  restrictMount,
  pathSegmentsOf,
  tryMakeDirectories,
} from "./mount-steps.ts";
import type { ResolvedImageMount, RootfsChanges } from "./records.ts";
import {
  type SyscallArgument,
  enterPidNamespace,
  forkSiblingAndExit,
  openPath,
  reportAndWaitAtBarrier,
  resetSignals,
  type SyscallStep,
  step,
  stringList,
  writeKernelFile,
} from "./steps.ts";
import { enterUserNamespace, type UserNamespace } from "./user-namespace.ts";

export interface ProcessPlan extends ExecvePlan {
  /** The files from `openCgroupProcs`. */
  readonly cgroupProcs: readonly number[];
  readonly stdio: readonly [stdin: number, stdout: number, stderr: number];
  readonly terminal: boolean;
  readonly oomScoreAdj: number;
  readonly filesMax: number;
  /** The hard limits of the shim, by resource number, for messages. */
  readonly hostLimits?: readonly string[] | undefined;
}

export interface ContainerPlan extends ProcessPlan, KernelMountsPlan {
  /**
   * The working directory for the overlay's relative paths. Relative paths keep the mount options within the kernel's 4
   * KiB limit.
   */
  readonly layersDirectory: string;
  readonly lowerDirectories: readonly string[];
  readonly upperDirectory: string;
  /** Whether another container may mount the upper directory later, even after a power cut. */
  readonly isUpperKept?: boolean;
  readonly workDirectory: string;
  readonly rootDirectory: string;
  /** Makes overlayfs use `user.overlay.*` attributes, because a user namespace has no access to `trusted.*`. */
  readonly hasUserXattrs?: boolean;
  readonly mounts: readonly BindMount[];
  readonly imageMounts?: readonly ResolvedImageMount[] | undefined;
  readonly rootChanges?: RootfsChanges | undefined;
  /** The working directory after resolving the image's symlinks. Absent if the path contains none. */
  readonly workingDirectoryTarget?: string;
  /**
   * The read end of a pipe. When its mounts are complete, the child waits on this pipe until the shim has checked the
   * mounts.
   */
  readonly gate: number;
  /** If absent, the container runs in the host's user namespace. */
  readonly users?: ContainerUserNamespace | undefined;
}

export interface ContainerUserNamespace extends UserNamespace {
  /** A detached mount of the layers directory, ID-mapped to the user namespace. */
  readonly layers: number;
  /** The namespaces to create for the container (CLONE.NEW…). */
  readonly cloneFlags: number;
  /** A shared PID namespace to join. */
  readonly pidNamespace?: number | undefined;
  /** The file that receives the PID of the container's process. */
  readonly pidFile: number;
}

export interface HookPlan {
  readonly statusFd: number;
  readonly mountNamespace: number;
  /** A detached copy of the host's mounts. */
  readonly host: number;
  /** The host path at which the hook finds the container's root file system. */
  readonly rootDirectory: string;
  readonly stdio: readonly [stdin: number, stdout: number, stderr: number];
  readonly hook: ContainerHook;
}

export interface ExecPlan extends ProcessPlan {
  readonly users?: UserNamespace | undefined;
  /** The namespaces of the running container. */
  readonly namespaces: { readonly pid: number; readonly mnt: number; readonly cgroup: number | undefined };
}

const mountOptionsMax = 4095;

export function planContainer(plan: ContainerPlan): readonly SyscallStep[] {
  const { security } = plan;
  const images = (plan.imageMounts ?? []).map((image, index) =>
    openImage(plan, image, `${plan.rootDirectory}-${index}`),
  );
  const onHost = images.flatMap(({ steps }) => steps);
  const kernel = planKernelMounts(plan);
  // A volume below a masked path of /sys would be invisible, as it is with runc. The shim rejects a volume below a
  // masked path of /proc.
  const isMasked = ({ containerPath }: BindMount) =>
    isWithin(containerPath, "/sys") && security.maskedPaths.some((path) => isWithin(containerPath, path));
  const volumes = [...kernel.otherDevices, ...plan.mounts, ...images.map(({ mount }) => mount)]
    .filter((mount) => !isMasked(mount))
    .toSorted((a, b) => pathSegmentsOf(a.containerPath).length - pathSegmentsOf(b.containerPath).length);
  return [
    ...joinCgroup(plan.cgroupProcs),
    ...setInheritedAttributes(plan),
    ...(plan.users ? prepareRootInUserNamespace(plan, plan.users, onHost) : prepareRoot(plan, onHost)),
    ...kernel.create,
    ...pivot,
    ...changeImage(plan),
    ...kernel.attach,
    ...volumes.flatMap(attachBindMount),
    ...kernel.protectVolumes(volumes),
    ...tryMakeDirectories(plan.workingDirectoryTarget ?? plan.process.workingDirectory),
    ...reportAndWaitAtBarrier(plan.gate, plan.statusFd, "wait for the check of the mounts"),
    // Hooks run while the process waits at the gate, and may write to the root file system.
    ...(security.readOnlyRootFilesystem ? makeRootReadOnly() : []),
    ...planExecve(plan, !security.privileged),
  ];
}

/**
 * Plans an exec, which takes two processes. The first process has the host's root directory and inherits the files of
 * all pods. It enters the container's mount namespace and forks, so that the container only ever sees the second
 * process.
 */
export function planExec(plan: ExecPlan): readonly SyscallStep[] {
  const { pid, mnt, cgroup } = plan.namespaces;
  return [
    ...setInheritedAttributes(plan),
    step("setns", "enter mnt namespace", [mnt, 0]),
    ...enterPidNamespace(pid),
    ...forkSiblingAndExit(0, plan.statusFd),
    ...joinCgroup(plan.cgroupProcs),
    ...(plan.users ? enterUserNamespace(plan.users) : []),
    ...enterSession(plan),
    ...(cgroup === undefined ? [] : [step("setns", "enter cgroup namespace", [cgroup, 0])]),
    ...planExecve(plan, true),
  ];
}

function makeRootReadOnly(): SyscallStep[] {
  const what = "make root file system read-only";
  const root = openPath(AT_FDCWD, "/", RESOLVE.NO_SYMLINKS, what);
  return [root, restrictMount({ resultOf: root }, MOUNT_ATTR.RDONLY, what)];
}

/** Only for host paths. For paths in a container, use the steps in mount-steps.ts. */
const moveMount = (fd: SyscallArgument, hostPath: string, what: string): SyscallStep =>
  step("move_mount", what, [fd, "", AT_FDCWD, hostPath, MOVE_MOUNT_F_EMPTY_PATH]);

/** A hook sees the host's mounts, with the container's mounts moved to the path that the hook expects. */
export function planHook({
  statusFd,
  mountNamespace,
  host,
  rootDirectory,
  stdio,
  hook,
}: HookPlan): readonly SyscallStep[] {
  const covered = "/proc";
  return [
    step("setns", "enter mnt namespace", [mountNamespace, 0]),
    step("unshare", "unshare mount namespace", [CLONE.NEWNS]),
    step("mount", "make mounts private", ["none", "/", 0, MS.REC | MS.PRIVATE, 0]),
    moveMount(host, covered, "mount the host"),
    step("pivot_root", "pivot_root", [covered, `${covered}${rootDirectory}`]),
    step("chdir", "chdir /", ["/"]),
    ...stdio.map((fd, target) => step("dup3", "set standard streams", [fd, target, 0])),
    step("setsid", "setsid", []),
    ...resetSignals(),
    ...closeFiles(statusFd),
    step("execve", `exec ${hook.path}`, [hook.path, stringList(hook.args), stringList(hook.env)]),
  ];
}

/**
 * Plans a process that exits once the file systems of `paths` have responded. Errors are left for the container's start
 * to report.
 */
export function planVolumeCheck(cgroupProcs: readonly number[], paths: readonly string[]): readonly SyscallStep[] {
  return [
    ...joinCgroup(cgroupProcs),
    // Unlike `stat`, `statfs` is never answered from a cache.
    ...paths.map((path) => step("statfs", `reach ${path}`, [path, new Uint8Array(128)])),
  ];
}

const joinCgroup = (procs: readonly number[]): SyscallStep[] =>
  procs.map((fd) => step("write", "join cgroup", [fd, "0", 1]));

/** These steps need the host's privileges and the host's /proc. Their effects survive a fork. */
function setInheritedAttributes(plan: ProcessPlan): SyscallStep[] {
  return [
    // Lowering the score below the parent's value requires a privilege that the host may lack if it is itself a
    // container.
    ...writeKernelFile("/proc/self/oom_score_adj", String(plan.oomScoreAdj), "set oom_score_adj", ["EACCES", "EPERM"]),
    ...applyAtExec(plan.process.appArmorProfile),
    ...limit(RLIMIT.NOFILE, plan.filesMax, plan.filesMax),
    // No core files, unless the container asks for them with `ulimit -c`.
    ...limit(RLIMIT.CORE, 0, -1),
    ...(plan.process.limits ?? []).map(({ resource, name, soft, hard }) =>
      step("prlimit64", describeLimit({ resource, name, soft, hard }, plan.hostLimits), [
        0,
        resource,
        { words: [soft, hard] },
        0,
      ]),
    ),
  ];
}

function describeLimit(
  { resource, name: given, soft, hard }: ResourceLimit,
  hostLimits: readonly string[] = [],
): string {
  const name = `set the ulimit ${given ?? resource} to ${soft}:${hard}`;
  return hostLimits[resource] ? `${name} (the node's limit is ${hostLimits[resource]})` : name;
}

/** Goes through the host's /proc, so the container cannot divert the write to a file of its own (CVE-2019-16884). */
function applyAtExec(appArmorProfile: string | undefined): SyscallStep[] {
  if (appArmorProfile === undefined) return [];
  const what = `apply AppArmor profile "${appArmorProfile}"`;
  return writeKernelFile("/proc/self/attr/apparmor/exec", `exec ${appArmorProfile}`, what);
}

function enterSession(plan: ProcessPlan): SyscallStep[] {
  return [
    step("setsid", "setsid", []),
    // Keyrings are not namespaced, so without this, root in a container could read the keys of the node's root. Some
    // kernels lack keyrings.
    step(
      "keyctl",
      "join a session keyring, within the host's kernel.keys.maxkeys",
      [KEYCTL_JOIN_SESSION_KEYRING, 0],
      ["ENOSYS", "EPERM"],
    ),
    ...plan.stdio.map((fd, target) => step("dup3", "set standard streams", [fd, target, 0])),
    ...(plan.terminal ? [step("ioctl", "set controlling terminal", [0, TIOCSCTTY, 0])] : []),
    step("umask", "umask", [0o022]),
  ];
}

function limit(resource: number, soft: number, hard: number): SyscallStep[] {
  // Raising a hard limit requires a privilege that the host may lack if it is itself a container. In that case, keep
  // the existing limit.
  return [step("prlimit64", "set resource limit", [0, resource, { words: [soft, hard] }, 0], ["EPERM"])];
}

/**
 * Mounts a read-only overlay of the image's layers on `directory`, and clones the requested path as a detached mount.
 * Must run in the layers directory. The empty `directory` is the lowest layer, because an overlay needs at least two.
 */
function openImage(
  plan: ContainerPlan,
  image: ResolvedImageMount,
  directory: string,
): { steps: SyscallStep[]; mount: BindMount } {
  const options = overlayOptions(plan, [...image.layers, directory]);
  const source = openPath(AT_FDCWD, directory + image.path, RESOLVE.NO_SYMLINKS, "open image volume");
  const copy = cloneMount({ resultOf: source }, "open image volume");
  const flags = MS.RDONLY | MS.NODEV | MS.NOSUID;
  return {
    steps: [
      step("mkdirat", `mkdir ${directory}`, [AT_FDCWD, directory, 0o755], ["EEXIST"]),
      step("mount", "mount image volume", ["overlay", directory, "overlay", flags, options]),
      source,
      ...copy.steps,
    ],
    mount: { ...image, fd: copy.fd, source: "image volume" },
  };
}

function overlayOptions(plan: ContainerPlan, layers: readonly string[], ...others: readonly string[]): string {
  const options = [`lowerdir=${layers.join(":")}`, ...others, ...(plan.hasUserXattrs ? ["userxattr"] : [])].join(",");
  if (Buffer.byteLength(options) > mountOptionsMax)
    throw new RangeError(`image has too many layers (${layers.length})`);
  return options;
}

/**
 * Mounts the root file system and makes it the working directory.
 *
 * @param onHost steps that run in the directory of the layers, while the host is still visible
 */
function prepareRoot(plan: ContainerPlan, onHost: readonly SyscallStep[]): SyscallStep[] {
  return [
    ...enterSession(plan),
    ...(plan.cgroups ? [step("unshare", "unshare cgroup namespace", [CLONE.NEWCGROUP])] : []),
    ...mountRoot(plan),
    ...onHost,
    step("chdir", `chdir ${plan.rootDirectory}`, [plan.rootDirectory]),
  ];
}

/**
 * Like `prepareRoot`, but uses two processes. The first process mounts the root file system, which only the host's root
 * may do. The first process then enters the user namespace and forks, so that the second process's namespaces are owned
 * by that user namespace.
 */
function prepareRootInUserNamespace(
  plan: ContainerPlan,
  users: ContainerUserNamespace,
  onHost: readonly SyscallStep[],
): SyscallStep[] {
  const { layersDirectory, rootDirectory } = plan;
  const root = step("open_tree", "open root file system", [AT_FDCWD, rootDirectory, OPEN_TREE_CLONE | O.CLOEXEC]);
  const flags = users.cloneFlags | (plan.cgroups ? CLONE.NEWCGROUP : 0);
  return [
    ...mountRoot(plan, moveMount(users.layers, layersDirectory, "mount the layers for the users of the container")),
    ...onHost,
    root,
    ...enterUserNamespace(users),
    ...enterPidNamespace(users.pidNamespace),
    ...forkSiblingAndExit(flags, plan.statusFd, users.pidFile),
    ...enterSession(plan),
    // The container's users cannot reach the runtime's directory, and every host has /proc.
    moveMount({ resultOf: root }, "/proc", "mount root file system"),
    step("chdir", "chdir to the root file system", ["/proc"]),
  ];
}

/** Makes the working directory the root and detaches the host's mounts. */
const pivot: readonly SyscallStep[] = [
  step("pivot_root", "pivot_root", [".", "."]),
  step("umount2", "unmount the host", [".", MNT_DETACH]),
  step("chdir", "chdir /", ["/"]),
];

/** Runs while the image is the only mount, so that the image's paths cannot reach into another mount. */
function changeImage({ rootChanges }: ContainerPlan): SyscallStep[] {
  return (rootChanges?.directories ?? []).flatMap(({ path, mode, uid, gid }) => [
    // EINVAL means that the owner is not mapped in the container's user namespace.
    step("fchownat", `set the owner of ${path}`, [AT_FDCWD, path, uid, gid, 0], ["EINVAL"]),
    step("fchmodat", `set the mode of ${path}`, [AT_FDCWD, path, mode]),
  ]);
}

function mountRoot(plan: ContainerPlan, ...before: readonly SyscallStep[]): SyscallStep[] {
  const overlay = overlayOptions(
    plan,
    plan.lowerDirectories,
    `upperdir=${plan.upperDirectory}`,
    `workdir=${plan.workDirectory}`,
    // `volatile` ignores fsync, which is safe if the upper directory is never mounted again. Without `volatile`, the
    // kernel syncs the whole disk when a container exits.
    ...(plan.isUpperKept ? [] : ["volatile"]),
  );
  const flags = plan.security.privileged ? 0 : MS.NODEV;
  return [
    // Slave, not private: a file system that the host unmounts must not stay mounted in this copy.
    step("mount", "make mounts private", ["none", "/", 0, MS.REC | MS.SLAVE, 0]),
    ...before,
    step("chdir", `chdir ${plan.layersDirectory}`, [plan.layersDirectory]),
    step("mount", "mount root file system", ["overlay", plan.rootDirectory, "overlay", flags, overlay]),
  ];
}
