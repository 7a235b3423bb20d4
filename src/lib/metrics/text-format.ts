/** Prometheus' text format. */

export const prometheusType = "text/plain; version=0.0.4; charset=utf-8";

export interface Family {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
}

export interface Value {
  /** The labels are a result of `formatLabels`. */
  readonly labels: string;
  readonly value: number;
  /** `atMs` is the time of the measurement. The default is the time of the scrape. */
  readonly atMs?: number;
}

/** A family without values is left out. */
export function formatFamily({ name, type, help }: Family, values: readonly Value[]): string {
  if (values.length === 0) return "";
  let text = `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  for (const value of values) text += formatValue(name, value);
  return text;
}

const formatValue = (name: string, { labels, value, atMs }: Value): string =>
  `${name}${labels === "" ? "" : `{${labels}}`} ${value}${atMs === undefined ? "" : ` ${atMs}`}\n`;

export function formatLabels(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}="${value.replace(/[\\"\n]/g, (each) => (each === "\n" ? "\\n" : `\\${each}`))}"`)
    .join(",");
}

export const joinLabels = (...labels: readonly string[]): string => labels.filter((each) => each !== "").join(",");

/** A histogram is plain data here, so that it can be sent to another thread. */
export interface HistogramData {
  /** The bounds are in rising order. */
  readonly bounds: readonly number[];
  /** `buckets` says how many values were at most each bound. */
  readonly buckets: readonly number[];
  readonly count: number;
  readonly sum: number;
}

/** A family without series is left out. */
export function formatHistograms(
  { name, help }: Family,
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
