/**
 * Prometheus' protobuf format: length-delimited `io.prometheus.client.MetricFamily` messages. It is converted from the
 * text format, because several modules and processes contribute to a scrape as text.
 */
import { WireWriter } from "#lib/protobuf/index.ts";
import { type NativeHistogram, nativeHistogramSchema, zeroThreshold } from "./native-histogram.ts";
import { parseMetricFamilies, type Series } from "./text-format.ts";

export const prometheusProtobufType =
  "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited";

/** Reports whether an `Accept` header ranks this format above the text format. */
export function prefersProtobuf(accept: string | null): boolean {
  const weightOf = (range: string): number => Number(/;\s*q=([\d.]+)/.exec(range)?.[1] ?? 1);
  const isProtobuf = (range: string): boolean =>
    prometheusProtobufType.split("; ").every((part) => range.includes(part));
  const [best] = (accept ?? "")
    .split(",")
    .filter((range) => weightOf(range) > 0 && (isProtobuf(range) || /text\/plain|\*\/\*/.test(range)))
    .sort((a, b) => weightOf(b) - weightOf(a));
  return best !== undefined && isProtobuf(best);
}

/**
 * Returns a series' native histogram, if it has one. The histogram must not have changed since the text was written.
 */
export type FindNativeHistogram = (family: string, labels: string) => NativeHistogram | undefined;

/** `text` must come from text-format.ts, and have no sample timestamps. */
export function encodeProtobuf(text: string, findNative: FindNativeHistogram): Uint8Array {
  // The writer works backwards, from the end of the output.
  const out = new WireWriter();
  for (const { name, help, type, series } of parseMetricFamilies(text).reverse()) {
    const start = out.length;
    for (const [labels, one] of [...series].reverse()) {
      out.block(4, () => {
        if (type === "histogram") out.block(7, () => writeHistogram(out, one, findNative(name, labels)));
        else out.block(type === "gauge" ? 2 : 3, () => out.double(1, one.value));
        writeLabels(out, labels);
      });
    }
    out.varint(3, metricTypes[type]);
    out.text(2, help);
    out.text(1, name);
    out.endDelimited(start);
  }
  return out.take();
}

const metricTypes = { counter: 0, gauge: 1, histogram: 4 } as const;

function writeLabels(out: WireWriter, labels: string): void {
  for (const [, name = "", escaped = ""] of [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].reverse()) {
    const value = escaped.replace(/\\(.)/g, (_, character: string) => (character === "n" ? "\n" : character));
    out.block(1, () => {
      out.text(2, value);
      out.text(1, name);
    });
  }
}

function writeHistogram(out: WireWriter, { value, count, buckets }: Series, native: NativeHistogram | undefined): void {
  if (native !== undefined) writeExponential(out, native);
  for (const bucket of buckets.toReversed()) {
    out.block(3, () => {
      out.double(2, bucket.bound);
      out.varint(1, bucket.count);
    });
  }
  out.double(2, value);
  out.varint(1, count);
}

/** Writes a single span from the first bucket to the last, with delta-encoded counts. */
function writeExponential(out: WireWriter, { exponential, zeroCount }: NativeHistogram): void {
  if (exponential.size > 0) {
    const first = Math.min(...exponential.keys());
    const last = Math.max(...exponential.keys());
    const countAt = (index: number): number => exponential.get(index) ?? 0;
    for (let index = last; index >= first; index--) out.varint(13, zigzag(countAt(index) - countAt(index - 1)));
    out.block(12, () => {
      out.varint(2, last - first + 1);
      out.varint(1, zigzag(first));
    });
  }
  out.varint(7, zeroCount);
  out.double(6, zeroThreshold);
  out.varint(5, zigzag(nativeHistogramSchema));
}

const zigzag = (value: number): number => (value < 0 ? -2 * value - 1 : 2 * value);
