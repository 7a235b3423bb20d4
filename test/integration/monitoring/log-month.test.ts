import { expect, test } from "bun:test";
import { createTestArchive, noise } from "./log-fixtures.ts";

test("a month with a log flood and a CronJob that runs every minute stays within the budget", async () => {
  const bytesMax = 16 * 2 ** 20;
  const t = createTestArchive({ bytesMax });
  const flood = noise(500);
  for (let hour = 0; hour < 30 * 24; hour++) {
    for (let minute = 0; minute < 60; minute++) {
      await t.add("CronJob/report", ["done"], { pod: `report-${hour}-${minute}` });
      await t.world.advance(59_999);
    }
    await t.add("Deployment/flood", flood, { exitCode: hour % 2 });
    expect(t.diskBytes()).toBeLessThanOrEqual(bytesMax);
    expect(t.files().length).toBeLessThan(200);
    await t.archive.prune(() => undefined);
  }
  const runs = (await t.search({ objects: ["CronJob/report"] })).filter((text) => text === "done");
  expect(runs.length / (24 * 60)).toBeWithin(7, 7.3);
  expect(await t.search({ objects: ["Deployment/flood"], grep: " " })).toContainEqual(
    expect.stringContaining("discarded"),
  );
}, 1_800_000);
