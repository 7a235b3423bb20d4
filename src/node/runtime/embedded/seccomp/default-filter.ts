/**
 * The default seccomp filter is a deny list compiled to classic BPF.
 *
 * It denies what reaches into the kernel or the host and no ordinary program needs. A rule is lifted when the container
 * was given the capability that the call is about, as other runtimes do.
 */
import {
  type Abi,
  abisOf,
  type Architecture,
  buildFilter,
  ENOSYS,
  EPERM,
  ifEqual,
  type Instruction,
  JEQ,
  JSET,
  loadArgument,
  numberOfCall,
  returning,
  type systemCalls,
  verdicts,
} from "#lib/linux/index.ts";
import type { Capability } from "../capabilities.ts";

type CallName = keyof typeof systemCalls;

interface Rule {
  readonly unless?: Capability;
  readonly calls: readonly CallName[];
}

const rules: readonly Rule[] = [
  {
    unless: "SYS_ADMIN",
    calls: [
      "mount",
      "umount",
      "umount2",
      "pivot_root",
      "setns",
      "swapon",
      "swapoff",
      "quotactl",
      "quotactl_fd",
      "fanotify_init",
      "setdomainname",
      "sethostname",
      "lookup_dcookie",
      "open_tree",
      "open_tree_attr",
      "move_mount",
      "fsopen",
      "fsconfig",
      "fsmount",
      "fspick",
      "mount_setattr",
    ],
  },
  // Opens any inode of the host's file system.
  { unless: "DAC_READ_SEARCH", calls: ["open_by_handle_at"] },
  { unless: "SYS_MODULE", calls: ["init_module", "delete_module", "finit_module"] },
  { unless: "SYS_BOOT", calls: ["reboot", "kexec_load", "kexec_file_load"] },
  // adjtimex stays allowed, because programs also read the clock's state with it.
  { unless: "SYS_TIME", calls: ["stime", "settimeofday", "clock_settime", "clock_settime64"] },
  { unless: "SYS_RAWIO", calls: ["iopl", "ioperm"] },
  { unless: "SYSLOG", calls: ["syslog"] },
  { unless: "SYS_PACCT", calls: ["acct"] },
  { unless: "SYS_TTY_CONFIG", calls: ["vhangup"] },
  { unless: "BPF", calls: ["bpf"] },
  { unless: "PERFMON", calls: ["perf_event_open"] },
  { unless: "SYS_PTRACE", calls: ["kcmp", "process_madvise", "userfaultfd"] },
  // Keyrings have no namespace.
  { calls: ["add_key", "request_key", "keyctl"] },
  // These calls are a way around the filter.
  { calls: ["io_uring_setup", "io_uring_enter", "io_uring_register"] },
  { calls: ["uselib", "_sysctl", "sysfs", "ustat", "nfsservctl", "create_module", "get_kernel_syms", "query_module"] },
];

/** The mask has all CLONE_NEW… bits. */
const namespaceBits = 0x7e020000;
const AF_VSOCK = 40;

export function buildDefaultFilter(architecture: Architecture, capabilities: readonly Capability[]): Uint8Array {
  const has = new Set(capabilities);
  return buildFilter(abisOf[architecture], (abi) => judgeCalls(abi, has));
}

function judgeCalls(abi: Abi, has: ReadonlySet<Capability>): readonly Instruction[] {
  const program: Instruction[] = [];
  const onCall = (call: CallName, then: readonly Instruction[]): void => {
    const number = numberOfCall(call, abi);
    if (number !== undefined) program.push(...ifEqual(number, then));
  };
  for (const { unless, calls } of rules) {
    if (unless && has.has(unless)) continue;
    for (const call of calls) onCall(call, [returning(EPERM)]);
  }
  const unlessArgument = (test: Instruction) => [loadArgument(0), test, returning(EPERM), returning(verdicts.allow)];
  if (!has.has("SYS_ADMIN")) {
    // New namespaces: by flag in clone and unshare; clone3 hides its flags in memory, and libc falls back on ENOSYS.
    onCall("clone3", [returning(ENOSYS)]);
    for (const call of ["clone", "unshare"] as const) onCall(call, unlessArgument([JSET, 0, 1, namespaceBits]));
  }
  // vsock reaches the hypervisor and has no network namespace.
  onCall("socket", unlessArgument([JEQ, 0, 1, AF_VSOCK]));
  return [...program, returning(verdicts.allow)];
}
