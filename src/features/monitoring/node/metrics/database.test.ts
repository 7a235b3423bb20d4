import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { MetricsDatabase } from "./database.ts";

test.each([[["", "-wal", "-shm"]], [[""]], [["-wal"]]])(
  "recording continues after the open files %j were deleted",
  async (suffixes) => {
    const database = new MetricsDatabase(createFakeWorld().clock, testDirectory());
    database.append([], undefined);
    for (const suffix of suffixes) rmSync(database.path + suffix, { force: true });

    database.append([], undefined);
    await database.sync();
    expect(await Bun.file(database.path).exists()).toBe(true);
    database.close();
  },
);
