/**
 * Steps that create and attach mounts through file descriptors.
 *
 * The steps run after `pivot_root`, so an ordinary symlink in an image or a volume cannot lead out of the container. A
 * magic link such as `/proc/self/fd/7` or `/proc/1/root` can lead out, so no step follows magic links.
 *
 * @see https://man7.org/linux/man-pages/man2/openat2.2.html
 */
import {
  AT_EMPTY_PATH,
  AT_FDCWD,
  AT_RECURSIVE,
  type ErrnoName,
  FSCONFIG_CMD_CREATE,
  FSCONFIG_SET_FLAG,
  FSCONFIG_SET_STRING,
  FSMOUNT_CLOEXEC,
  FSOPEN_CLOEXEC,
  MOVE_MOUNT_F_EMPTY_PATH,
  MOVE_MOUNT_T_EMPTY_PATH,
  O,
  OPEN_TREE_CLONE,
  RESOLVE,
} from "#lib/linux/index.ts";
import { type SyscallArgument, close, openPath, type SyscallStep, step } from "./steps.ts";

/** Steps that open a file, and the descriptor that they leave open. */
export interface OpenFdSteps {
  readonly steps: readonly SyscallStep[];
  readonly fd: SyscallArgument;
}

export interface BindMount {
  /** A detached mount whose attributes are already set. */
  readonly fd: SyscallArgument;
  readonly containerPath: string;
  readonly isDirectory: boolean;
  /** Names the source in error messages. */
  readonly source: string;
}

/**
 * Creates a detached file system.
 *
 * @param attributes a combination of `MOUNT_ATTR` flags
 * @param options entries such as `mode=755` or `cpuset`
 */
export function newFileSystem(type: string, attributes: number, options: readonly string[] = []): OpenFdSteps {
  const context = step("fsopen", `fsopen ${type}`, [type, FSOPEN_CLOEXEC]);
  const fd = { resultOf: context };
  const configure = [`source=${type}`, ...options].map((option) => {
    const [key = "", value] = option.split("=");
    const setting = value === undefined ? [FSCONFIG_SET_FLAG, key] : [FSCONFIG_SET_STRING, key, value];
    return step("fsconfig", `set ${type} option ${option}`, [fd, ...setting]);
  });
  const create = step("fsconfig", `create ${type}`, [fd, FSCONFIG_CMD_CREATE]);
  const mount = step("fsmount", `mount ${type}`, [fd, FSMOUNT_CLOEXEC, attributes]);
  return { steps: [context, ...configure, create, mount, close(fd)], fd: { resultOf: mount } };
}

/** Creates a detached bind mount of an open file or directory, including the mounts below it. */
export function cloneMount(source: SyscallArgument, what: string): OpenFdSteps {
  const clone = step("open_tree", what, [source, "", OPEN_TREE_CLONE | O.CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE]);
  return { steps: [clone], fd: { resultOf: clone } };
}

/** Attaches a detached mount to an open mount point. */
export function attachMount(
  { mount, target }: Readonly<Record<"mount" | "target", SyscallArgument>>,
  what: string,
): SyscallStep {
  return step("move_mount", what, [mount, "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH]);
}

/** Adds `MOUNT_ATTR` flags to a mount. */
export function restrictMount(
  mount: SyscallArgument,
  attributes: number,
  what: string,
  { isRecursive = false } = {},
): SyscallStep {
  const flags = AT_EMPTY_PATH | (isRecursive ? AT_RECURSIVE : 0);
  return step("mount_setattr", what, [mount, "", flags, { words: [attributes, 0, 0, 0] }, 32]);
}

/** Attaches `mount` to the directory `name` of `parent`. Creates the directory if it is missing, and rejects a symlink. */
export function attachMountAt(
  parent: SyscallArgument,
  name: string,
  mount: SyscallArgument,
  what: string,
): SyscallStep[] {
  const open = openPath(parent, `${name}/`, RESOLVE.NO_SYMLINKS, what);
  const target = { resultOf: open };
  return [
    step("mkdirat", what, [parent, name, 0o755], ["EEXIST", "EROFS"]),
    open,
    attachMount({ mount, target }, what),
    close(target),
  ];
}

/** Attaches a volume, and creates its mount point if needed. */
export function attachBindMount({ fd, containerPath, isDirectory, source }: BindMount): SyscallStep[] {
  const what = `error mounting "${source}" to "${containerPath}"`;
  const target = isDirectory ? openDirectory(pathSegmentsOf(containerPath), what) : openFile(containerPath, what);
  return [...target.steps, attachMount({ mount: fd, target: target.fd }, what), close(target.fd)];
}

/**
 * Creates a directory and its parents where possible. If that fails, the first step that uses the directory reports the
 * error.
 */
export function tryMakeDirectories(path: string): SyscallStep[] {
  const tolerate: readonly ErrnoName[] = ["EEXIST", "EROFS", "ENOTDIR", "EACCES", "EPERM", "ENOENT", "ELOOP"];
  const segments = pathSegmentsOf(path);
  return segments.flatMap((name, index) => {
    const what = `mkdir ${path}`;
    const parent = `/${segments.slice(0, index).join("/")}`;
    const open = { ...openPath(AT_FDCWD, parent, RESOLVE.NO_MAGICLINKS, what), tolerate, skip: 2 };
    return [open, step("mkdirat", what, [{ resultOf: open }, name, 0o755], tolerate), close({ resultOf: open })];
  });
}

export const pathSegmentsOf = (path: string): readonly string[] => path.split("/").filter(Boolean);

/** Opens a directory segment by segment, and creates the missing ones. */
function openDirectory(segments: readonly string[], what: string): OpenFdSteps {
  const root = openPath(AT_FDCWD, "/", RESOLVE.NO_MAGICLINKS, what);
  const steps = [root];
  let fd = { resultOf: root };
  for (const name of segments) {
    const open = openPath(fd, `${name}/`, RESOLVE.NO_MAGICLINKS, what);
    steps.push(step("mkdirat", what, [fd, name, 0o755], ["EEXIST"]), open, close(fd));
    fd = { resultOf: open };
  }
  return { steps, fd };
}

/**
 * Opens a file, and creates it if it is missing. `O_CREAT` also creates the target of a dangling symlink, and
 * `/etc/resolv.conf` is often such a symlink. The file is opened for reading, because a file that is open for writing
 * would keep its mount from becoming read-only.
 */
function openFile(path: string, what: string): OpenFdSteps {
  const segments = pathSegmentsOf(path);
  const name = segments.at(-1) ?? ".";
  const parent = openDirectory(segments.slice(0, -1), what);
  const how = { words: [O.CREAT | O.NOCTTY | O.NONBLOCK | O.CLOEXEC, 0o644, RESOLVE.NO_MAGICLINKS] };
  // An existing file need not be readable. If it is unusable, the next steps fail.
  const tolerate: readonly ErrnoName[] = ["EISDIR", "EROFS", "EACCES", "ETXTBSY", "ENODEV", "ENXIO"];
  const create = step("openat2", what, [parent.fd, name, how, 24], tolerate, 1);
  const open = openPath(parent.fd, name, RESOLVE.NO_MAGICLINKS, what);
  return {
    steps: [...parent.steps, create, close({ resultOf: create }), open, close(parent.fd)],
    fd: { resultOf: open },
  };
}
