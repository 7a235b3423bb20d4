/** Small wrappers for system calls that Bun and Node do not expose. */
import { Arena, systemCall, SystemCallError, trySystemCall } from "./system-call.ts";
import {
  AT_EMPTY_PATH,
  AT_FDCWD,
  AT_RECURSIVE,
  errnos,
  F_DUPFD_CLOEXEC,
  FSCONFIG_CMD_CREATE,
  FSCONFIG_SET_STRING,
  MNT_DETACH,
  MOUNT_ATTR,
  MOVE_MOUNT_F_EMPTY_PATH,
  O,
  OPEN_TREE_CLONE,
  PR,
  RESOLVE,
  TIOCGPTPEER,
  TIOCSPTLCK,
  TIOCSWINSZ,
  WNOHANG,
} from "./numbers.ts";

export interface MountRequest {
  readonly source: string;
  readonly target: string;
  readonly type?: string;
  readonly flags?: number;
  readonly data?: string;
}

export function mount(request: MountRequest): void {
  const arena = new Arena();
  systemCall(
    "mount",
    `mount ${request.type ?? request.source} on ${request.target}`,
    arena.string(request.source),
    arena.string(request.target),
    request.type === undefined ? 0 : arena.string(request.type),
    request.flags ?? 0,
    request.data === undefined ? 0 : arena.string(request.data),
  );
  arena.release();
}

/** Lazily detaches a mount, even if it is in use. Returns false if nothing is mounted there. */
export function unmount(target: string): boolean {
  const arena = new Arena();
  const result = trySystemCall("umount2", arena.string(target), MNT_DETACH);
  arena.release();
  if (result === -errnos.EINVAL || result === -errnos.ENOENT) return false;
  if (result < 0) throw new SystemCallError(`unmount ${target}`, -result);
  return true;
}

export function unshare(flags: number): void {
  systemCall("unshare", "unshare", flags);
}

export function setNamespace(fd: number, type: number): void {
  systemCall("setns", "setns", fd, type);
}

export interface MountAttributes {
  readonly set: number;
  readonly propagation: number;
  /** Attributes to clear on the copy's root mount, unless a user namespace has locked them. */
  readonly clear?: number | undefined;
  /** Whether `MOUNT_ATTR.RDONLY` also applies to submounts. */
  readonly isRecursiveReadOnly?: boolean | undefined;
  /** A user namespace descriptor. If set, the mount is ID-mapped: file owners are mapped through that namespace. */
  readonly userNamespace?: number | undefined;
}

/**
 * Opens `path` as a reference (O_PATH), close-on-exec. Fails with ELOOP when any part of the path is a symbolic link.
 * A relative path starts at the descriptor `directory`.
 */
export function openWithoutSymlinks(path: string, directory = AT_FDCWD): number {
  const arena = new Arena();
  const how = arena.words([BigInt(O.PATH | O.CLOEXEC), 0n, BigInt(RESOLVE.NO_SYMLINKS | RESOLVE.NO_MAGICLINKS)]);
  const fd = systemCall("openat2", `open ${path}`, directory, arena.string(path), how, 24);
  arena.release();
  return fd;
}

/** Returns a close-on-exec descriptor for a detached, recursive copy of a mount. `of` is a path or an open file. */
export function cloneMountTree(of: string | number, attributes: MountAttributes): number {
  const arena = new Arena();
  const isPath = typeof of === "string";
  const fd = systemCall(
    "open_tree",
    `open ${of}`,
    isPath ? AT_FDCWD : of,
    arena.string(isPath ? of : ""),
    OPEN_TREE_CLONE | O.CLOEXEC | AT_RECURSIVE | (isPath ? 0 : AT_EMPTY_PATH),
  );
  try {
    if (attributes.clear) {
      const words = arena.words([0n, BigInt(attributes.clear), 0n, 0n]);
      trySystemCall("mount_setattr", fd, arena.string(""), AT_EMPTY_PATH, words, 32);
    }
    // Read-only applies to the copy's root mount only, as with a remount. The other attributes apply to the whole tree.
    const readOnly = attributes.isRecursiveReadOnly ? 0 : attributes.set & MOUNT_ATTR.RDONLY;
    if (readOnly !== 0) setMountAttributes(fd, "set attributes", { set: readOnly, propagation: 0 }, 0);
    const what = attributes.userNamespace === undefined ? "set attributes" : `translate the owners of files in ${of}`;
    setMountAttributes(fd, what, { ...attributes, set: attributes.set & ~readOnly }, AT_RECURSIVE);
    return fd;
  } catch (error) {
    systemCall("close", "close", fd);
    throw error;
  }
}

/**
 * Bind-mounts `source` at `target`. Unlike a bind mount followed by a remount, it is never visible without its
 * attributes.
 */
export function bindWithAttributes(source: string | number, target: string, attributes: MountAttributes): void {
  const tree = cloneMountTree(source, attributes);
  const arena = new Arena();
  try {
    const to = arena.string(target);
    systemCall("move_mount", `mount ${target}`, tree, arena.string(""), AT_FDCWD, to, MOVE_MOUNT_F_EMPTY_PATH);
  } finally {
    arena.release();
    systemCall("close", "close", tree);
  }
}

/** `fd` is a mount, which may be detached. */
export function setMountAttributes(fd: number, what: string, attributes: MountAttributes, flags: number): void {
  const arena = new Arena();
  const { set, propagation, userNamespace } = attributes;
  const all = userNamespace === undefined ? set : set | MOUNT_ATTR.IDMAP;
  const words = arena.words([BigInt(all), 0n, BigInt(propagation), BigInt(userNamespace ?? 0)]);
  systemCall("mount_setattr", what, fd, arena.string(""), AT_EMPTY_PATH | flags, words, 32);
  arena.release();
}

/** Makes the kernel load the module for a file system type, if there is one. */
export function loadFileSystem(type: string): void {
  const arena = new Arena();
  const context = trySystemCall("fsopen", arena.string(type), 1);
  if (context >= 0) systemCall("close", "close", context);
  arena.release();
}

/**
 * Returns a detached new file system; the fd is close-on-exec. Option values are limited to 255 bytes by the kernel.
 */
export function createFileSystem(type: string, options: Readonly<Record<string, string>>, attributes: number): number {
  const arena = new Arena();
  const context = systemCall("fsopen", `fsopen ${type}`, arena.string(type), 1);
  try {
    for (const [key, value] of Object.entries(options)) {
      systemCall(
        "fsconfig",
        `${type} option ${key}`,
        context,
        FSCONFIG_SET_STRING,
        arena.string(key),
        arena.string(value),
      );
    }
    systemCall("fsconfig", `create ${type}`, context, FSCONFIG_CMD_CREATE, 0, 0, 0);
    return systemCall("fsmount", `fsmount ${type}`, context, 1, attributes);
  } finally {
    systemCall("close", "close", context);
    arena.release();
  }
}

/** Opens relative to a directory fd (which may be a detached mount). */
export function openAt(directory: number, path: string, flags: number): number {
  const arena = new Arena();
  const fd = systemCall("openat", `open ${path}`, directory, arena.string(path), flags | O.CLOEXEC, 0);
  arena.release();
  return fd;
}

/** Returns the read end and the write end, both close-on-exec. */
export function pipe(): readonly [number, number] {
  const arena = new Arena();
  const ends = new Int32Array(2);
  systemCall("pipe2", "pipe", arena.bytes(ends), O.CLOEXEC);
  arena.release();
  return [ends[0]!, ends[1]!];
}

export interface PseudoTerminal {
  readonly controller: number;
  /** Descriptor of the terminal side, for the child process. */
  readonly peer: number;
}

/**
 * Creates a pseudo-terminal in the devpts instance whose root is `directory`. In the container's own instance, `tty`
 * and `/dev/pts/N` agree. The peer is opened through the controller, never by path.
 */
export function openTerminal(directory: number): PseudoTerminal {
  const controller = openAt(directory, "ptmx", O.RDWR | O.NOCTTY | O.NONBLOCK);
  const arena = new Arena();
  try {
    systemCall("ioctl", "unlock terminal", controller, TIOCSPTLCK, arena.bytes(new Int32Array(1)));
    const peer = systemCall("ioctl", "open terminal peer", controller, TIOCGPTPEER, O.RDWR | O.NOCTTY | O.CLOEXEC);
    return { controller, peer };
  } catch (error) {
    systemCall("close", "close", controller);
    throw error;
  } finally {
    arena.release();
  }
}

/**
 * Returns another descriptor for the same file, close-on-exec. Bun's event loop accepts each descriptor for one purpose
 * only.
 */
export function duplicateFd(fd: number, lowest = 3): number {
  return systemCall("fcntl", "duplicate file", fd, F_DUPFD_CLOEXEC, lowest);
}

/** Returns a close-on-exec eventfd. It becomes readable when a nonzero eight-byte value is written to it. */
export function createEventFd(): number {
  return systemCall("eventfd2", "eventfd", 0, O.CLOEXEC);
}

export function resizeTerminal(controller: number, size: { readonly columns: number; readonly rows: number }): void {
  const arena = new Arena();
  trySystemCall("ioctl", controller, TIOCSWINSZ, arena.bytes(new Uint16Array([size.rows, size.columns, 0, 0])));
  arena.release();
}

/** Returns false if the process does not exist. */
export function kill(pid: number, signal: number): boolean {
  const result = trySystemCall("kill", pid, signal);
  if (result === -errnos.ESRCH) return false;
  if (result < 0) throw new SystemCallError(`kill ${pid}`, -result);
  return true;
}

/** Reaps one exited child without blocking. Returns undefined if there is none. */
export function reapChild(): { readonly pid: number; readonly status: number } | undefined {
  const arena = new Arena();
  const status = new Int32Array(1);
  const pid = trySystemCall("wait4", -1, arena.bytes(status), WNOHANG, 0);
  arena.release();
  return pid > 0 ? { pid, status: status[0]! } : undefined;
}

export function processControl(option: number, value: number): void {
  systemCall("prctl", `prctl ${option}`, option, value, 0, 0, 0);
}

/** Sets the name in `/proc/PID/comm`. Call it on the main thread. */
export function setProcessName(name: string): void {
  const arena = new Arena();
  systemCall("prctl", "set the process name", PR.SET_NAME, arena.string(name), 0, 0, 0);
  arena.release();
}

export function changeRoot(path: string): void {
  const arena = new Arena();
  systemCall("chroot", `chroot ${path}`, arena.string(path));
  arena.release();
}

/** Swaps two paths atomically (`RENAME_EXCHANGE` in rename(2)). */
export function exchangePaths(first: string, second: string): void {
  const RENAME_EXCHANGE = 2;
  const arena = new Arena();
  const paths = [AT_FDCWD, arena.string(first), AT_FDCWD, arena.string(second)] as const;
  systemCall("renameat2", `exchange ${first} and ${second}`, ...paths, RENAME_EXCHANGE);
  arena.release();
}

export function makeDeviceNode(path: string | Buffer, mode: number, device = 0): void {
  const arena = new Arena();
  systemCall("mknodat", `mknod ${String(path)}`, AT_FDCWD, arena.string(path), mode, device);
  arena.release();
}

/** Does not follow a final symbolic link. */
export function setExtendedAttribute(path: string | Buffer, name: string, value: Uint8Array): void {
  const arena = new Arena();
  const bytes = arena.bytes(value);
  systemCall(
    "lsetxattr",
    `set ${name} of ${String(path)}`,
    arena.string(path),
    arena.string(name),
    bytes,
    value.byteLength,
    0,
  );
  arena.release();
}

/** Has the kernel's limit for one value, and for the list of names. */
let attributeBuffer: Uint8Array | undefined;

/** Does not follow a final symbolic link. Returns none if the file system has no extended attributes. */
export function listExtendedAttributes(path: string): readonly string[] {
  const arena = new Arena();
  const buffer = (attributeBuffer ??= new Uint8Array(65_536));
  const length = trySystemCall("llistxattr", arena.string(path), arena.bytes(buffer), buffer.byteLength);
  arena.release();
  return length <= 0 ? [] : new TextDecoder().decode(buffer.subarray(0, length - 1)).split("\0");
}

export function getExtendedAttribute(path: string | Buffer, name: string): Uint8Array | undefined {
  const arena = new Arena();
  const buffer = (attributeBuffer ??= new Uint8Array(65_536));
  const length = trySystemCall(
    "lgetxattr",
    arena.string(path),
    arena.string(name),
    arena.bytes(buffer),
    buffer.byteLength,
  );
  arena.release();
  return length < 0 ? undefined : buffer.slice(0, length);
}

/** Returns an anonymous file, e.g. for text that another library wants to read by path. */
export function createMemfd(name: string): number {
  const arena = new Arena();
  const fd = systemCall("memfd_create", "memfd_create", arena.string(name), 1);
  arena.release();
  return fd;
}

/** Encodes a device number for mknod(2). */
export function deviceNumber(major: number, minor: number): number {
  return (minor & 0xff) | ((major & 0xfff) << 8) | ((minor & ~0xff) << 12);
}

/** Flushes the whole file system that contains `fd` to disk. */
export function syncFileSystem(fd: number): void {
  systemCall("syncfs", "syncfs", fd);
}

/**
 * Reports whether the clock is synchronized, by `timedatectl`'s criterion: the estimated error is below its maximum.
 */
export function isClockSynchronized(): boolean {
  const timexBytes = 208;
  const maxErrorAt = 24;
  const unsynchronizedMicroseconds = 16_000_000n;
  const timex = new Uint8Array(timexBytes);
  const arena = new Arena();
  systemCall("adjtimex", "read the state of the clock", arena.bytes(timex));
  return new DataView(timex.buffer).getBigInt64(maxErrorAt, true) < unsynchronizedMicroseconds;
}
