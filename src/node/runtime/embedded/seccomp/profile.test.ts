import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { evaluateSeccompFilter } from "#test/support/seccomp.ts";
import { buildProfileFilter } from "./profile-filter.ts";
import { type ProfileContext, parseSeccompProfile } from "./profile.ts";

const context: ProfileContext = { architecture: "x64", capabilities: ["CHOWN"], kernel: "6.1.0-28-amd64" };
const read = 0;
const write = 1;
const socket = 41;
const mkdir = 83;
const clone3 = 435;
const x86 = 0x40000003;
const EPERM = 1;
const EACCES = 13;
const ENOSYS = 38;

const compile = (text: string, more: Partial<ProfileContext> = {}) =>
  buildProfileFilter(parseSeccompProfile(text, { ...context, ...more }));
/** Writes a bigint as a number. */
const json = (profile: object): string =>
  JSON.stringify(profile, (_, value) => (typeof value === "bigint" ? `#${value}` : value)).replace(/"#(\d+)"/g, "$1");
const denying = (rules: readonly object[], more: object = {}): string =>
  json({
    defaultAction: "SCMP_ACT_ALLOW",
    syscalls: rules.map((each) => ({ action: "SCMP_ACT_ERRNO", ...each })),
    ...more,
  });
const allowing = (rules: readonly object[], more: object = {}): string => {
  const syscalls = [{ names: ["execve"] }, ...rules].map((each) => ({ action: "SCMP_ACT_ALLOW", ...each }));
  return json({ defaultAction: "SCMP_ACT_ERRNO", syscalls, ...more });
};
const argument = (index: number, op: string, value: number | bigint, valueTwo?: bigint) => ({
  index,
  op: `SCMP_CMP_${op}`,
  value,
  valueTwo,
});

describe("a seccomp profile", () => {
  test("denies listed syscalls, and ignores unknown syscall names", () => {
    const filter = compile(
      denying([
        { names: ["mkdir", "constructor", "of_the_future"], errnoRet: EACCES },
        { name: "socket" },
        { names: ["write"], action: "SCMP_ACT_KILL_PROCESS" },
      ]),
    );
    const verdicts = [mkdir, socket, write, read, clone3].map((number) => evaluateSeccompFilter(filter, { number }));
    expect(verdicts).toEqual([EACCES, EPERM, "kill", "allow", "allow"]);
  });

  test("allows listed syscalls, and returns ENOSYS for newer ones", () => {
    const filter = compile(allowing([{ names: ["read", "mkdir"] }], { defaultErrnoRet: EACCES }));
    const verdicts = [read, mkdir, write, clone3].map((number) => evaluateSeccompFilter(filter, { number }));
    expect(verdicts).toEqual(["allow", "allow", EACCES, ENOSYS]);
    expect(evaluateSeccompFilter(compile('{"defaultAction": "SCMP_ACT_LOG"}'), { number: clone3 })).toBe("log");
  });

  test("compares all 64 bits of arguments", async () => {
    const half = fc.constantFrom(0n, 1n, 2n, 0x7fffffffn, 0x80000000n, 0xffffffffn);
    const wide = fc.tuple(half, half).map(([high, low]) => (high << 32n) | low);
    const holds: Readonly<Record<string, (actual: bigint, value: bigint, valueTwo: bigint) => boolean>> = {
      EQ: (a, b) => a === b,
      NE: (a, b) => a !== b,
      MASKED_EQ: (a, mask, b) => (a & mask) === (b & mask),
      LT: (a, b) => a < b,
      LE: (a, b) => a <= b,
      GT: (a, b) => a > b,
      GE: (a, b) => a >= b,
    };
    const comparison = fc.tuple(fc.constantFrom(...Object.keys(holds)), wide, wide, wide);
    const property = fc.property(fc.array(comparison, { minLength: 1, maxLength: 3 }), (list) => {
      const args = list.map(([op, , value, valueTwo], index) => argument(index, op, value, valueTwo));
      const filter = compile(denying([{ names: ["socket"], args }]));
      const all = list.every(([op, ...values]) => holds[op]!(...values));
      expect(evaluateSeccompFilter(filter, { number: socket, args: list.map(([, actual]) => actual) })).toBe(
        all ? EPERM : "allow",
      );
    });
    await fc.assert(property, { numRuns: 3000, seed: 1 });
  });

  test("combines multiple conditions on one argument with OR", () => {
    const args = Array.from({ length: 100 }, (_, value) => argument(0, "EQ", value));
    const filter = compile(denying([{ names: ["socket"], args }, { names: ["mkdir"] }]));
    expect([0, 99, 100].map((value) => evaluateSeccompFilter(filter, { number: socket, args: [value] }))).toEqual([
      EPERM,
      EPERM,
      "allow",
    ]);
    expect(evaluateSeccompFilter(filter, { number: mkdir })).toBe(EPERM);
  });

  test("prefers a rule without conditions", () => {
    const rules = [{ names: ["socket"], args: [argument(0, "EQ", 0)], errnoRet: EACCES }, { names: ["socket"] }];
    expect(evaluateSeccompFilter(compile(denying(rules)), { number: socket })).toBe(EPERM);
  });

  test("cannot be evaded through another ABI", () => {
    const rules = [{ names: ["mkdir", "shmget"] }, { names: ["socket"], args: [argument(0, "EQ", 40)] }];
    expect(evaluateSeccompFilter(compile(denying(rules)), { number: 39, arch: x86 })).toBe(ENOSYS);
    const filter = compile(denying(rules, { architectures: ["SCMP_ARCH_X86", "SCMP_ARCH_X32"] }));
    expect(evaluateSeccompFilter(filter, { number: 0x40000000 | mkdir })).toBe(ENOSYS);
    const on32 = (number: number, first: number | bigint = 0) =>
      evaluateSeccompFilter(filter, { number, arch: x86, args: [first] });
    expect([on32(39), on32(3), on32(359, 40), on32(359, (1n << 32n) | 40n), on32(359, 2)]).toEqual([
      EPERM,
      "allow",
      EPERM,
      EPERM,
      "allow",
    ]);
    const socketcall = 102;
    const ipc = 117;
    expect([on32(socketcall, 1), on32(socketcall, 2), on32(ipc, 23), on32(ipc, 0x10000 | 23)]).toEqual([
      EPERM,
      "allow",
      EPERM,
      EPERM,
    ]);
  });

  test("in Docker's format can limit rules to some containers and hosts", () => {
    const profile = allowing(
      [
        { names: ["read"], includes: { caps: ["CAP_CHOWN", "CAP_KILL"] } },
        { names: ["write"], excludes: { caps: ["CAP_KILL"], arches: ["s390x"] } },
        { names: ["socket"], includes: { arches: ["amd64"], minKernel: "6.2" } },
      ],
      { archMap: [{ architecture: "SCMP_ARCH_X86_64", subArchitectures: ["SCMP_ARCH_X86"] }] },
    );
    const verdicts = (more: Partial<ProfileContext>) =>
      [read, write, socket].map((number) => evaluateSeccompFilter(compile(profile, more), { number }));
    expect(verdicts({})).toEqual([EPERM, "allow", EPERM]);
    expect(verdicts({ capabilities: ["CHOWN", "KILL"], kernel: "6.12.3" })).toEqual(["allow", EPERM, "allow"]);
    expect(evaluateSeccompFilter(compile(profile), { number: 4, arch: x86 })).toBe("allow");
    expect(evaluateSeccompFilter(compile(profile, { architecture: "arm64" }), { number: 64, arch: 0xc00000b7 })).toBe(
      "allow",
    );
  });

  const many = Array.from({ length: 1000 }, (_, value) => argument(0, "EQ", value));
  test.each([
    ["it is not valid JSON", "{"],
    ["it must be a JSON object", "[]"],
    ["defaultAction must be one of", "{}"],
    ["it must allow execve", '{"defaultAction": "SCMP_ACT_ERRNO"}'],
    ["it must allow execve", denying([{ names: ["execve"] }])],
    ["syscalls must be a list of objects", '{"syscalls": [1]}'],
    ["syscalls[0].names must list", denying([{}])],
    ["syscalls[0].action must be one of", denying([{ names: ["read"], action: "SCMP_ACT_NOTIFY" }])],
    ["syscalls[0].errnoRet must be a whole number", denying([{ names: ["read"], errnoRet: 0x10000 }])],
    ["syscalls[0].includes.caps must be a list", denying([{ names: ["read"], includes: { caps: "CAP_KILL" } }])],
    ["syscalls[0].args[0].index must be", denying([{ names: ["read"], args: [argument(6, "EQ", 0)] }])],
    ["syscalls[0].args[0].value must be", denying([{ names: ["read"], args: [argument(0, "EQ", -1)] }])],
    ["it has too many rules", denying([{ names: ["read"], args: many }])],
  ])("is rejected: %s", (message, text) => expect(() => compile(text)).toThrow(message));
});
