/**
 * Cgroup rules for the devices that a container may open. Cgroup v1 takes them as text, and v2 as a BPF program
 * (Documentation/admin-guide/cgroup-v2.rst, "Device controller").
 */
import { lookupTable } from "#lib/base/index.ts";
import { S_IFBLK, S_IFCHR, S_IFMT } from "#lib/linux/index.ts";
import type { DeviceNode } from "./kernel-mounts.ts";

export interface DeviceRule {
  readonly type: "c" | "b";
  /** Undefined matches all numbers. */
  readonly major?: number;
  readonly minor?: number;
  /** A subset of `rwm` (read, write, mknod). */
  readonly access: string;
}

/** Creating any device node is allowed, because a device node that cannot be opened is useless. */
const everyNode: readonly DeviceRule[] = [
  { type: "c", access: "m" },
  { type: "b", access: "m" },
];
/** /dev/ptmx and /dev/pts, which includes the container's /dev/console. */
const terminals: readonly DeviceRule[] = [
  { type: "c", major: 5, minor: 2, access: "rwm" },
  { type: "c", major: 136, access: "rwm" },
];

/** VPN clients create this device node themselves, or mount the host's. The device is useless without NET_ADMIN. */
export const tunDevice: DeviceNode = { path: "/dev/net/tun", mode: S_IFCHR | 0o666, device: (10 << 8) | 200 };

export function deviceRules(devices: readonly DeviceNode[]): readonly DeviceRule[] {
  return [...everyNode, ...terminals, ...devices.map(ruleOf)];
}

function ruleOf({ mode, device, readOnly }: DeviceNode): DeviceRule {
  // The encoding of dev_t in system calls.
  const major = (device >>> 8) & 0xfff;
  const minor = (device & 0xff) | ((device >>> 12) & 0xfff00);
  return { type: (mode & S_IFMT) === S_IFBLK ? "b" : "c", major, minor, access: readOnly ? "rm" : "rwm" };
}

/** Returns a line of `devices.allow`. */
export const formatRule = ({ type, major, minor, access }: DeviceRule): string =>
  `${type} ${major ?? "*"}:${minor ?? "*"} ${access}`;

/** BPF_DEVCG_DEV_… and BPF_DEVCG_ACC_… from <linux/bpf.h>. */
const typeNumbers = { b: 1, c: 2 } as const;
const accessBits = lookupTable<number>({ m: 1, r: 2, w: 4 });

const LOAD_WORD = 0x61;
const MOVE_REGISTER = 0xbc;
const MOVE = 0xb7;
const AND = 0x54;
const SHIFT_RIGHT = 0x74;
const JUMP_UNLESS_EQUAL = 0x55;
const JUMP_UNLESS_EQUAL_REGISTER = 0x5d;
const EXIT = 0x95;

interface Instruction {
  readonly code: number;
  readonly to?: number;
  readonly from?: number;
  readonly offset?: number;
  readonly value?: number;
}

/** Register 0 holds the result. Register 1 holds the context, and is a scratch register after the loads. */
const result = 0;
const context = 1;
const type = 2;
const access = 3;
const major = 4;
const minor = 5;

/** Returns the program as `struct bpf_insn[]`. It returns 1 if a rule allows the whole request. */
export function buildDeviceProgram(rules: readonly DeviceRule[]): Uint8Array {
  return encode([
    // struct bpf_cgroup_dev_ctx { access_type: access << 16 | type; major; minor }
    { code: LOAD_WORD, to: type, from: context, offset: 0 },
    { code: MOVE_REGISTER, to: access, from: type },
    { code: AND, to: type, value: 0xffff },
    { code: SHIFT_RIGHT, to: access, value: 16 },
    { code: LOAD_WORD, to: major, from: context, offset: 4 },
    { code: LOAD_WORD, to: minor, from: context, offset: 8 },
    ...rules.flatMap(checkRule),
    { code: MOVE, to: result, value: 0 },
    { code: EXIT },
  ]);
}

function checkRule(rule: DeviceRule): readonly Instruction[] {
  const allowed = [...rule.access].reduce((bits, letter) => bits | accessBits[letter]!, 0);
  const checks: Instruction[] = [
    { code: JUMP_UNLESS_EQUAL, to: type, value: typeNumbers[rule.type] },
    { code: MOVE_REGISTER, to: context, from: access },
    { code: AND, to: context, value: allowed },
    { code: JUMP_UNLESS_EQUAL_REGISTER, to: context, from: access },
    ...(rule.major === undefined ? [] : [{ code: JUMP_UNLESS_EQUAL, to: major, value: rule.major }]),
    ...(rule.minor === undefined ? [] : [{ code: JUMP_UNLESS_EQUAL, to: minor, value: rule.minor }]),
    { code: MOVE, to: result, value: 1 },
    { code: EXIT },
  ];
  const isJump = ({ code }: Instruction): boolean => code === JUMP_UNLESS_EQUAL || code === JUMP_UNLESS_EQUAL_REGISTER;
  // A failed check jumps past the rule.
  return checks.map((each, index) => (isJump(each) ? { ...each, offset: checks.length - index - 1 } : each));
}

function encode(program: readonly Instruction[]): Uint8Array {
  const bytes = new Uint8Array(program.length * 8);
  const view = new DataView(bytes.buffer);
  program.forEach(({ code, to = 0, from = 0, offset = 0, value = 0 }, index) => {
    view.setUint8(index * 8, code);
    view.setUint8(index * 8 + 1, to | (from << 4));
    view.setInt16(index * 8 + 2, offset, true);
    view.setInt32(index * 8 + 4, value, true);
  });
  return bytes;
}
