/**
 * Current resource usage of nodes and their pods. Kubelets are queried only on demand, and at most once every few
 * seconds regardless of the number of clients.
 */
import pLimit from "p-limit";
import { type Clock, type Logger, sleep } from "#lib/base/index.ts";
import { type NodeUsage, parseMetricsSample, type MetricsSample, usageBetween } from "./samples.ts";

export interface UsageReaderOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** Reads `/metrics/resource` of a node. */
  readonly read: (nodeName: string, signal: AbortSignal) => Promise<string>;
}

/** How long a result is reused. */
const freshMs = 5_000;
/** Older samples say nothing about current usage. */
const oldMs = 2 * 60_000;
/** Delay between a node's first two samples. Kubelets return the same sample for a second. */
const firstWindowMs = 1_200;
const timeoutMs = 5_000;
const kubeletsAtATime = 50;

interface Known {
  readonly atMs: number;
  readonly sample: MetricsSample;
  readonly usage: NodeUsage | undefined;
}

export class UsageReader {
  readonly #options: UsageReaderOptions;
  readonly #known = new Map<string, Known>();
  readonly #asked = new Map<string, Promise<NodeUsage | undefined>>();
  readonly #kubelets = pLimit(kubeletsAtATime);

  constructor(options: UsageReaderOptions) {
    this.#options = options;
  }

  /** Omits nodes that do not respond. */
  async of(nodeNames: Iterable<string>): Promise<ReadonlyMap<string, NodeUsage>> {
    for (const [name, { atMs }] of this.#known) if (this.#ageMs(atMs) > oldMs) this.#known.delete(name);
    const all = await Promise.all([...nodeNames].map(async (name) => [name, await this.#usageOf(name)] as const));
    return new Map(all.filter((each): each is [string, NodeUsage] => each[1] !== undefined));
  }

  #usageOf(name: string): NodeUsage | undefined | Promise<NodeUsage | undefined> {
    const known = this.#known.get(name);
    if (known?.usage && this.#ageMs(known.atMs) < freshMs) return known.usage;
    let asked = this.#asked.get(name);
    if (asked === undefined) {
      asked = this.#measure(name, known?.sample)
        .catch((error: unknown) => {
          this.#options.log.debug("failed to read resource usage from the kubelet", { node: name, error });
          return undefined;
        })
        .finally(() => this.#asked.delete(name));
      this.#asked.set(name, asked);
    }
    return asked;
  }

  async #measure(name: string, last: MetricsSample | undefined): Promise<NodeUsage> {
    let before = last;
    if (before === undefined) {
      before = await this.#sample(name);
      await sleep(this.#options.clock, firstWindowMs);
    }
    const sample = await this.#sample(name);
    const usage = usageBetween(before, sample);
    this.#known.set(name, { atMs: this.#options.clock.monotonicMs(), sample, usage });
    return usage;
  }

  #sample(name: string): Promise<MetricsSample> {
    return this.#kubelets(async () => {
      const limit = new AbortController();
      const cancel = this.#options.clock.after(timeoutMs, () => limit.abort());
      try {
        return parseMetricsSample(await this.#options.read(name, limit.signal));
      } finally {
        cancel();
      }
    });
  }

  #ageMs(atMs: number): number {
    return this.#options.clock.monotonicMs() - atMs;
  }
}
