/**
 * Lists the system calls that turn a forked child into a container's process, in order.
 *
 * Container: join control groups → own mount namespace → overlay → pivot_root → everything else is mounted from the
 * inside, so that no symbolic link of an image can point a mount at the host → give up privileges → execve. Sources of
 * bind mounts were opened by the shim before (`mounts[].fd`), since the host is no longer visible then.
 */
import {
  AT_FDCWD,
  CLONE,
  KEYCTL_JOIN_SESSION_KEYRING,
  MNT_DETACH,
  MOUNT_ATTR,
  MS,
  O,
  OPEN_TREE_CLONE,
  RLIMIT,
  S_IFCHR,
  TIOCSCTTY,
} from "#lib/linux/index.ts";
import { becomeProcess, closeFiles, type LastStepsPlan } from "./become-process.ts";
import type { ContainerHook, ContainerSecurity } from "../types.ts";
import type { CgroupLayout } from "./cgroup.ts";
import type { ResolvedImageMount, RootChanges } from "./records.ts";
import {
  type Argument,
  depth,
  directory,
  enterPidNamespace,
  forkSuccessor,
  makeDirectory,
  mountAt,
  moveMount,
  newFileSystem,
  parents,
  resetSignals,
  type Step,
  step,
  stringList,
  tryDirectory,
  waitAt,
} from "./steps.ts";
import { enterUsers, type UserNamespace } from "./user-namespace.ts";

export interface ProcessPlan extends LastStepsPlan {
  /** `cgroupProcs` has the files of `openCgroupProcs`. */
  readonly cgroupProcs: readonly number[];
  readonly stdio: readonly [stdin: number, stdout: number, stderr: number];
  readonly terminal: boolean;
  readonly oomScoreAdj: number;
  readonly filesMax: number;
}

export interface BindMount {
  /** `fd` is a detached mount with its attributes set. */
  readonly fd: Argument;
  readonly containerPath: string;
  readonly isDirectory: boolean;
  /** `source` serves only for messages. */
  readonly source: string;
}

export interface DeviceNode {
  readonly path: string;
  /** The default is the same path as in the container. */
  readonly hostPath?: string;
  readonly mode: number;
  readonly device: number;
  readonly readOnly?: boolean;
  /** The default is root. */
  readonly owner?: { readonly uid: number; readonly gid: number };
}

export interface ContainerPlan extends ProcessPlan {
  /**
   * `layersDirectory` is the working directory for the overlay's relative paths, which keeps its options within the
   * kernel's 4 KiB.
   */
  readonly layersDirectory: string;
  readonly lowerDirectories: readonly string[];
  readonly upperDirectory: string;
  readonly workDirectory: string;
  readonly rootDirectory: string;
  readonly security: ContainerSecurity;
  readonly mounts: readonly BindMount[];
  readonly imageMounts?: readonly ResolvedImageMount[] | undefined;
  readonly rootChanges?: RootChanges | undefined;
  /**
   * `workingDirectoryTarget` says where the links of the image lead the working directory. The field is absent if there
   * is no link on the way.
   */
  readonly workingDirectoryTarget?: string;
  /** The container may use device nodes that it makes in /dev, as far as its control group allows. */
  readonly mayMakeDevices?: boolean;
  /** The container gets a detached devpts instance and the shared /dev/shm. */
  readonly devptsFd: number;
  readonly shmFd: number;
  /** The container gets these devices besides the standard ones. */
  readonly devices: readonly DeviceNode[];
  readonly cgroups: CgroupLayout | undefined;
  /**
   * `gate` says where the child reports that its mounts are complete and then waits, so that hooks can prepare its
   * files.
   */
  readonly gate?: readonly [ready: number, go: number] | undefined;
  /** If `users` is absent, the container has the users of the host. */
  readonly users?: ContainerUsers | undefined;
}

export interface ContainerUsers extends UserNamespace {
  /** `layers` is a detached copy of the layers' directory, whose files belong to the users of the namespace. */
  readonly layers: number;
  /** `cloneFlags` has the flags of the namespaces that the container gets for itself (CLONE.NEW…). */
  readonly cloneFlags: number;
  /** `pidNamespace` is a PID namespace that it shares. */
  readonly pidNamespace?: number | undefined;
  /** Gets the pid of the container's process. */
  readonly pidFile: number;
}

export interface HookPlan {
  readonly statusFd: number;
  readonly mountNamespace: number;
  /** `host` is a detached copy of the host's mounts. */
  readonly host: number;
  /** The hook finds the container's root file system at this path of the host. */
  readonly rootDirectory: string;
  readonly stdio: readonly [stdin: number, stdout: number, stderr: number];
  readonly hook: ContainerHook;
}

export interface ExecPlan extends ProcessPlan {
  readonly users?: UserNamespace | undefined;
  /** The process enters the namespaces of the running container in this order. */
  readonly namespaces: readonly { readonly fd: number; readonly kind: "mnt" | "cgroup" }[];
}

const mountOptionsMax = 4095;

export function planContainer(plan: ContainerPlan): readonly Step[] {
  const images = (plan.imageMounts ?? []).map((image, index) => openImage(image, `${plan.rootDirectory}-${index}`));
  const onHost = images.flatMap(({ steps }) => steps);
  const mounts = [...plan.mounts, ...images.map(({ mount }) => mount)];
  return [
    ...joinGroups(plan),
    ...(plan.users ? changeUsersAndRoot(plan, plan.users, onHost) : changeRoot(plan, onHost)),
    ...mountFileSystems(plan),
    ...makeDevices(plan),
    ...mounts.toSorted((a, b) => depth(a.containerPath) - depth(b.containerPath)).flatMap(attachBind),
    ...tryDirectory(plan.workingDirectoryTarget ?? plan.process.workingDirectory),
    ...(plan.gate ? waitForHooks(plan.gate) : []),
    ...protectPaths(plan),
    ...becomeProcess(plan, !plan.security.privileged),
  ];
}

export function planExec(plan: ExecPlan): readonly Step[] {
  return [
    ...joinGroups(plan),
    ...(plan.users ? enterUsers(plan.users) : []),
    ...enterSession(plan),
    ...plan.namespaces.map(({ fd, kind }) => step("setns", `enter ${kind} namespace`, [fd, 0])),
    ...becomeProcess(plan, true),
  ];
}

function waitForHooks([ready, go]: readonly [number, number]): Step[] {
  return [step("write", "tell that mounts are there", [ready, "1", 1]), ...waitAt(go, "wait for hooks")];
}

/** A hook sees the host's mounts, with the container's mounts moved to the path that the hook expects. */
export function planHook({ statusFd, mountNamespace, host, rootDirectory, stdio, hook }: HookPlan): readonly Step[] {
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

/** Ends when the file systems of `paths` have answered. Its failures are left for the container's own start to report. */
export function planVolumeCheck(cgroupProcs: readonly number[], paths: readonly string[]): readonly Step[] {
  return [
    ...joinCgroup(cgroupProcs),
    // Unlike `stat`, this is never answered from a cache.
    ...paths.map((path) => step("statfs", `reach ${path}`, [path, new Uint8Array(128)])),
  ];
}

const joinCgroup = (procs: readonly number[]): Step[] =>
  procs.map((fd) => step("write", "join control group", [fd, "0", 1]));

/** Plans the steps that need privileges on the host. */
function joinGroups(plan: ProcessPlan): Step[] {
  const score = step("openat", "open oom_score_adj", [AT_FDCWD, "/proc/self/oom_score_adj", O.WRONLY | O.CLOEXEC, 0]);
  const scoreText = String(plan.oomScoreAdj);
  return [
    ...joinCgroup(plan.cgroupProcs),
    score,
    // Lowering it below what the parent has needs a privilege that a nested host may lack.
    step("write", "set oom_score_adj", [{ resultOf: score }, scoreText, scoreText.length], ["EACCES", "EPERM"]),
    ...limit(RLIMIT.NOFILE, plan.filesMax, plan.filesMax),
    // No core files, unless the container asks for them with `ulimit -c`.
    ...limit(RLIMIT.CORE, 0, -1),
    ...(plan.process.limits ?? []).map(({ resource, soft, hard }) =>
      step("prlimit64", `set resource limit ${resource} to ${soft}:${hard}`, [0, resource, { words: [soft, hard] }, 0]),
    ),
  ];
}

function enterSession(plan: ProcessPlan): Step[] {
  return [
    step("setsid", "setsid", []),
    // Keyrings have no namespace: without this, root in a container reads the keys of the node's root. Kernels may lack keyrings.
    step("keyctl", "join a session keyring", [KEYCTL_JOIN_SESSION_KEYRING, 0], ["ENOSYS", "EPERM"]),
    ...plan.stdio.map((fd, target) => step("dup3", "set standard streams", [fd, target, 0])),
    ...(plan.terminal ? [step("ioctl", "set controlling terminal", [0, TIOCSCTTY, 0])] : []),
    step("umask", "umask", [0o022]),
  ];
}

function limit(resource: number, soft: number, hard: number): Step[] {
  // Raising a hard limit needs a privilege that a nested host may lack. Then the existing limit stays.
  return [step("prlimit64", "set resource limit", [0, resource, { words: [soft, hard] }, 0], ["EPERM"])];
}

/**
 * Mounts a read-only overlay of the image's layers on `directory`, and makes a detached copy of the wanted path in it.
 * The working directory must be that of the layers. The empty `directory` is the lowest layer, because an overlay needs
 * two.
 */
function openImage(image: ResolvedImageMount, directory: string): { steps: Step[]; mount: BindMount } {
  const options = overlayOptions([...image.layers, directory]);
  const copy = step("open_tree", "open image volume", [AT_FDCWD, directory + image.path, OPEN_TREE_CLONE | O.CLOEXEC]);
  const flags = MS.RDONLY | MS.NODEV | MS.NOSUID;
  return {
    steps: [
      makeDirectory(directory),
      step("mount", "mount image volume", ["overlay", directory, "overlay", flags, options]),
      copy,
    ],
    mount: { ...image, fd: { resultOf: copy }, source: "image volume" },
  };
}

function overlayOptions(layers: readonly string[], ...others: readonly string[]): string {
  const options = [`lowerdir=${layers.join(":")}`, ...others].join(",");
  if (Buffer.byteLength(options) > mountOptionsMax)
    throw new RangeError(`image has too many layers (${layers.length})`);
  return options;
}

/** `onHost` has the steps that run in the directory of the layers, while the host is still visible. */
function changeRoot(plan: ContainerPlan, onHost: readonly Step[]): Step[] {
  return [
    ...enterSession(plan),
    ...(plan.cgroups ? [step("unshare", "unshare cgroup namespace", [CLONE.NEWCGROUP])] : []),
    ...mountRoot(plan),
    ...onHost,
    step("chdir", `chdir ${plan.rootDirectory}`, [plan.rootDirectory]),
    ...pivot,
    ...changeImage(plan),
    ...mountAt("/proc", "proc", restricted),
    ...mountAt("/sys", "sysfs", restricted | readOnlyUnlessPrivileged(plan)),
  ];
}

/**
 * The first process mounts the root file system, which only root of the host may do. Then it enters the user namespace and
 * forks: the second process has namespaces that belong to the users of the container. The kernel lets it mount /proc
 * and /sys only while it still sees those of the host.
 */
function changeUsersAndRoot(plan: ContainerPlan, users: ContainerUsers, onHost: readonly Step[]): Step[] {
  const { layersDirectory, rootDirectory } = plan;
  const root = step("open_tree", "open root file system", [AT_FDCWD, rootDirectory, OPEN_TREE_CLONE | O.CLOEXEC]);
  const flags = users.cloneFlags | (plan.cgroups ? CLONE.NEWCGROUP : 0);
  const proc = newFileSystem("proc", MOUNT_ATTR.NOSUID | MOUNT_ATTR.NODEV | MOUNT_ATTR.NOEXEC);
  const readOnly = plan.security.privileged ? 0 : MOUNT_ATTR.RDONLY;
  const sys = newFileSystem("sysfs", MOUNT_ATTR.NOSUID | MOUNT_ATTR.NODEV | MOUNT_ATTR.NOEXEC | readOnly);
  return [
    ...mountRoot(plan, moveMount(users.layers, layersDirectory, "mount the layers for the users of the container")),
    ...onHost,
    root,
    ...enterUsers(users),
    ...enterPidNamespace(users.pidNamespace),
    ...forkSuccessor(flags, plan.statusFd, users.pidFile),
    ...enterSession(plan),
    ...proc.steps,
    ...sys.steps,
    moveMount({ resultOf: root }, "/proc", "mount root file system"),
    step("chdir", "chdir to the root file system", ["/proc"]),
    ...pivot,
    ...changeImage(plan),
    ...directory("/proc"),
    moveMount({ resultOf: proc.mount }, "/proc", "mount proc on /proc"),
    ...directory("/sys"),
    moveMount({ resultOf: sys.mount }, "/sys", "mount sysfs on /sys"),
  ];
}

/** The working directory becomes the root, and the host disappears. */
const pivot: readonly Step[] = [
  step("pivot_root", "pivot_root", [".", "."]),
  step("umount2", "unmount the host", [".", MNT_DETACH]),
  step("chdir", "chdir /", ["/"]),
];

/** Runs while the image is the only mount, so that its paths cannot reach into another one. */
function changeImage({ rootChanges }: ContainerPlan): Step[] {
  return (rootChanges?.directories ?? []).flatMap(({ path, mode, uid, gid }) => [
    // EINVAL: the owner is not among the users of the container.
    step("fchownat", `set the owner of ${path}`, [AT_FDCWD, path, uid, gid, 0], ["EINVAL"]),
    step("fchmodat", `set the mode of ${path}`, [AT_FDCWD, path, mode]),
  ]);
}

function mountRoot(plan: ContainerPlan, ...before: readonly Step[]): Step[] {
  const overlay = overlayOptions(
    plan.lowerDirectories,
    `upperdir=${plan.upperDirectory}`,
    `workdir=${plan.workDirectory}`,
    // No upper directory is mounted twice. Without `volatile` the kernel syncs the whole disk when a container ends.
    "volatile",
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

const restricted = MS.NOSUID | MS.NODEV | MS.NOEXEC;
const readOnlyUnlessPrivileged = (plan: ContainerPlan) => (plan.security.privileged ? 0 : MS.RDONLY);

function mountFileSystems(plan: ContainerPlan): Step[] {
  return [
    ...mountAt("/dev", "tmpfs", MS.NOSUID | MS.STRICTATIME, "mode=755,size=65536k"),
    ...directory("/dev/pts"),
    moveMount(plan.devptsFd, "/dev/pts", "mount devpts on /dev/pts"),
    ...mountAt("/dev/mqueue", "mqueue", restricted),
    ...directory("/dev/shm"),
    moveMount(plan.shmFd, "/dev/shm", "mount /dev/shm"),
    ...mountCgroups(plan.cgroups, restricted | readOnlyUnlessPrivileged(plan)),
  ];
}

/** Shows the container its own limits. Language runtimes size their heaps and thread pools by them. */
function mountCgroups(layout: CgroupLayout | undefined, flags: number): Step[] {
  if (!layout) return [];
  if (layout.version === 2) return [step("mount", "mount cgroup", ["cgroup", "/sys/fs/cgroup", "cgroup2", flags, 0])];
  const hierarchies = new Map<string, string[]>();
  for (const [controller, mountPoint] of Object.entries(layout.mounts)) {
    hierarchies.set(mountPoint, [...(hierarchies.get(mountPoint) ?? []), controller]);
  }
  const target = "/sys/fs/cgroup";
  return [
    step("mount", "mount cgroup", ["tmpfs", target, "tmpfs", MS.NOSUID | MS.NODEV | MS.NOEXEC, "mode=755"]),
    ...[...hierarchies.values()].flatMap((controllers) =>
      mountAt(`${target}/${controllers.join(",")}`, "cgroup", flags, controllers.join(",")),
    ),
    // Without cpuset, Java ignores all limits. EBUSY means that it shares a hierarchy with other controllers.
    ...(layout.hasCpuset ? mountAt(`${target}/cpuset`, "cgroup", flags, "cpuset") : []).map((each) => ({
      ...each,
      tolerate: ["EEXIST", "EBUSY"] as const,
    })),
    // Programs look for a controller under its own name, also where several share a hierarchy.
    ...[...hierarchies.values()]
      .filter((controllers) => controllers.length > 1)
      .flatMap((all) =>
        all.map((name) => step("symlinkat", `link ${name}`, [all.join(","), AT_FDCWD, `${target}/${name}`])),
      ),
    step("mount", "protect cgroup", ["none", target, 0, MS.REMOUNT | MS.BIND | flags, 0]),
  ];
}

const standardDevices: readonly DeviceNode[] = [
  { path: "/dev/null", mode: 0o666, device: (1 << 8) | 3 },
  { path: "/dev/zero", mode: 0o666, device: (1 << 8) | 5 },
  { path: "/dev/full", mode: 0o666, device: (1 << 8) | 7 },
  { path: "/dev/random", mode: 0o666, device: (1 << 8) | 8 },
  { path: "/dev/urandom", mode: 0o666, device: (1 << 8) | 9 },
  { path: "/dev/tty", mode: 0o666, device: (5 << 8) | 0 },
].map((node) => ({ ...node, mode: node.mode | S_IFCHR }));

/** Returns all devices that a container without privileges may open. */
export const permittedDevices = (given: readonly DeviceNode[]): readonly DeviceNode[] => [...standardDevices, ...given];

const deviceLinks = [
  ["pts/ptmx", "/dev/ptmx"],
  ["/proc/self/fd", "/dev/fd"],
  ["/proc/self/fd/0", "/dev/stdin"],
  ["/proc/self/fd/1", "/dev/stdout"],
  ["/proc/self/fd/2", "/dev/stderr"],
] as const;

function makeDevices(plan: ContainerPlan): Step[] {
  // Only root of the host can make device nodes. With users of its own, a container has mounts of the host's nodes.
  const given = plan.users ? [] : permittedDevices(plan.devices);
  // All other mounts have `nodev`. A device with a path outside of /dev is made in /dev, and mounted at its path.
  const devices = given.map((each, index) =>
    each.path.startsWith("/dev/") ? each : { ...each, path: `/dev/.given/${index}` },
  );
  return [
    step("umask", "umask", [0]),
    ...devices.flatMap(({ path, mode, device, owner }) => [
      ...parents(path),
      step("mknodat", `create ${path}`, [AT_FDCWD, path, mode, device], ["EEXIST"]),
      ...(owner ? [step("fchownat", `give ${path} away`, [AT_FDCWD, path, owner.uid, owner.gid, 0])] : []),
    ]),
    step("umask", "umask", [0o022]),
    ...given.flatMap(({ path }, index) => (path === devices[index]!.path ? [] : bindFile(devices[index]!.path, path))),
    ...(plan.security.privileged || plan.mayMakeDevices ? [] : confineDevices(devices)),
    ...deviceLinks.map(([target, path]) => step("symlinkat", `create ${path}`, [target, AT_FDCWD, path])),
    ...(plan.terminal
      ? [
          step("mknodat", "create /dev/console", [AT_FDCWD, "/dev/console", 0o100600, 0], ["EEXIST"]),
          step("mount", "mount /dev/console", ["/dev/pts/0", "/dev/console", 0, MS.BIND, 0]),
        ]
      : []),
  ];
}

const bindFile = (source: string, path: string): Step[] => [
  ...parents(path),
  createFile(path, `create ${path}`),
  step("mount", `mount ${path}`, [source, path, 0, MS.BIND, 0]),
];

/**
 * Each permitted device node becomes a mount of its own, and /dev gets `nodev`: device nodes that the container creates
 * there or on its other mounts cannot be opened.
 */
function confineDevices(given: readonly DeviceNode[]): Step[] {
  const flags = MS.REMOUNT | MS.BIND | MS.NOSUID | MS.NODEV | MS.NOEXEC;
  return [
    ...given.map(({ path }) => step("mount", `mount ${path}`, [path, path, 0, MS.BIND, 0])),
    step("mount", "confine /dev", ["none", "/dev", 0, flags, 0]),
  ];
}

function attachBind(mount: BindMount): Step[] {
  const { containerPath } = mount;
  const what = `error mounting "${mount.source}" to "${containerPath}"`;
  return [
    ...(mount.isDirectory ? directory(containerPath) : [...parents(containerPath), createFile(containerPath, what)]),
    moveMount(mount.fd, containerPath, what),
  ];
}

/**
 * Opens (to read: an open writer would keep a mount from turning read-only) instead of mknod: it goes through a
 * dangling link, such as an image's /etc/resolv.conf may be.
 */
function createFile(path: string, what: string): Step {
  // An existing file need not be openable. If it is unusable, the mount that follows fails.
  return step(
    "openat",
    what,
    [AT_FDCWD, path, O.CREAT | O.NOCTTY | O.NONBLOCK | O.CLOEXEC, 0o644],
    ["EISDIR", "EROFS", "EACCES", "ETXTBSY", "ENODEV"],
  );
}

function protectPaths(plan: ContainerPlan): Step[] {
  const { security } = plan;
  const steps: Step[] = [];
  for (const path of security.readonlyPaths) {
    // procfs and sysfs keep these flags; a remount that left them out would clear them.
    const flags = MS.NOSUID | MS.NODEV | MS.NOEXEC;
    steps.push(
      step("mount", `protect ${path}`, [path, path, 0, MS.BIND | MS.REC, 0], ["ENOENT"], 1),
      step("mount", `protect ${path}`, ["none", path, 0, MS.BIND | MS.REMOUNT | MS.RDONLY | flags, 0]),
    );
  }
  for (const path of security.maskedPaths) {
    // A file is covered by the null device, a directory by an empty file system: ENOTDIR tells which it is.
    steps.push(
      step("mount", `mask ${path}`, ["/dev/null", path, 0, MS.BIND, 0], ["ENOENT", "ENOTDIR"]),
      step("mount", `mask ${path}`, ["tmpfs", path, "tmpfs", MS.RDONLY, "size=0k"], ["ENOENT", "ENOTDIR"]),
    );
  }
  if (security.readOnlyRootFilesystem) {
    const flags = MS.REMOUNT | MS.BIND | MS.RDONLY | (security.privileged ? 0 : MS.NODEV);
    steps.push(step("mount", "make root file system read-only", ["none", "/", 0, flags, 0]));
  }
  return steps;
}
