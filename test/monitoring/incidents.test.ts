/** The morning after: every incident's time and cause must still be found, although no pod or process has survived. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { MetricsHistory, Timeline } from "#features/monitoring/api/index.ts";
import { skipReason } from "../e2e/harness.ts";
import { Servers } from "../support/servers.ts";
import { cannotRun } from "../support/skip.ts";
import { stageIncidents } from "./incidents.ts";

describe.skipIf(cannotRun(skipReason))("after five incidents and a reboot of all nodes", () => {
  let servers: Servers;
  let times: Awaited<ReturnType<typeof stageIncidents>>;

  beforeAll(async () => {
    servers = new Servers();
    await servers.start();
    times = await stageIncidents(servers);
  }, 900_000);
  afterAll(() => servers?.[Symbol.asyncDispose](), 120_000);

  const read = async <T>(...words: string[]) => JSON.parse(await servers.admin(...words, "-o", "json")) as T;
  const problem = (code: string) => ({ type: "problem", problem: { code } });

  test.each([
    ["oomKill", { type: "crash", object: { name: "thumbnails" }, reason: "OOMKilled" }],
    ["badRelease", { type: "release", number: 2 }],
    ["badRelease", problem("RouteErrorRateHigh")],
    ["failedCronJob", problem("JobFailed")],
    ["crashLoop", { type: "crash", object: { name: "worker" }, exitCode: 3 }],
    ["reboot", { type: "reboot", object: { name: "m1" } }],
    ["reboot", problem("VolumeNodeLost")],
  ] as const)("the timeline shows %s as %j", async (incident, expected) => {
    const { entries } = await read<Timeline>("status", "--history");
    const entry = entries.find((each) => Bun.deepMatch(expected, each));
    expect(entry, JSON.stringify(entries)).toBeDefined();
    // A node's failure is dated to its last heartbeat, and traffic is counted in periods.
    expect(Date.parse(entry!.time)).toBeGreaterThan(times[incident] - 20_000);
  });

  test.each([
    ["deploy/thumbnails", /resizing panorama\.tiff/],
    ["deploy/web", /KeyError: discount_code/],
    ["deploy/worker", /order 4711 has no currency.*lock file exists/s],
    ["cronjob/report", /SMTP 535/],
  ])("the logs of %s show the cause", async (object, cause) => {
    expect(await servers.admin("logs", object, "--history", "-n", "shop")).toMatch(cause);
  });

  test("the metrics show the errors and the restarts", async () => {
    const routes = await read<MetricsHistory>("top", "routes", "-n", "shop");
    const workloads = await read<MetricsHistory>("top", "pods", "-n", "shop", "--since", "1h");
    expect(routes.series[0]!.values.errorsPerSecond!.filter(Boolean)).not.toBeEmpty();
    expect(
      workloads.series.find(({ object }) => object === "Deployment/worker")!.values.restarts!.filter(Boolean),
    ).not.toBeEmpty();
  });
});
