import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { backupOf, copiesOn } from "#test/support/backup-objects.ts";
import { backups } from "../api/index.ts";
import { backupMetrics } from "./metrics.ts";

async function scrape(list: (resource: unknown, options: object) => Promise<unknown>): Promise<string> {
  const world = createFakeWorld();
  const text = backupMetrics(world, { client: { list } as never });
  await world.advance(1_000);
  return text;
}

test("exports the state of each location from the cache", async () => {
  const at = (location: string) => ({ target: { location, secretName: "backup" } });
  const verification = { request: "1", time: "1970-01-01T00:02:00Z" };
  const made = [
    backupOf(1, { startTime: "1970-01-01T00:01:00Z", verification }, at("good")),
    backupOf(2, { phase: "Failed" }, at("failed")),
    backupOf(
      3,
      { verification: { ...verification, error: "damaged" }, lostCopies: copiesOn("1", "m2"), lostAtSequence: 3 },
      at("damaged"),
    ),
  ];
  const schedules = [{ metadata: {}, spec: at("failed"), status: { overdueTime: verification.time } }];
  const text = await scrape(async (resource, options) => {
    expect(options).toEqual({ resourceVersion: "0", isShared: true });
    return { items: resource === backups ? made : schedules };
  });
  expect(text).toMatchSnapshot();
});

test.each([
  ["are empty", async () => ({ items: [] })],
  ["fail", () => Promise.reject(new Error("offline"))],
  ["hang", () => Promise.withResolvers().promise],
])("exports nothing if the lists %s", async (_, list) => {
  expect(await scrape(list)).toBe("");
});
