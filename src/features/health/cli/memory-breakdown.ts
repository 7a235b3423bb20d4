/** Formats a server's memory usage from its metrics (docs/reference/metrics.md). */
import { formatTable } from "#cli/output/index.ts";
import { formatBytes, getKey, lookupTable } from "#lib/base/index.ts";

const processNames = lookupTable<string>({
  kubelet: "the kubelet",
  services: "the Service proxy and DNS",
  ingress: "the HTTP proxy",
});

/** Each function maps the value of a series' first label to a row name, or to undefined to omit the series. */
const sections: readonly (readonly [title: string, Readonly<Record<string, (label: string) => string | undefined>>])[] =
  [
    [
      "Processes. Their sum is the node's memory overhead.",
      {
        kubun_memory_bytes: (part) => (part === "anonymous" ? "the server" : undefined),
        kubun_subprocess_memory_bytes: (name) => processNames[name] ?? name,
      },
    ],
    [
      "The largest data in the server. These overlap: the watch cache shares its bytes with the store.",
      {
        kubun_store_value_bytes: () => "the store",
        kubun_store_history_bytes: () => "the store, older versions",
        kubun_raft_log_bytes: () => "the Raft log",
        kubun_watch_cache_bytes: (resource) => `the watch cache of ${resource}`,
        kubun_cache_bytes: (name) => `the cache ${name}`,
      },
    ],
  ];

const rowsMax = 20;

/** `metrics` is in the Prometheus text format. */
export function formatMemoryBreakdown(metrics: string): string {
  const series = [...metrics.matchAll(/^(kubun_\w+_bytes)(?:\{\w+="([^"]*)"[^}]*\})? (\S+)$/gm)];
  const tables = sections.map(([title, describers]) => {
    const sums = new Map<string, number>();
    for (const [, name = "", label = "", bytes] of series) {
      const what = getKey(describers, name)?.(label);
      if (what !== undefined) sums.set(what, (sums.get(what) ?? 0) + Number(bytes));
    }
    const largest = [...sums].sort(([, a], [, b]) => b - a).slice(0, rowsMax);
    return `${title}\n\n${formatTable(
      ["WHAT", "SIZE"],
      largest.map(([what, bytes]) => [what, formatBytes(bytes)]),
    )}`;
  });
  return tables.join("\n");
}
