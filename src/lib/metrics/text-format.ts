/** Prometheus' text format. */

export const prometheusContentType = "text/plain; version=0.0.4; charset=utf-8";

export interface MetricFamily {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
}

export interface MetricSample {
  /** The result of `formatLabels`. */
  readonly labels: string;
  readonly value: number;
  /** Time of the measurement. Defaults to the time of the scrape. */
  readonly atMs?: number;
}

/** Returns "" for a family without values. */
export function formatMetricFamily({ name, type, help }: MetricFamily, values: readonly MetricSample[]): string {
  if (values.length === 0) return "";
  let text = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  for (const value of values) text += formatValue(name, value);
  return text;
}

const formatValue = (name: string, { labels, value, atMs }: MetricSample): string =>
  `${name}${labels === "" ? "" : `{${labels}}`} ${value}${atMs === undefined ? "" : ` ${atMs}`}\n`;

export function formatLabels(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${value.replace(/[\\"\n]/g, (each) => (each === "\n" ? "\\n" : `\\${each}`))}"`)
    .join(",");
}

export const joinLabels = (...labels: readonly string[]): string => labels.filter((each) => each !== "").join(",");

/** A histogram as plain data, so that it can be sent to another thread. */
export interface HistogramData {
  /** Upper bounds, in ascending order. */
  readonly bounds: readonly number[];
  /** Cumulative counts: the number of values at or below each bound. */
  readonly buckets: readonly number[];
  readonly count: number;
  readonly sum: number;
}

/** Returns "" for a family without series. */
export function formatHistograms(
  { name, help }: MetricFamily,
  series: readonly { readonly labels: string; readonly histogram: HistogramData }[],
): string {
  if (series.length === 0) return "";
  let text = `# HELP ${name} ${help}\n# TYPE ${name} histogram\n`;
  for (const { labels, histogram } of series) {
    const { bounds, buckets, count, sum } = histogram;
    for (const [index, bound] of [...bounds, "+Inf"].entries()) {
      text += formatValue(`${name}_bucket`, {
        labels: joinLabels(labels, `le="${bound}"`),
        value: buckets[index] ?? count,
      });
    }
    text += formatValue(`${name}_sum`, { labels, value: sum }) + formatValue(`${name}_count`, { labels, value: count });
  }
  return text;
}

export interface Series {
  /** For a histogram, the sum. */
  value: number;
  count: number;
  readonly buckets: { readonly bound: number; readonly count: number }[];
}

/** Parses the output of this module, which must have no sample timestamps. Series are keyed by their labels. */
export function parseMetricFamilies(text: string): (MetricFamily & { readonly series: ReadonlyMap<string, Series> })[] {
  const blocks = text.split("\n# HELP ").filter((block) => block !== "");
  return blocks.map((block) => {
    const [helpLine = "", typeLine = "", ...samples] = block.trimEnd().split("\n");
    const [, , name = "", type] = typeLine.split(" ");
    const help = helpLine.slice(helpLine.indexOf(name) + name.length + 1);
    const series = new Map<string, Series>();
    for (const sample of samples) addSample(series, sample.slice(name.length));
    return { name, help, type: type as MetricFamily["type"], series };
  });
}

/** `sample` is a line with the family name removed. */
function addSample(all: Map<string, Series>, sample: string): void {
  const [, suffix, labels = "", value] = /^(\w*)(?:\{(.*)\})? (\S+)$/s.exec(sample)!;
  const bucket = suffix === "_bucket" ? /,?le="([^"]*)"$/.exec(labels) : null;
  const series = all.getOrInsertComputed(labels.slice(0, bucket?.index), () => ({ value: 0, count: 0, buckets: [] }));
  if (suffix === "_count") series.count = Number(value);
  else if (bucket === null) series.value = Number(value);
  else if (bucket[1] !== "+Inf") series.buckets.push({ bound: Number(bucket[1]), count: Number(value) });
}
