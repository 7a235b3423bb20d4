/**
 * Detects a kubelet that can no longer sync pods. Heartbeats do not prove that it can, because they need only the event
 * loop. Every pod sync also needs the thread pool and the container runtime.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, type Clock, repeat } from "#lib/base/index.ts";

const periodMs = 10_000;
/** Periods are counted instead of time, so that a suspended machine does not appear stalled when it resumes. */
const periodsMax = 3;

export class Watchdog {
  /** The number of periods for which each unfinished probe has been running. */
  readonly #pending = new Map<string, number>();
  readonly stop: Cancel;

  /**
   * @param probes cheap calls, keyed by what they wait for. A rejection counts as an answer.
   * @param onChange called when `problem` may have changed
   */
  constructor(clock: Clock, probes: Readonly<Record<string, () => Promise<unknown>>>, onChange: () => void) {
    const run = async (name: string): Promise<void> => {
      await Promise.allSettled([probes[name]!()]);
      const wasStalled = this.#pending.get(name)! >= periodsMax;
      this.#pending.delete(name);
      if (wasStalled) onChange();
    };
    this.stop = repeat(clock, periodMs, () => {
      for (const name of Object.keys(probes)) {
        const periods = (this.#pending.get(name) ?? -1) + 1;
        this.#pending.set(name, periods);
        if (periods === 0) void run(name);
        if (periods === periodsMax) onChange();
      }
    });
  }

  get problem(): ComponentProblem | undefined {
    const [name] = this.#pending.entries().find(([, periods]) => periods >= periodsMax) ?? [];
    if (name === undefined) return undefined;
    return {
      code: "KubeletStalled",
      detail: `the kubelet has been waiting for ${name} for over ${(periodsMax * periodMs) / 1000} s`,
    };
  }
}
