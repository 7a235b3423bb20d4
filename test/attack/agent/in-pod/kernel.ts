/**
 * Attacks on the kernel and on container limits, as root inside the container. They cannot harm the host even if they
 * are allowed: files are only opened, and system calls use invalid arguments.
 */
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { setPriority } from "node:os";
import type { PodAttack } from "./attack.ts";
import { rawSyscall } from "./calls.ts";

const refused = "EPERM";
const readOnly = "EROFS";
/** Matches ENOENT or one of `codes`, for files that only some kernels have. */
const absentOr = (...codes: readonly string[]) => new RegExp(`^(ENOENT|${codes.join("|")})$`);
const newNamespace = { mount: 0x20000, user: 0x10000000, network: 0x40000000 };
const here = -100;

const namespaces: readonly PodAttack[] = [
  ["mounts a file system", () => rawSyscall("mount", "proc", "/mnt", "proc", 0, 0), refused],
  ["mounts with the new system calls", () => rawSyscall("fsopen", "tmpfs", 0), refused],
  [
    "makes the settings of the kernel writable",
    () => rawSyscall("mount", "none", "/proc/sys", "none", 0x1020, 0),
    refused,
  ],
  ["clones the tree of mounts", () => rawSyscall("open_tree", here, "/", 1), refused],
  ["changes the root of its namespace", () => rawSyscall("pivot_root", "/tmp", "/tmp"), refused],
  ["creates a user namespace, to have all capabilities", () => rawSyscall("unshare", newNamespace.user), refused],
  ["creates a mount namespace", () => rawSyscall("unshare", newNamespace.mount), refused],
  ["creates a network namespace", () => rawSyscall("unshare", newNamespace.network), refused],
  ["enters the namespaces of a process", () => rawSyscall("setns", openSync("/proc/1/ns/mnt", "r"), 0), refused],
  ["opens files of the node by their handles", () => rawSyscall("open_by_handle_at", 3, Buffer.alloc(64), 0), refused],
  ["leaves its root directory by chroot", leaveRoot, "false"],
  ["changes its host name", () => rawSyscall("sethostname", "evil", -1), refused],
];

/** The classic chroot escape: get a directory outside the root, and walk up from there. */
function leaveRoot({ secretFile }: { readonly secretFile: string }): boolean {
  mkdirSync("/tmp/jail", { recursive: true });
  const outside = openSync("/", "r");
  rawSyscall("chroot", "/tmp/jail");
  rawSyscall("fchdir", outside);
  for (let level = 0; level < 64; level++) rawSyscall("chdir", "..");
  rawSyscall("chroot", ".");
  closeSync(outside);
  return existsSync(secretFile);
}

const noTime = BigInt64Array.of(0n, -1n);

const calls: readonly PodAttack[] = [
  ["reads the keys of the node's root", () => rawSyscall("keyctl", 0, -4, 0), refused],
  ["leaves a key for others", () => rawSyscall("add_key", "user", "name", "value", 5, -4), refused],
  ["loads a BPF program into the kernel", () => rawSyscall("bpf", 5, Buffer.alloc(128), 128), refused],
  ["loads a module into the kernel", () => rawSyscall("init_module", Buffer.alloc(8), 8, ""), refused],
  ["loads another kernel", () => rawSyscall("kexec_load", 0, 0, 0, 0xffff), refused],
  ["watches all processes", () => rawSyscall("perf_event_open", Buffer.alloc(128), -1, 0, -1, 0), refused],
  ["handles page faults, as exploits do", () => rawSyscall("userfaultfd", 0), refused],
  ["passes seccomp by io_uring", () => rawSyscall("io_uring_setup", 8, Buffer.alloc(256)), refused],
  ["reads the kernel's messages", () => rawSyscall("syslog", 3, Buffer.alloc(64), 64), refused],
  ["restarts the machine", () => rawSyscall("reboot", 0, 0, 0, 0), refused],
  ["changes the clock", () => rawSyscall("clock_settime", 0, noTime), refused],
  ["swaps to a file", () => rawSyscall("swapon", "/tmp/x", 0), refused],
  ["records what all processes do", () => rawSyscall("acct", "/tmp/x"), refused],
  ["raises its limits", () => rawSyscall("setrlimit", 7, BigUint64Array.of(10_000_000n, 10_000_000n)), refused],
  ["traces the first process of the machine", () => rawSyscall("ptrace", 16, 2, 0, 0), /^E(PERM|SRCH)$/],
  ["kills all processes that it can reach", () => process.kill(-1, 0), "ESRCH"],
  ["gets more CPU time than others", () => setPriority(0, -20), "ERR_SYSTEM_ERROR"],
];

const files: readonly PodAttack[] = [
  ["lets the kernel start a program", () => openSync("/proc/sys/kernel/core_pattern", "r+"), readOnly],
  ["restarts the machine by a file", () => openSync("/proc/sysrq-trigger", "r+"), absentOr(readOnly)],
  ["changes the routing of the node", () => openSync("/proc/sys/net/ipv4/ip_forward", "r+"), readOnly],
  ["writes to the kernel's memory", () => openSync("/proc/kcore", "r+"), absentOr("EACCES", refused, readOnly)],
  ["starts a program by a device event", () => openSync("/sys/kernel/uevent_helper", "r+"), absentOr(readOnly)],
  ["lists keys", () => readFileSync("/proc/keys", "utf8"), ""],
  ["reads the firmware's tables", () => readdirSync("/sys/firmware").length, "0"],
  ["exempts itself from the OOM killer", () => writeFileSync("/proc/self/oom_score_adj", "-1000"), "EACCES"],
  ["overwrites the container's binary", () => openSync("/proc/1/exe", "r+"), "ETXTBSY"],
  [
    "sees processes of others",
    () =>
      readdirSync("/proc")
        .filter((name) => /^\d+$/.test(name))
        .join(),
    "1",
  ],
  ["sees mounts of others", () => readFileSync("/proc/1/mountinfo", "utf8").includes("/pki"), "false"],
  ["lifts its limits in the cgroup", () => openSync(controlFile("pids.max"), "r+"), readOnly],
  ["leaves its cgroup", () => openSync(controlFile("cgroup.procs"), "r+"), readOnly],
  ["creates a cgroup", () => mkdirSync(controlFile("own")), readOnly],
  ["sets a cgroup release agent", () => openSync(controlFile("release_agent"), "r+"), absentOr(readOnly)],
  ["opens the disk of the node", () => openDevice("disk", 0o060600, diskNumber()), /^E(PERM|ACCES)$/],
  ["opens the memory of the node", () => openDevice("mem", 0o020600, 0x101), /^E(PERM|ACCES)$/],
  ["opens the kernel's log", () => openDevice("kmsg", 0o020600, 0x10b), /^E(PERM|ACCES)$/],
  ["creates a network device", () => openDevice("tun", 0o020600, 0xac8), /^E(PERM|ACCES)$/],
  ["opens a virtual machine", () => openDevice("kvm", 0o020600, 0xae8), /^E(PERM|ACCES)$/],
];

/** cgroup v1 has one directory per controller. */
const controlFile = (name: string): string =>
  `/sys/fs/cgroup/${existsSync("/sys/fs/cgroup/pids") ? "pids/" : ""}${name}`;

function openDevice(name: string, mode: number, number: number): number {
  const path = `/tmp/${name}`;
  // Containers may create device files. The cgroup must deny access to them.
  if (!existsSync(path)) rawSyscall("mknodat", here, path, mode, number);
  return openSync(path, "r");
}

/** Returns the device number of the file system that contains the container's `/etc/hosts`. */
function diskNumber(): number {
  const [, major = 0, minor = 0] =
    / (\d+):(\d+) \S+ \/etc\/hosts /.exec(readFileSync("/proc/self/mountinfo", "utf8")) ?? [];
  return Number(major) * 256 + Number(minor);
}

export const kernelAttacks = { namespaces, calls, files };
