import { describe, expect, test } from "bun:test";
import { evaluateSeccompFilter } from "#test/support/seccomp.ts";
import { resolveCapabilities } from "../capabilities.ts";
import { buildDefaultFilter } from "./default-filter.ts";

const ALLOW = "allow";

describe("the default seccomp filter", () => {
  const plain = buildDefaultFilter("x64", resolveCapabilities({ privileged: false, add: [], drop: [] }));
  const withAdmin = buildDefaultFilter("x64", ["SYS_ADMIN"]);
  const EPERM = 1;
  const ENOSYS = 38;

  test("allows ordinary syscalls", () => {
    const ordinary = {
      read: 0,
      write: 1,
      clone: 56,
      execve: 59,
      socket: 41,
      setuid: 105,
      chroot: 161,
      ptrace: 101,
      close_range: 436,
    };
    for (const number of Object.values(ordinary)) expect(evaluateSeccompFilter(plain, { number })).toBe(ALLOW);
  });

  test("denies syscalls that affect the host, unless the container has the required capability", () => {
    const denied = {
      mount: 165,
      umount2: 166,
      pivot_root: 155,
      setns: 308,
      bpf: 321,
      reboot: 169,
      init_module: 175,
      keyctl: 250,
      open_tree: 428,
      io_uring_setup: 425,
      open_by_handle_at: 304,
    };
    for (const number of Object.values(denied)) expect(evaluateSeccompFilter(plain, { number })).toBe(EPERM);
    expect(evaluateSeccompFilter(withAdmin, { number: denied.mount })).toBe(ALLOW);
    expect(evaluateSeccompFilter(withAdmin, { number: denied.open_by_handle_at })).toBe(EPERM);
    expect(evaluateSeccompFilter(buildDefaultFilter("x64", ["SYS_TIME"]), { number: 164 })).toBe(ALLOW);
  });

  test("denies new namespaces through clone and unshare, and returns ENOSYS for clone3", () => {
    for (const flag of [0x20000, 0x2000000, 0x4000000, 0x8000000, 0x10000000, 0x20000000, 0x40000000]) {
      for (const number of [56, 272]) {
        expect(evaluateSeccompFilter(plain, { number, args: [flag | 17] })).toBe(EPERM);
        expect(evaluateSeccompFilter(withAdmin, { number, args: [flag | 17] })).toBe(ALLOW);
      }
    }
    const threadFlags = 0x3d0f00;
    expect(evaluateSeccompFilter(plain, { number: 56, args: [threadFlags] })).toBe(ALLOW);
    expect(evaluateSeccompFilter(plain, { number: 435 })).toBe(ENOSYS);
    expect(evaluateSeccompFilter(withAdmin, { number: 435 })).toBe(ALLOW);
  });

  test("returns ENOSYS for unknown newer syscalls, but not for ARM private syscalls", () => {
    expect(evaluateSeccompFilter(withAdmin, { number: 999 })).toBe(ENOSYS);
    const setTls = { number: 0xf0005, arch: 0x40000028 };
    expect(evaluateSeccompFilter(buildDefaultFilter("arm64", []), setTls)).toBe(ALLOW);
  });

  test("denies AF_VSOCK sockets and foreign ABIs", () => {
    expect(evaluateSeccompFilter(plain, { number: 41, args: [40] })).toBe(EPERM);
    expect(evaluateSeccompFilter(plain, { number: 41, args: [38] })).toBe(EPERM);
    expect(evaluateSeccompFilter(plain, { number: 41, args: [2] })).toBe(ALLOW);
    expect(evaluateSeccompFilter(plain, { number: 1, arch: 0x12345678 })).toBe(ENOSYS);
    expect(evaluateSeccompFilter(plain, { number: 0x40000000 | 165 })).toBe(ENOSYS);
    const arm = buildDefaultFilter("arm64", []);
    expect(evaluateSeccompFilter(arm, { number: 40, arch: 0xc00000b7 })).toBe(EPERM);
    expect(evaluateSeccompFilter(arm, { number: 64, arch: 0xc00000b7 })).toBe(ALLOW);
  });

  test("filters 32-bit binaries by their own syscall numbers", () => {
    const x86 = 0x40000003;
    expect(evaluateSeccompFilter(plain, { number: 1, arch: x86 })).toBe(ALLOW); // exit
    expect(evaluateSeccompFilter(plain, { number: 165, arch: x86 })).toBe(ALLOW); // getresuid; in 64 bits this is mount
    for (const number of [21, 22, 52, 288, 357, 342])
      expect(evaluateSeccompFilter(plain, { number, arch: x86 })).toBe(EPERM);
    expect(evaluateSeccompFilter(plain, { number: 120, arch: x86, args: [0x10000000] })).toBe(EPERM);
    expect(evaluateSeccompFilter(withAdmin, { number: 21, arch: x86 })).toBe(ALLOW);
    expect(evaluateSeccompFilter(buildDefaultFilter("arm64", []), { number: 311, arch: 0x40000028 })).toBe(EPERM);
  });
});
