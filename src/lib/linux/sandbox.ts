/** Confines a root process that handles untrusted data to the few paths that it needs. */
import { closeSync, mkdirSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path/posix";
import { bindWithAttributes, mount, openWithoutSymlinks, processControl, unmount, unshare } from "./calls.ts";
import { installSeccompFilter } from "./confine.ts";
import { CLONE, MOUNT_ATTR, MS, PR } from "./numbers.ts";
import * as bpf from "./seccomp.ts";
import { Arena, systemCall, trySystemCall } from "./system-call.ts";

const { RDONLY, NOSUID, NODEV, NOEXEC, NOSYMFOLLOW } = MOUNT_ATTR;

const attributesOf = {
  /** The host's binaries, libraries, configuration and devices. */
  system: RDONLY | NOSUID,
  read: RDONLY | NOSUID | NODEV | NOEXEC,
  write: NOSUID | NODEV | NOEXEC,
  /** The kernel does not follow symbolic links in untrusted directories. */
  readUntrusted: RDONLY | NOSUID | NODEV | NOEXEC | NOSYMFOLLOW,
  /** The path itself must have no symbolic links either, because others may be able to change its parents. */
  writeUntrusted: NOSUID | NODEV | NOEXEC | NOSYMFOLLOW,
} as const;

export interface SandboxPath {
  /** An absolute path, which is the same inside the sandbox. A missing path is skipped. */
  readonly path: string;
  readonly access: keyof typeof attributesOf;
}

export interface Sandbox {
  /** An empty directory, on which the new root is mounted. */
  readonly root: string;
  readonly paths: readonly SandboxPath[];
  readonly workingDirectory: string;
  /** If true, the process gets an empty network namespace. */
  readonly isOffline?: boolean;
}

/** Capabilities needed to preserve file owners, modes and all extended attributes. See capabilities(7). */
const keptCapabilities = { CHOWN: 0, DAC_OVERRIDE: 1, FOWNER: 3, FSETID: 4, SYS_ADMIN: 21, MKNOD: 27, SETFCAP: 31 };

/**
 * The sandbox keeps CAP_SYS_ADMIN only to handle `trusted.*` extended attributes. These system calls are denied
 * because, with that capability, they would let the process escape the sandbox.
 */
const deniedCalls = `
  mount umount2 pivot_root chroot unshare setns open_tree open_tree_attr move_mount mount_setattr fsopen fspick fsmount
  open_by_handle_at fanotify_init ptrace process_vm_writev pidfd_getfd bpf perf_event_open keyctl swapon quotactl`
  .trim()
  .split(/\s+/);

/**
 * Moves the calling thread into a mount namespace whose read-only root contains only the sandbox's paths. The caller
 * must be root, and must call execve(2) next, which terminates the other threads and drops the other capabilities.
 *
 * @throws SystemCallError if a step fails
 */
export function enterSandbox({ root, paths, workingDirectory, isOffline }: Sandbox): void {
  unshare(CLONE.NEWNS | (isOffline ? CLONE.NEWNET : 0));
  mount({ source: "none", target: "/", flags: MS.REC | MS.PRIVATE });
  mount({ source: "tmpfs", target: root, type: "tmpfs", flags: MS.NOSUID | MS.NODEV, data: "mode=0755" });
  // Mount parents before their children.
  for (const each of paths.toSorted((a, b) => a.path.length - b.path.length)) bindInto(root, each);
  mkdirSync(root + workingDirectory, { recursive: true });
  mount({ source: "none", target: root, flags: MS.REMOUNT | MS.BIND | MS.RDONLY | MS.NOSUID | MS.NODEV });

  const arena = new Arena();
  systemCall("chdir", `chdir ${root}`, arena.string(root));
  systemCall("pivot_root", "pivot_root", arena.string("."), arena.string("."));
  unmount(".");
  systemCall("chdir", `chdir ${workingDirectory}`, arena.string(workingDirectory));
  arena.release();

  const kept = Object.values(keptCapabilities);
  for (let capability = 0; trySystemCall("prctl", PR.CAPBSET_READ, capability, 0, 0, 0) >= 0; capability++) {
    if (!kept.includes(capability)) processControl(PR.CAPBSET_DROP, capability);
  }
  processControl(PR.SET_NO_NEW_PRIVS, 1);
  installSeccompFilter(judgeCalls, "thread");
}

function bindInto(root: string, { path, access }: SandboxPath): void {
  const source = statSync(path, { throwIfNoEntry: false });
  if (source === undefined) return;
  const target = root + path;
  if (statSync(target, { throwIfNoEntry: false }) === undefined) {
    mkdirSync(source.isDirectory() ? target : dirname(target), { recursive: true });
    if (!source.isDirectory()) closeSync(openSync(target, "wx"));
  }
  using stack = new DisposableStack();
  const from = access === "writeUntrusted" ? stack.adopt(openWithoutSymlinks(path), closeSync) : path;
  bindWithAttributes(from, target, { set: attributesOf[access], propagation: MS.PRIVATE, isRecursiveReadOnly: true });
}

function judgeCalls(abi: bpf.Abi): readonly bpf.Instruction[] {
  const denied = deniedCalls.flatMap((name) => bpf.numberOfCall(name, abi) ?? []);
  return [
    ...denied.flatMap((number) => bpf.ifEqual(number, [bpf.returning(bpf.EPERM)])),
    bpf.returning(bpf.verdicts.allow),
  ];
}
