/** Compiles a seccomp profile to a filter. */
import {
  type Abi,
  AND,
  buildFilter,
  ENOSYS,
  ifEqual,
  type Instruction,
  instructionBytes,
  JEQ,
  JGE,
  JGT,
  loadArgument,
  numberOfCall,
  returning,
  verdicts,
} from "#lib/linux/index.ts";
import type { SeccompCondition, SeccompOperator, ParsedSeccompProfile, SeccompRule } from "./profile.ts";

/** The kernel's BPF_MAXINSNS. */
const instructionsMax = 4096;
/** ARM's private calls start at this number. Unlike with other calls, a higher number does not mean a newer call. */
const armPrivateBase = 0x0f0000;

/**
 * Compiles a profile, ignoring calls that Linux does not have. Throws `RangeError` if no process could start with the
 * profile.
 */
export function buildProfileFilter(profile: ParsedSeccompProfile): Uint8Array {
  const { defaultVerdict } = profile;
  const rules = profile.rules.filter(({ verdict }) => verdict !== defaultVerdict);
  const ofExecve = decisive(rules.filter(({ calls }) => calls.includes("execve")));
  const isDecided = ofExecve[0]?.conditions.length === 0;
  if (![...ofExecve.map(({ verdict }) => verdict), ...(isDecided ? [] : [defaultVerdict])].some(allows)) {
    throw new RangeError("it must allow execve, which starts the command");
  }
  const filter = buildFilter(profile.abis, (abi) => [
    ...compileCalls(abi, rules, defaultVerdict),
    ...(allows(defaultVerdict) ? [] : hideNewerCalls(abi, profile)),
    returning(defaultVerdict),
  ]);
  const length = filter.byteLength / instructionBytes;
  if (length <= instructionsMax) return filter;
  throw new RangeError(`it has too many rules: they need ${length} instructions, and Linux allows ${instructionsMax}`);
}

const allows = (verdict: number): boolean => verdict === verdicts.allow || verdict === verdicts.log;

/**
 * Returns the rules that apply to one call. The first unconditional rule wins. If there is no unconditional rule, the
 * first match wins.
 */
function decisive(rules: readonly SeccompRule[]): readonly SeccompRule[] {
  const always = rules.find(({ conditions }) => conditions.length === 0);
  return always ? [always] : rules;
}

function compileCalls(abi: Abi, rules: readonly SeccompRule[], defaultVerdict: number): readonly Instruction[] {
  const byNumber = new Map<number, SeccompRule[]>();
  for (const rule of abi === "x86" ? [...rules, ...rules.flatMap(multiplexedRules)] : rules) {
    for (const number of rule.calls.flatMap((call) => numberOfCall(call, abi) ?? []))
      byNumber.set(number, [...(byNumber.get(number) ?? []), rule]);
  }
  return [...byNumber].flatMap(([number, ofCall]) => {
    const tried = decisive(ofCall);
    const otherwise = tried[0]!.conditions.length === 0 ? [] : [returning(defaultVerdict)];
    return ifEqual(number, [...tried.flatMap((rule) => compileRule(rule, abi)), ...otherwise]);
  });
}

/** Makes calls newer than any in the profile fail with ENOSYS, so that libc falls back to an older call. */
function hideNewerCalls(abi: Abi, { rules }: ParsedSeccompProfile): readonly Instruction[] {
  const numbers = new Set(rules.flatMap(({ calls }) => calls.map((call) => numberOfCall(call, abi) ?? 0)));
  return [[JGT, 0, 1, Math.max(...numbers.values().filter((number) => number < armPrivateBase))], returning(ENOSYS)];
}

/**
 * On x86, these calls can also be made through a multiplexer call, whose first argument is the call's index in the
 * list.
 */
const multiplexers = {
  socketcall: `- socket bind connect listen accept getsockname getpeername socketpair send recv sendto recvfrom shutdown
    setsockopt getsockopt sendmsg recvmsg accept4 recvmmsg sendmmsg`.split(/\s+/),
  ipc: `- semop semget semctl semtimedop - - - - - - msgsnd msgrcv msgget msgctl
    - - - - - - shmat shmdt shmget shmctl`.split(/\s+/),
};

/** The other arguments are in memory, which a filter cannot read, so a conditional rule can deny but not allow. */
function multiplexedRules({ calls, verdict, conditions }: SeccompRule): readonly SeccompRule[] {
  if (conditions.length > 0 && allows(verdict)) return [];
  return Object.entries(multiplexers).flatMap(([multiplexer, list]) =>
    calls
      .filter((call) => list.indexOf(call) > 0)
      .map((call) => {
        // The upper half of the argument of ipc is a version.
        const isCall = {
          index: 0,
          operator: "MASKED_EQ",
          value: 0xffffn,
          valueTwo: BigInt(list.indexOf(call)),
        } as const;
        return { calls: [multiplexer], verdict, conditions: [isCall] };
      }),
  );
}

/** Emits code that returns the verdict if all conditions hold, and falls through otherwise. */
function compileRule({ verdict, conditions }: SeccompRule, abi: Abi): readonly Instruction[] {
  const isWide = abi === "x64" || abi === "arm64";
  return conditions.reduceRight<readonly Instruction[]>(
    (rest, condition) => [...compare(condition, isWide, rest.length), ...rest],
    [returning(verdict)],
  );
}

/** Each operator maps to a jump instruction, or to the negation of a jump instruction. */
const comparisons: Readonly<Record<SeccompOperator, readonly [jump: number, isOpposite: boolean]>> = {
  EQ: [JEQ, false],
  MASKED_EQ: [JEQ, false],
  NE: [JEQ, true],
  GT: [JGT, false],
  LE: [JGT, true],
  GE: [JGE, false],
  LT: [JGE, true],
};

/**
 * Emits code that skips the next `skip` instructions unless the condition holds. A 32-bit ABI compares only the low
 * halves.
 */
function compare(
  { index, operator, value, valueTwo }: SeccompCondition,
  isWide: boolean,
  skip: number,
): readonly Instruction[] {
  const [jump, isOpposite] = comparisons[operator];
  const [ifSo, ifNot] = isOpposite ? [skip, 0] : [0, skip];
  const isMasked = operator === "MASKED_EQ";
  const wanted = halves(isMasked ? valueTwo & value : value);
  const load = (half: "low" | "high"): readonly Instruction[] =>
    isMasked ? [loadArgument(index, half), [AND, 0, 0, halves(value)[half]]] : [loadArgument(index, half)];
  const low: readonly Instruction[] = [...load("low"), [jump, ifSo, ifNot, wanted.low]];
  if (!isWide) return low;
  // The low halves decide only if the high ones are equal.
  const ifGreater: readonly Instruction[] = jump === JEQ ? [] : [[JGT, 1 + low.length + ifSo, 0, wanted.high]];
  return [...load("high"), ...ifGreater, [JEQ, 0, low.length + ifNot, wanted.high], ...low];
}

const halves = (value: bigint) => ({ low: Number(value & 0xffffffffn), high: Number(value >> 32n) });
