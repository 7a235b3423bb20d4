import { describe, expect, test } from "bun:test";
import type { EvictionSignal } from "#node/runtime/index.ts";
import { allocatableOf } from "./allocatable.ts";
import {
  isPressureRelieved,
  nextPressureState,
  noPressure,
  type NodePressureState,
  type PressurePolicy,
} from "./pressure.ts";
import {
  thresholdQuantityOf,
  defaultHardThresholds,
  parseGracePeriods,
  parseMinimumReclaims,
  parseThresholds,
  thresholdsOf,
} from "./thresholds.ts";

const minute = 60_000;
const gibibyte = 2 ** 30;

/** Returns what is available now on a node with 1000 of each. */
const supplies = (available: Partial<Record<EvictionSignal, number>>) =>
  Object.fromEntries(
    Object.entries(available).map(([signal, amount]) => [signal, { available: amount, capacity: 1000 }]),
  );

function policy(flags: {
  readonly hard?: string;
  readonly soft?: string;
  readonly grace?: string;
  readonly reclaim?: string;
}): PressurePolicy {
  const list = (text = "") => text.split(",").filter(Boolean);
  return {
    thresholds: thresholdsOf({
      hard: parseThresholds(list(flags.hard)),
      soft: parseThresholds(list(flags.soft)),
      softGracePeriodMs: parseGracePeriods(list(flags.grace)),
      minimumReclaim: parseMinimumReclaims(list(flags.reclaim)),
    }),
    transitionPeriodMs: 5 * minute,
  };
}

/** Returns what follows from each observation: `conditions → signals that are due`. */
function replay(
  rules: PressurePolicy,
  steps: readonly (readonly [minutes: number, available: Partial<Record<EvictionSignal, number>>])[],
): readonly string[] {
  let state: NodePressureState = noPressure;
  return steps.map(([minutes, available]) => {
    state = nextPressureState(rules, state, supplies(available), minutes * minute);
    return `${[...state.conditions].join("+")} → ${state.due.map(({ signal }) => signal).join(", ")}`;
  });
}

describe("node pressure", () => {
  test("a hard threshold triggers immediately; its condition clears five minutes after the pressure ends", () => {
    const steps = replay(policy({ hard: "nodefs.available<10%" }), [
      [0, { "nodefs.available": 100 }],
      [1, { "nodefs.available": 99 }],
      [2, { "nodefs.available": 100 }],
      [5.9, { "nodefs.available": 100 }],
      [6, { "nodefs.available": 100 }],
    ]);
    expect(steps).toEqual([" → ", "DiskPressure → nodefs.available", "DiskPressure → ", "DiskPressure → ", " → "]);
  });

  test("a soft threshold sets its condition at once, and triggers after its grace period without interruption", () => {
    const rules = policy({ soft: "memory.available<300", grace: "memory.available=2m" });
    const short = { "memory.available": 299 };
    const steps = replay(rules, [
      [0, short],
      [1, { "memory.available": 300 }],
      [1.5, short],
      [3, short],
      [3.5, short],
    ]);
    const waiting = "MemoryPressure → ";
    expect(steps).toEqual([waiting, waiting, waiting, waiting, "MemoryPressure → memory.available"]);
  });

  test("a triggered threshold stays active until its minimum reclaim is met", () => {
    const rules = policy({ hard: "imagefs.available<100", reclaim: "imagefs.available=50" });
    const steps = replay(rules, [
      [0, { "imagefs.available": 149 }],
      [1, { "imagefs.available": 99 }],
      [2, { "imagefs.available": 149 }],
      [3, { "imagefs.available": 150 }],
    ]);
    const due = "DiskPressure → imagefs.available";
    expect(steps).toEqual([" → ", due, due, "DiskPressure → "]);
    expect(isPressureRelieved(rules, supplies({ "imagefs.available": 149 }))).toBe(false);
    expect(isPressureRelieved(rules, supplies({ "imagefs.available": 150 }))).toBe(true);
  });

  test("memory thresholds rank before other signals, and hard thresholds before soft ones", () => {
    const rules = policy({
      soft: "pid.available<300,nodefs.inodesFree<300",
      grace: "pid.available=0s,nodefs.inodesFree=1s",
      hard: "nodefs.available<300,memory.available<300",
    });
    const all = { "pid.available": 1, "nodefs.inodesFree": 1, "nodefs.available": 1, "memory.available": 1 };
    expect(
      replay(rules, [
        [0, all],
        [1, all],
      ])[1],
    ).toBe(
      "DiskPressure+MemoryPressure+PIDPressure → memory.available, nodefs.available, pid.available, nodefs.inodesFree",
    );
  });

  test("a file system that reports no inode count never triggers inode pressure", () => {
    expect(replay(policy({ hard: "nodefs.inodesFree<5%" }), [[0, { "nodefs.available": 0 }]])).toEqual([" → "]);
  });
});

describe("eviction thresholds", () => {
  test("the defaults are upstream's, capped at their value for a 100 GiB disk", () => {
    const amounts = (capacity: number) =>
      [...defaultHardThresholds].map(([signal, value]) => [
        signal,
        thresholdQuantityOf(value, { available: 0, capacity }),
      ]);
    expect(amounts(10 * gibibyte)).toEqual([
      ["memory.available", 100 * 2 ** 20],
      ["nodefs.available", gibibyte],
      ["nodefs.inodesFree", gibibyte / 2],
      ["imagefs.available", 1.5 * gibibyte],
      ["imagefs.inodesFree", gibibyte / 2],
    ]);
    expect(Object.fromEntries(amounts(2000 * gibibyte))).toMatchObject({
      "nodefs.available": 10 * gibibyte,
      "imagefs.available": 15 * gibibyte,
    });
    expect(
      thresholdQuantityOf(parseThresholds(["nodefs.available<10%"]).get("nodefs.available")!, {
        available: 0,
        capacity: 2000 * gibibyte,
      }),
    ).toBe(200 * gibibyte);
  });

  test("allocatable is the capacity minus the hard thresholds", () => {
    const capacity = { cpu: "2", memory: "1Gi", "ephemeral-storage": "10Gi" };
    const { thresholds } = policy({
      hard: "memory.available<100Mi,nodefs.available<10%",
      soft: "memory.available<1Gi",
      grace: "memory.available=1m",
    });
    expect(allocatableOf(capacity, thresholds)).toEqual({ cpu: "2", memory: "924Mi", "ephemeral-storage": "9Gi" });
    const { thresholds: none } = policy({ hard: "memory.available<2Gi" });
    expect(allocatableOf(capacity, none)).toEqual({ ...capacity, memory: "0" });
  });

  test("0% and 100% disable a threshold, and the signal=value syntax is accepted", () => {
    const thresholds = parseThresholds(["nodefs.available<0%", "imagefs.available=100%", "memory.available=1Gi"]);
    expect([...thresholds]).toEqual([["memory.available", { type: "amount", amount: gibibyte }]]);
  });

  test.each([
    [() => parseThresholds(["disk<10%"]), /no known signal; valid signals are memory.available, /],
    [() => parseThresholds(["memory.available"]), /"memory.available" is not of the form memory.available<100Mi/],
    [() => parseThresholds(["memory.available<101%"]), /is not of the form/],
    [() => parseThresholds(["memory.available<-5"]), /is not of the form/],
    [() => parseThresholds(["memory.available<0"]), /is not of the form/],
    [() => parseGracePeriods(["memory.available=-1m"]), /is not of the form memory.available=1m30s/],
    [() => policy({ soft: "memory.available<1Gi" }), /soft threshold of memory.available has no grace period/],
  ])("rejects invalid input %#", (read, message) => {
    expect(read).toThrow(message);
  });
});
