/** The simulation runs the component lists of `cmd/agent`. */
import { expect, test } from "bun:test";
import { resolveConfig } from "#app/config/config.ts";
import { type LogRecord, startCluster } from "#cmd/library/node.ts";
import { defaultConfig } from "#lab/library/machine/config.ts";

test("simulated machines have the default settings of agent up", () => {
  const real: Readonly<Record<string, unknown>> = { ...resolveConfig({ dataDir: defaultConfig.dataDirectory }) };
  expect(Object.fromEntries(Object.keys(defaultConfig).map((key) => [key, real[key]]))).toEqual(defaultConfig);
});

// The runner only logs the failed start of a leader's component. If a new one fails here, give it the setting or the
// stand-in that it lacks, or define it with `defineHostComponent`.
test("all components of servers, workers and the leader start and run without a warning", async () => {
  const logs: LogRecord[] = [];
  await using cluster = await startCluster({
    nodes: 4,
    servers: 3,
    paused: true,
    seed: 1,
    onLog: (record) => void logs.push(record),
  });
  await cluster.clock.advance("1m");
  expect(logs.filter(({ level }) => level === "warn" || level === "error")).toEqual([]);
  expect(logs).not.toBeEmpty();
});
