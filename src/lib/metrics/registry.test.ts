import { expect, test } from "bun:test";
import { formatLabels, Histogram, Registry } from "./index.ts";

test("each non-empty metric family is written with HELP and TYPE lines", () => {
  const registry = new Registry();
  const requests = registry.counter("requests_total", "Requests");
  requests.add(1, formatLabels({ path: 'a"\\\n' }));
  requests.add(2, formatLabels({ path: 'a"\\\n' }));
  registry.gauge("unused", "No series");
  registry.histogram("unused_seconds", "No series");
  registry.gauge("connections", "Open connections").set(7);
  const histogram = new Histogram([1, 5]);
  for (const seconds of [1, 2, 9]) histogram.add(seconds);
  registry.histogram("wait_seconds", "Waits").series.set(formatLabels({ verb: "GET" }), histogram);
  expect(registry.format()).toBe(String.raw`# HELP requests_total Requests
# TYPE requests_total counter
requests_total{path="a\"\\\n"} 3
# HELP connections Open connections
# TYPE connections gauge
connections 7
# HELP wait_seconds Waits
# TYPE wait_seconds histogram
wait_seconds_bucket{verb="GET",le="1"} 1
wait_seconds_bucket{verb="GET",le="5"} 2
wait_seconds_bucket{verb="GET",le="+Inf"} 3
wait_seconds_sum{verb="GET"} 12
wait_seconds_count{verb="GET"} 3
`);
});

test("a metric name is registered only once", () => {
  const registry = new Registry();
  registry.gauge("connections", "Open connections");
  expect(() => registry.counter("connections", "Open connections")).toThrow("registered twice");
});
