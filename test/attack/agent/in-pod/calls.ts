/** Raw system calls for attacks. */
import { dlopen, ptr, read } from "bun:ffi";

const { symbols } = dlopen("libc.so.6", {
  syscall: { args: ["i64", "i64", "i64", "i64", "i64", "i64", "i64"], returns: "i64" },
  __errno_location: { args: [], returns: "ptr" },
});

/** Syscall numbers on x86-64 and arm64. */
const numbers = {
  socket: [41, 198],
  sendto: [44, 206],
  recvfrom: [45, 207],
  ptrace: [101, 117],
  syslog: [103, 116],
  pivot_root: [155, 41],
  setrlimit: [160, 164],
  chdir: [80, 49],
  fchdir: [81, 50],
  chroot: [161, 51],
  acct: [163, 89],
  mount: [165, 40],
  swapon: [167, 224],
  reboot: [169, 142],
  sethostname: [170, 161],
  init_module: [175, 105],
  clock_settime: [227, 112],
  kexec_load: [246, 104],
  add_key: [248, 217],
  keyctl: [250, 219],
  unshare: [272, 97],
  perf_event_open: [298, 241],
  open_by_handle_at: [304, 265],
  setns: [308, 268],
  bpf: [321, 280],
  userfaultfd: [323, 282],
  io_uring_setup: [425, 425],
  open_tree: [428, 428],
  fsopen: [430, 430],
  mknodat: [259, 33],
} as const;

export type RawSyscallName = keyof typeof numbers;

const codes: Readonly<Record<number, string>> = {
  1: "EPERM",
  2: "ENOENT",
  3: "ESRCH",
  9: "EBADF",
  11: "EAGAIN",
  13: "EACCES",
  14: "EFAULT",
  16: "EBUSY",
  19: "ENODEV",
  22: "EINVAL",
  24: "EMFILE",
  30: "EROFS",
  38: "ENOSYS",
  97: "EAFNOSUPPORT",
  101: "ENETUNREACH",
};

/** Makes a system call, passing strings as pointers. Throws an error with a `code`, as Node does. */
export function rawSyscall(name: RawSyscallName, ...args: readonly (number | string | ArrayBufferView)[]): number {
  const number = numbers[name][process.arch === "x64" ? 0 : 1];
  const kept = args.map((value) => (typeof value === "string" ? Buffer.from(`${value}\0`) : value));
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0] = kept.map((value) =>
    typeof value === "number" ? value : value.byteLength === 0 ? 0 : Number(ptr(value as Uint8Array)),
  );
  const result = Number(symbols.syscall(number, a, b, c, d, e, f));
  if (result !== -1) return result;
  const errno = read.i32(symbols.__errno_location()!, 0);
  throw Object.assign(new Error(`${name}: errno ${errno}`), { code: codes[errno] ?? `errno ${errno}`, kept });
}
