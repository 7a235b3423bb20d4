import { readFileSync } from "node:fs";
import { parseBootTimeMs, parseProcessUsage } from "#lib/base/index.ts";
import { formatProcessMetrics } from "#lib/metrics/index.ts";

/** Returns the processor time and the memory of this process, in Prometheus' text format. */
export function processMetrics(): string {
  const bootedAtMs = parseBootTimeMs(readFileSync("/proc/stat", "utf8"));
  return formatProcessMetrics(parseProcessUsage(readFileSync("/proc/self/stat", "utf8"), bootedAtMs));
}
