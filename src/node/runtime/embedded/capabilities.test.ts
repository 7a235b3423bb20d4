import { describe, expect, test } from "bun:test";
import { parseSignal } from "#lib/linux/index.ts";
import {
  type Capability,
  capabilityNames,
  encodeCapabilities,
  parseCapabilityMask,
  resolveCapabilities,
} from "./capabilities.ts";

describe("capabilities", () => {
  const resolve = (add: string[], drop: string[]) => resolveCapabilities({ privileged: false, add, drop });

  test("are computed from the defaults, ALL, and the add and drop lists in order", () => {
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

  test("each name has its number from linux/capability.h", () => {
    const names = `chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable
      net_bind_service net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace
      sys_pacct sys_admin sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control
      setfcap mac_override mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore`;
    for (const [number, name] of names.split(/\s+/).entries()) {
      expect(resolve([name], ["all"])).toEqual(parseCapabilityMask((2 ** number).toString(16)));
    }
    expect(resolve(["SYS_CAP_ADMIN"], ["ALL"])).toEqual([]);
  });

  test("capset(2) gets effective and permitted capabilities, but no inheritable ones", () => {
    const { header, data } = encodeCapabilities(["CHOWN", "KILL", "BPF"]);
    expect([...new Uint32Array(header.buffer)]).toEqual([0x20080522, 0]);
    expect([...new Uint32Array(data.buffer)]).toEqual([0x21, 0x21, 0, 0x80, 0x80, 0]);
  });

  test("are parsed from the mask in /proc/<pid>/status", () => {
    const expected: readonly Capability[] = resolve([], []);
    expect(parseCapabilityMask("00000000a80425fb")).toEqual(expected);
  });
});

test("parses signals as they appear in image configurations", () => {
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
