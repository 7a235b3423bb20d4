/**
 * The default seccomp filter is a deny list compiled to classic BPF.
 *
 * It denies what containerd's default profile denies, which test/attack/runtime/differential.test.ts checks. A rule is
 * lifted if the container has the corresponding capability. Calls newer than this list fail with ENOSYS, so a new
 * kernel exposes nothing new.
 */
import { Cache } from "#lib/cache/index.ts";
import {
  type Abi,
  abisOf,
  type Architecture,
  buildFilter,
  ENOSYS,
  EPERM,
  ifEqual,
  type Instruction,
  JGE,
  JGT,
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
      "setns",
      "unshare",
      "quotactl",
      "quotactl_fd",
      "fanotify_init",
      "setdomainname",
      "sethostname",
      "lookup_dcookie",
      "open_tree",
      "move_mount",
      "fsopen",
      "fsconfig",
      "fsmount",
      "fspick",
      "mount_setattr",
      "lsm_get_self_attr",
      "lsm_set_self_attr",
      "lsm_list_modules",
    ],
  },
  // Opens any inode of the host's file system.
  { unless: "DAC_READ_SEARCH", calls: ["open_by_handle_at"] },
  { unless: "SYS_MODULE", calls: ["init_module", "delete_module", "finit_module"] },
  { unless: "SYS_BOOT", calls: ["reboot"] },
  // adjtimex stays allowed, because it is also used to read the clock's state.
  { unless: "SYS_TIME", calls: ["stime", "settimeofday", "clock_settime", "clock_settime64"] },
  { unless: "SYS_RAWIO", calls: ["iopl", "ioperm"] },
  { unless: "SYSLOG", calls: ["syslog"] },
  { unless: "SYS_PACCT", calls: ["acct"] },
  { unless: "SYS_TTY_CONFIG", calls: ["vhangup"] },
  { unless: "BPF", calls: ["bpf"] },
  { unless: "PERFMON", calls: ["perf_event_open"] },
  { unless: "SYS_PTRACE", calls: ["kcmp", "process_madvise", "pidfd_getfd"] },
  { unless: "SYS_NICE", calls: ["get_mempolicy", "set_mempolicy", "set_mempolicy_home_node", "mbind"] },
  { calls: ["pivot_root", "swapon", "swapoff", "kexec_load", "kexec_file_load"] },
  // Kernel exploits use these calls to win races and to arrange memory.
  { calls: ["userfaultfd", "move_pages", "migrate_pages", "vm86", "vm86old"] },
  // Keyrings are not namespaced.
  { calls: ["add_key", "request_key", "keyctl"] },
  // io_uring bypasses the filter.
  { calls: ["io_uring_setup", "io_uring_enter", "io_uring_register"] },
];

/** Calls that fail with ENOSYS, which makes callers assume a different kernel version and fall back to other calls. */
const hiddenCalls: readonly CallName[] = [
  // Obsolete, or never implemented.
  ...([
    "uselib",
    "_sysctl",
    "sysfs",
    "ustat",
    "nfsservctl",
    "create_module",
    "get_kernel_syms",
    "query_module",
  ] as const),
  ...(["afs_syscall", "getpmsg", "putpmsg", "security", "tuxcall", "vserver", "bdflush", "break", "ftime"] as const),
  ...(["gtty", "stty", "idle", "lock", "mpx", "nice", "prof", "profil", "readdir", "ulimit"] as const),
  ...(["oldfstat", "oldlstat", "oldstat", "olduname", "oldolduname"] as const),
  ...(["sgetmask", "ssetmask", "sigaction", "signal", "sigpending", "sigsuspend"] as const),
  // Newer than `newestCall`, although its number is lower.
  "uprobe",
];

/** The newest call that was reviewed for this filter. */
const newestCall: CallName = "removexattrat";
/** 32-bit ARM has private calls from this number on, such as `set_tls`. */
const armPrivateCallMin = 0xf0000;
/** PER_LINUX and PER_LINUX32, each with and without UNAME26, and the query. Other flags weaken exploit mitigations. */
const personalities = [0, 0x8, 0x20000, 0x20008, 0xffffffff];

/** All CLONE_NEW… bits. */
const namespaceBits = 0x7e020000;
/**
 * Address families that `socket` may not use. vsock reaches the hypervisor and has no network namespace. The other
 * families load rarely used kernel modules on demand, and those modules have a history of privilege escalations.
 */
const deniedFamilies = {
  AX25: 3,
  IPX: 4,
  APPLETALK: 5,
  NETROM: 6,
  ROSE: 11,
  DECNET: 12,
  ECONET: 19,
  ATMSVC: 20,
  IRDA: 23,
  WANPIPE: 25,
  ISDN: 34,
  CAIF: 37,
  ALG: 38,
  VSOCK: 40,
};

/** Every exec probe needs a filter, and compiling one takes a millisecond. */
const filters = new Cache<string, Uint8Array>({
  name: "seccomp-filters",
  bytesMax: 128 * 1024,
  ageMs: 5 * 60_000,
  bytesOf: (filter) => filter.byteLength,
});

/** The result is shared, and must not be modified. */
export function buildDefaultFilter(architecture: Architecture, capabilities: readonly Capability[]): Uint8Array {
  return filters.getOrCreate([architecture, ...capabilities].join(), () => {
    const has = new Set(capabilities);
    return buildFilter(abisOf[architecture], (abi) => compileCalls(abi, has));
  });
}

function compileCalls(abi: Abi, has: ReadonlySet<Capability>): readonly Instruction[] {
  const program: Instruction[] = [];
  const onCall = (call: CallName, then: readonly Instruction[]): void => {
    const number = numberOfCall(call, abi);
    if (number !== undefined) program.push(...ifEqual(number, then));
  };
  for (const { unless, calls } of rules) {
    if (unless && has.has(unless)) continue;
    for (const call of calls) onCall(call, [returning(EPERM)]);
  }
  for (const call of hiddenCalls) onCall(call, [returning(ENOSYS)]);
  const allow = returning(verdicts.allow);
  const deny = returning(EPERM);
  if (!has.has("SYS_ADMIN")) {
    // Check clone's flags for new namespaces. clone3 passes its flags in memory, which a filter cannot read, so return
    // ENOSYS to make libc fall back to clone.
    onCall("clone3", [returning(ENOSYS)]);
    onCall("clone", [loadArgument(0), [JSET, 0, 1, namespaceBits], deny, allow]);
  }
  const ifFirstIs = (values: readonly number[], verdict: Instruction) => [
    loadArgument(0),
    ...values.flatMap((value) => ifEqual(value, [verdict])),
  ];
  onCall("socket", [...ifFirstIs(Object.values(deniedFamilies), deny), allow]);
  onCall("personality", [...ifFirstIs(personalities, allow), deny]);
  if (abi === "arm") program.push([JGE, 0, 1, armPrivateCallMin], allow);
  return [...program, [JGT, 0, 1, numberOfCall(newestCall, abi)!], returning(ENOSYS), allow];
}
