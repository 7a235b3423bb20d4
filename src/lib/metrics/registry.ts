/**
 * A set of metric families and their series. It lives as long as what it measures. For values read from other state,
 * create a registry per scrape.
 */
import { assert } from "#lib/base/index.ts";
import { type MetricFamily, formatMetricFamily, formatHistograms, type HistogramData } from "./text-format.ts";

export class Registry {
  readonly #families = new Map<string, { format(): string }>();

  /** Registers a metric for a value that only rises while the process runs. */
  counter(name: string, help: string): NumberFamily {
    return this.#register(name, new NumberFamily({ name, type: "counter", help }));
  }

  gauge(name: string, help: string): NumberFamily {
    return this.#register(name, new NumberFamily({ name, type: "gauge", help }));
  }

  histogram<Data extends HistogramData = Histogram>(name: string, help: string): HistogramFamily<Data> {
    return this.#register(name, new HistogramFamily<Data>({ name, type: "histogram", help }));
  }

  /**
   * Registers a histogram family with fixed bounds. The returned function gets or creates the histogram for a label
   * set.
   */
  histograms(name: string, help: string, bounds: readonly number[]): (labels?: string) => Histogram {
    const { series } = this.histogram(name, help);
    const create = () => new Histogram(bounds);
    return (labels = "") => series.getOrInsertComputed(labels, create);
  }

  /** Returns Prometheus' text format, in registration order. Families without series are omitted. */
  format(): string {
    return Array.from(this.#families.values(), (family) => family.format()).join("");
  }

  #register<T extends { format(): string }>(name: string, family: T): T {
    assert(!this.#families.has(name), `the metric ${name} is registered twice`);
    this.#families.set(name, family);
    return family;
  }
}

/** A counter or gauge. `labels` comes from `formatLabels`. The owner must bound the label cardinality. */
class NumberFamily {
  readonly #family: MetricFamily;
  readonly #values = new Map<string, number>();

  constructor(family: MetricFamily) {
    this.#family = family;
  }

  add(amount: number, labels = ""): void {
    this.#values.set(labels, (this.#values.get(labels) ?? 0) + amount);
  }

  set(value: number, labels = ""): void {
    this.#values.set(labels, value);
  }

  format(): string {
    return formatMetricFamily(
      this.#family,
      Array.from(this.#values, ([labels, value]) => ({ labels, value })),
    );
  }
}

class HistogramFamily<Data extends HistogramData> {
  readonly #family: MetricFamily;
  /** Keyed by the result of `formatLabels`. The owner adds the series and must bound their number. */
  readonly series = new Map<string, Data>();

  constructor(family: MetricFamily) {
    this.#family = family;
  }

  format(): string {
    return formatHistograms(
      this.#family,
      Array.from(this.series, ([labels, histogram]) => ({ labels, histogram })),
    );
  }
}

export class Histogram implements HistogramData {
  readonly bounds: readonly number[];
  readonly buckets: number[];
  count = 0;
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.buckets = bounds.map(() => 0);
  }

  add(value: number): void {
    this.count++;
    this.sum += value;
    for (let index = this.bounds.length - 1; index >= 0 && value <= this.bounds[index]!; index--)
      this.buckets[index]!++;
  }
}

/** In seconds. Upstream's alerting rules use the 1, 5 and 30 buckets. */
export const latencyBuckets: readonly number[] = [0.005, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

export const exponentialBuckets = (of: { readonly first: number; readonly factor: number; readonly count: number }) =>
  Array.from({ length: of.count }, (_, index) => Number((of.first * of.factor ** index).toPrecision(10)));
