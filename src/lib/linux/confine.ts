/** Permanently drops all privileges that an internet-facing process does not need for copying bytes between sockets. */
import { O, PR, SECCOMP_SET_MODE_FILTER } from "./numbers.ts";
import * as bpf from "./seccomp.ts";
import { architecture, Arena, systemCall, trySystemCall } from "./system-call.ts";

/** System calls that a JavaScript runtime needs for memory, threads, timers and sockets. */
const allowedCalls = `
  read write readv writev pread64 preadv2 pwritev2 close lseek fstat newfstatat statx stat access faccessat readlink readlinkat
  getdents64 fcntl dup dup2 dup3 pipe2 getcwd
  mmap munmap mprotect madvise mremap brk membarrier
  futex sched_yield sched_getaffinity getcpu set_robust_list rseq set_tid_address gettid getpid getuid geteuid getgid getegid
  rt_sigaction rt_sigprocmask rt_sigreturn rt_sigsuspend sigaltstack restart_syscall exit exit_group
  clock_gettime clock_getres clock_nanosleep nanosleep gettimeofday getrusage sysinfo uname getrandom
  epoll_create1 epoll_ctl epoll_wait epoll_pwait epoll_pwait2 poll ppoll eventfd2 timerfd_create timerfd_settime
  connect accept accept4 listen shutdown getsockname getpeername getsockopt setsockopt
  sendto recvfrom sendmsg recvmsg sendmmsg recvmmsg`
  .trim()
  .split(/\s+/);

const CLONE_THREAD = 0x10000;
const AF_INET = 2;
const AF_INET6 = 10;
const AF_UNIX = 1;
const FIONREAD = 0x541b;
const FIONBIO = 0x5421;
const SECCOMP_FILTER_FLAG_TSYNC = 1;
const openForWriting = O.WRONLY | O.RDWR | O.CREAT | O.TRUNC;

/**
 * Switches all threads to user and group `id`, with no capabilities and with `no_new_privs`. They can then no longer
 * execute programs, write files, bind ports or signal other processes. A non-root process keeps its user. Throws if a
 * step fails.
 */
export function confineProcess(id: number): void {
  if (process.getuid!() === 0) {
    for (let capability = 0; trySystemCall("prctl", PR.CAPBSET_DROP, capability, 0, 0, 0) === 0; capability++);
    // These libc wrappers apply to all threads.
    process.setgroups!([]);
    process.setgid!(id);
    process.setuid!(id);
  }
  for (const [option, value] of [
    [PR.SET_DUMPABLE, 0],
    [PR.SET_NO_NEW_PRIVS, 1],
  ] as const) {
    systemCall("prctl", "confine the process", option, value, 0, 0, 0);
  }
  installSeccompFilter(judgeCalls, "process");
}

/** Installs a seccomp filter that rejects all non-native ABIs. `no_new_privs` must be set. */
export function installSeccompFilter(
  judge: (abi: bpf.Abi) => readonly bpf.Instruction[],
  scope: "process" | "thread",
): void {
  const filter = bpf.buildFilter(bpf.abisOf[architecture()].slice(0, 1), judge);
  const arena = new Arena();
  const program = arena.words([BigInt(filter.length / bpf.instructionBytes), arena.bytes(filter)]);
  const thread = systemCall(
    "seccomp",
    "install a seccomp filter",
    SECCOMP_SET_MODE_FILTER,
    scope === "process" ? SECCOMP_FILTER_FLAG_TSYNC : 0,
    program,
  );
  arena.release();
  if (thread !== 0) throw new Error(`failed to apply the seccomp filter to thread ${thread}`);
}

function judgeCalls(abi: bpf.Abi): readonly bpf.Instruction[] {
  const allow = bpf.returning(bpf.verdicts.allow);
  const refuse = bpf.returning(bpf.EPERM);
  const onCall = (name: string, then: readonly bpf.Instruction[]): readonly bpf.Instruction[] => {
    const number = bpf.numberOfCall(name, abi);
    return number === undefined ? [] : bpf.ifEqual(number, then);
  };
  const ifOneOf = (argument: number, values: readonly number[]) => [
    bpf.loadArgument(argument),
    ...values.flatMap((value) => bpf.ifEqual(value, [allow])),
    refuse,
  ];
  const byBits = (argument: number, bits: number, then: bpf.Instruction, otherwise: bpf.Instruction) =>
    [bpf.loadArgument(argument), [bpf.JSET, 0, 1, bits], then, otherwise] as const;
  return [
    ...allowedCalls.flatMap((name) => onCall(name, [allow])),
    ...onCall("openat", byBits(2, openForWriting, refuse, allow)),
    ...onCall("clone", byBits(0, CLONE_THREAD, allow, refuse)),
    ...onCall("socket", ifOneOf(0, [AF_INET, AF_INET6, AF_UNIX])),
    ...onCall("ioctl", ifOneOf(1, [FIONREAD, FIONBIO])),
    ...onCall("prctl", ifOneOf(0, [PR.SET_NAME])),
    ...onCall("tgkill", ifOneOf(0, [process.pid])),
    ...onCall("prlimit64", ifOneOf(0, [0])),
    // On ENOSYS, libc and Bun fall back to an older call, as they do for clone3.
    bpf.returning(bpf.ENOSYS),
  ];
}
