import { expect, test } from "bun:test";
import { FIXED64, VARINT, WireReader } from "#lib/protobuf/index.ts";
import {
  encodeProtobuf,
  formatLabels,
  NativeHistogram,
  prefersProtobuf,
  prometheusProtobufType,
  Registry,
} from "./index.ts";

/** Field number paths that refer to nested messages in metrics.proto. */
const messages = ["4", "4.1", "4.2", "4.3", "4.7", "4.7.3", "4.7.12"];

/** Returns each family's values, keyed by field number path. */
function decode(bytes: Uint8Array): readonly object[] {
  const reader = new WireReader(bytes);
  const read = (prefix: string, into: Record<string, unknown[]>): object => {
    reader.message((number, wireType) => {
      const path = `${prefix}${number}`;
      if (messages.includes(path)) return void read(`${path}.`, into);
      const value = wireType === VARINT ? reader.varint() : wireType === FIXED64 ? reader.double() : reader.string();
      (into[path] ??= []).push(value);
    });
    return into;
  };
  const families: object[] = [];
  while (reader.at < bytes.length) families.push(read("", {}));
  return families;
}

test("counters and gauges keep their help text and labels", () => {
  const registry = new Registry();
  const path = 'a"} 1\\n\n# HELP x';
  registry.counter("requests_total", "All requests").add(3, formatLabels({ path, code: "200" }));
  registry.gauge("depth", "Depth").set(-0.5);
  expect(decode(encodeProtobuf(registry.format(), () => undefined))).toEqual([
    {
      1: ["requests_total"],
      2: ["All requests"],
      3: [0],
      "4.1.1": ["path", "code"],
      "4.1.2": [path, "200"],
      "4.3.1": [3],
    },
    { 1: ["depth"], 2: ["Depth"], 3: [1], "4.2.1": [-0.5] },
  ]);
});

test("a native histogram has both classic and native buckets", () => {
  const registry = new Registry();
  const { series } = registry.histogram<NativeHistogram>("wait_seconds", "Waits");
  const histogram = new NativeHistogram([0.5, 1]);
  // The exponential buckets have the indexes -8, -8 and -6.
  for (const seconds of [0, 0.5, 0.5, 0.5625]) histogram.add(seconds);
  series.set(formatLabels({ verb: "GET" }), histogram);
  const classic = { "4.1.1": ["verb"], "4.7.1": [4], "4.7.2": [1.5625], "4.7.3.1": [3, 4], "4.7.3.2": [0.5, 1] };
  // The schema 3, the offset -8 and the differences 2, -2 and 1 are in zigzag encoding.
  const native = { "4.7.5": [6], "4.7.7": [1], "4.7.12.1": [15], "4.7.12.2": [3], "4.7.13": [4, 3, 2] };
  const encoded = encodeProtobuf(registry.format(), (_, labels) => series.get(labels));
  expect(decode(encoded)).toMatchObject([{ ...classic, ...native }]);
});

test.each([
  [null, false],
  [prometheusProtobufType.replaceAll(" ", ""), true],
  [`${prometheusProtobufType};q=0.6,application/openmetrics-text;q=0.7,text/plain;q=0.3,*/*;q=0.1`, true],
  [`${prometheusProtobufType};q=0.2,text/plain;q=0.3`, false],
  ["application/vnd.kubernetes.protobuf,*/*", false],
])("a client that accepts %s prefers protobuf: %p", (accept, expected) => {
  expect(prefersProtobuf(accept)).toBe(expected);
});
