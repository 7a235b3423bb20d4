/** Keeps the last hours of node and pod usage at one-minute resolution, for the dashboard's live charts. */
import { keyOf } from "#api/index.ts";
import { sumOverContainers } from "./resource-metrics.ts";
import type { NodeSample } from "./sampler.ts";

/** Unix time in ms, average cores since the previous point, and working set bytes. */
type Point = readonly [number, number, number];

interface Series {
  /** The points, flattened to three numbers each. */
  readonly numbers: number[];
  /** Distinguishes a new pod from an earlier one with the same name. */
  uid: string | undefined;
  atMs: number;
  cpuNs: number;
}

export const historyPeriodMs = 60_000;
const keptMs = 6 * 3_600_000;
/** Beyond this, the series of terminated pods are dropped first. */
const seriesMax = 1_000;
const nodeKey = "";

export class UsageHistory {
  /** Keyed by `namespace/name`, least recently sampled first. */
  readonly #series = new Map<string, Series>();

  add({ usage, pods }: NodeSample): void {
    const { atMs } = usage;
    for (const each of pods) {
      const bytes = sumOverContainers(each, ({ usage: own }) => own.memory.workingSetBytes) ?? 0;
      this.#add(keyOf(each.pod), { uid: each.pod.metadata.uid, atMs, cpuNs: each.cpuNs }, bytes);
    }
    this.#add(nodeKey, { uid: undefined, atMs, cpuNs: usage.cpu.totalNs }, usage.memory.workingSetBytes);
    for (const [key, series] of this.#series) {
      if (this.#series.size > seriesMax || atMs - series.atMs > keptMs) this.#series.delete(key);
    }
  }

  /** Returns the body of `/stats/history`. */
  since(sinceMs: number): {
    readonly node: readonly Point[];
    readonly pods: Readonly<Record<string, readonly Point[]>>;
  } {
    const all = [...this.#series].map(([key, { numbers }]) => {
      const points = Array.from(
        { length: numbers.length / 3 },
        (_, at) => numbers.slice(3 * at, 3 * at + 3) as [...Point],
      );
      return [key, points.filter(([atMs]) => atMs >= sinceMs)] as const;
    });
    const { [nodeKey]: node = [], ...pods } = Object.fromEntries(all.filter(([, points]) => points.length > 0));
    return { node, pods };
  }

  #add(key: string, now: Omit<Series, "numbers">, bytes: number): void {
    const last = this.#series.get(key);
    const numbers = last?.numbers ?? [];
    // Skip the point after a restart or a clock step, when the difference is meaningless.
    if (last && last.uid === now.uid && now.atMs > last.atMs && now.cpuNs >= last.cpuNs) {
      numbers.push(now.atMs, (now.cpuNs - last.cpuNs) / 1e6 / (now.atMs - last.atMs), bytes);
    }
    if (numbers.length > (3 * keptMs) / historyPeriodMs) numbers.splice(0, 3);
    this.#series.delete(key);
    this.#series.set(key, { ...now, numbers });
  }
}
