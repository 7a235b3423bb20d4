import { expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { sleep } from "#lib/base/index.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { repeatScrub } from "./pacing.ts";
import { Quarantine } from "./quarantine.ts";

const dayMs = 86_400_000;

test("an endless pass works for 0.045% of a day, and stops when it is cancelled", async () => {
  const world = createFakeWorld();
  let workedMs = 0;
  const cancel = repeatScrub(world, async (rest) => {
    for (;;) {
      await sleep(world.clock, 100);
      workedMs += 100;
      await rest();
    }
  });
  await world.advance(dayMs);
  cancel();
  await world.advance(dayMs);
  expect(workedMs / dayMs).toBeWithin(0.000_44, 0.000_451);
});

test("a failed pass runs again on the next day", async () => {
  const world = createFakeWorld();
  let passes = 0;
  const cancel = repeatScrub(world, () => Promise.reject(new Error(`pass ${++passes}`)));
  await world.advance(1.5 * dayMs);
  cancel();
  expect(passes).toBe(2);
});

test("the quarantine drops its oldest files to stay within its budget, and leaves the originals", async () => {
  const world = createFakeWorld();
  const root = testDirectory();
  const quarantine = new Quarantine(world, join(root, "quarantine"));
  for (const [name, mebibytes] of Object.entries({ a: 100, b: 100, c: 100, huge: 300 })) {
    fs.writeFileSync(join(root, name), "");
    fs.truncateSync(join(root, name), mebibytes * 2 ** 20);
    quarantine.quarantine(join(root, name));
    await world.advance(1000);
  }
  const kept = fs.readdirSync(join(root, "quarantine")).map((name) => name.split("-").at(-1));
  expect([kept.toSorted(), fs.readdirSync(root).length]).toEqual([["b.damaged", "c.damaged"], 5]);
});

test("large files do not displace a key from the quarantine", async () => {
  const world = createFakeWorld();
  const root = testDirectory();
  const quarantine = new Quarantine(world, join(root, "quarantine"));
  for (const [name, bytes] of Object.entries({ key: 200, a: 200 * 2 ** 20, b: 200 * 2 ** 20 })) {
    fs.writeFileSync(join(root, name), "");
    fs.truncateSync(join(root, name), bytes);
    quarantine.quarantine(join(root, name));
    await world.advance(1000);
  }
  const kept = fs.readdirSync(join(root, "quarantine")).map((name) => name.split("-").at(-1));
  expect(kept.toSorted()).toEqual(["b.damaged", "key.damaged"]);
});

test("the quarantine keeps the last replica whole, whatever its size, and also after an interruption", () => {
  const root = testDirectory();
  const quarantine = new Quarantine(createFakeWorld(), join(root, "quarantine"));
  for (const [id, name] of [
    [1, "old"],
    [2, "log"],
    [2, "snapshot"],
  ] as const) {
    fs.writeFileSync(join(root, name), "");
    fs.truncateSync(join(root, name), 300 * 2 ** 20);
    quarantine.keepReplica(id, [join(root, name)]);
  }
  expect(fs.globSync("*/*", { cwd: join(root, "quarantine") }).toSorted()).toEqual([
    "replica-2/log",
    "replica-2/snapshot",
  ]);
});

test("a replica that cannot be kept is reported", () => {
  const root = testDirectory();
  const quarantine = new Quarantine(createFakeWorld(), join(root, "quarantine"));
  quarantine.keepReplica(1, [join(root, "unreadable.log")]);
  expect(quarantine.reports()).toMatchObject([{ path: root, damage: expect.stringContaining("could not be kept") }]);
});

test("the quarantine keeps the newest 100 reports", async () => {
  const world = createFakeWorld();
  const quarantine = new Quarantine(world, testDirectory());
  for (let index = 0; index < 102; index++) {
    quarantine.report({ path: `/${index}`, damage: "missing", source: "copy" });
    await world.advance(1000);
  }
  const paths = quarantine.reports().map(({ path }) => path);
  expect([paths.length, paths[0], paths.at(-1)]).toEqual([100, "/2", "/101"]);
});
