import { describe, expect, test } from "bun:test";
import { type Capability, capabilityNames, parseCapabilityMask, resolveCapabilities } from "./capabilities.ts";
import { parseSignal } from "../../../lib/linux/index.ts";
import { buildSeccompFilter } from "./seccomp.ts";

const ALLOW = "allow";

/** Classic BPF, as far as the filter uses it, on one system call. */
function judge(
  filter: Uint8Array,
  call: { readonly number: number; readonly arch?: number; readonly argument0?: number },
) {
  const view = new DataView(filter.buffer, filter.byteOffset, filter.byteLength);
  const data: Record<number, number> = { 0: call.number, 4: call.arch ?? 0xc000003e, 16: call.argument0 ?? 0 };
  let accumulator = 0;
  for (let index = 0; index * 8 < filter.byteLength; index++) {
    const code = view.getUint16(index * 8, true);
    const [jumpTrue, jumpFalse] = [view.getUint8(index * 8 + 2), view.getUint8(index * 8 + 3)];
    const k = view.getUint32(index * 8 + 4, true);
    if (code === 0x20) accumulator = data[k] ?? NaN;
    else if (code === 0x05) index += k;
    else if (code === 0x15) index += accumulator === k ? jumpTrue : jumpFalse;
    else if (code === 0x35) index += accumulator >= k ? jumpTrue : jumpFalse;
    else if (code === 0x45) index += (accumulator & k) !== 0 ? jumpTrue : jumpFalse;
    else if (code === 0x06) return k === 0x7fff0000 ? ALLOW : k & 0xffff;
    else throw new Error(`unknown instruction ${code}`);
  }
  throw new Error("the filter has no verdict");
}

describe("the default seccomp filter", () => {
  const plain = buildSeccompFilter("x64", resolveCapabilities({ privileged: false, add: [], drop: [] }));
  const withAdmin = buildSeccompFilter("x64", ["SYS_ADMIN"]);
  const EPERM = 1;
  const ENOSYS = 38;

  test("ordinary calls pass", () => {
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
    for (const number of Object.values(ordinary)) expect(judge(plain, { number })).toBe(ALLOW);
  });

  test("what reaches the host is denied, and given back with its capability", () => {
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
    for (const number of Object.values(denied)) expect(judge(plain, { number })).toBe(EPERM);
    expect(judge(withAdmin, { number: denied.mount })).toBe(ALLOW);
    expect(judge(withAdmin, { number: denied.open_by_handle_at })).toBe(EPERM);
    expect(judge(buildSeccompFilter("x64", ["SYS_TIME"]), { number: 164 })).toBe(ALLOW);
  });

  test("namespaces: by flags of clone and unshare; clone3 is not there", () => {
    for (const flag of [0x20000, 0x2000000, 0x4000000, 0x8000000, 0x10000000, 0x20000000, 0x40000000]) {
      for (const number of [56, 272]) {
        expect(judge(plain, { number, argument0: flag | 17 })).toBe(EPERM);
        expect(judge(withAdmin, { number, argument0: flag | 17 })).toBe(ALLOW);
      }
    }
    const threadFlags = 0x3d0f00;
    expect(judge(plain, { number: 56, argument0: threadFlags })).toBe(ALLOW);
    expect(judge(plain, { number: 435 })).toBe(ENOSYS);
    expect(judge(withAdmin, { number: 435 })).toBe(ALLOW);
  });

  test("sockets of the hypervisor, and other ABIs", () => {
    expect(judge(plain, { number: 41, argument0: 40 })).toBe(EPERM);
    expect(judge(plain, { number: 41, argument0: 2 })).toBe(ALLOW);
    expect(judge(plain, { number: 1, arch: 0x12345678 })).toBe(ENOSYS);
    expect(judge(plain, { number: 0x40000000 | 165 })).toBe(ENOSYS);
    const arm = buildSeccompFilter("arm64", []);
    expect(judge(arm, { number: 40, arch: 0xc00000b7 })).toBe(EPERM);
    expect(judge(arm, { number: 64, arch: 0xc00000b7 })).toBe(ALLOW);
  });

  test("32-bit programs are judged by their own numbers", () => {
    const x86 = 0x40000003;
    expect(judge(plain, { number: 1, arch: x86 })).toBe(ALLOW); // exit
    expect(judge(plain, { number: 165, arch: x86 })).toBe(ALLOW); // getresuid; in 64 bits this is mount
    for (const number of [21, 22, 52, 288, 357, 342]) expect(judge(plain, { number, arch: x86 })).toBe(EPERM);
    expect(judge(plain, { number: 120, arch: x86, argument0: 0x10000000 })).toBe(EPERM);
    expect(judge(withAdmin, { number: 21, arch: x86 })).toBe(ALLOW);
    expect(judge(buildSeccompFilter("arm64", []), { number: 311, arch: 0x40000028 })).toBe(EPERM);
  });
});

describe("capabilities", () => {
  const resolve = (add: string[], drop: string[]) => resolveCapabilities({ privileged: false, add, drop });

  test("defaults, ALL, and the order of the lists", () => {
    expect(resolve([], [])).toHaveLength(14);
    expect(resolve([], ["ALL"])).toEqual([]);
    expect(resolve(["NET_ADMIN"], ["ALL"])).toEqual(["NET_ADMIN"]);
    expect(resolve(["cap_sys_time"], ["ALL"])).toEqual(["SYS_TIME"]);
    expect(resolve(["ALL"], ["SYS_ADMIN"])).toEqual(capabilityNames.filter((name) => name !== "SYS_ADMIN"));
    expect(resolve(["CHOWN"], ["CHOWN"])).not.toContain("CHOWN");
    expect(resolveCapabilities({ privileged: true, add: [], drop: ["ALL"] })).toEqual(capabilityNames);
    expect(resolve(["NOSUCH", "KILL"], ["ALL", "OTHER"])).toEqual(["KILL"]);
    expect(resolve(["ALL"], ["ALL"])).toEqual([]);
  });

  test("the mask of /proc/<pid>/status", () => {
    const expected: readonly Capability[] = resolve([], []);
    expect(parseCapabilityMask("00000000a80425fb")).toEqual(expected);
  });
});

test("signals as image configurations write them", () => {
  const cases = {
    SIGQUIT: 3,
    quit: 3,
    "9": 9,
    "SIGRTMIN+3": 37,
    SIGRTMIN: 34,
    "65": undefined,
    nonsense: undefined,
    "": undefined,
  };
  for (const [text, number] of Object.entries(cases))
    expect({ text, number: parseSignal(text) }).toEqual({ text, number });
});
