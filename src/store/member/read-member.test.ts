import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { systemClock } from "#lib/base/io.ts";
import { FaultyDisk } from "./log/faulty-disk.ts";
import { openMember } from "./open-member.ts";
import { readMember } from "./read-member.ts";

const directory = "/member";
const log = `${directory}/0000000000000001.log`;
const encode = (text: string) => new TextEncoder().encode(text);

async function bytesOf(disk: FaultyDisk): Promise<Buffer> {
  const file = await disk.open(log);
  return Buffer.from(await file.read(0, file.sizeBytes).finally(() => file.close()));
}

/** Writes the keys a, b and c, and flips a bit of `text` in the log. */
async function damagedAt(text: string): Promise<FaultyDisk> {
  const world = { ...createFakeWorld(), clock: systemClock };
  const disk = new FaultyDisk({ random: () => world.random.float() });
  const options = { world, directory, onFatal: () => {} };
  const member = await openMember({ ...options, disk });
  for (const key of ["a", "b", "c"]) {
    await member.storage.txn({
      compare: [],
      success: [{ type: "put", key, value: encode(`value of ${key}`) }],
      failure: [],
    });
  }
  await member.close();
  const damaged = disk.crash();
  damaged.flipBit(log, (await bytesOf(damaged)).indexOf(text));
  await expect(openMember({ ...options, disk: damaged })).rejects.toThrow(log);
  return damaged;
}

test.each([
  ["value of b", ["a"], 2],
  ["clusterId", ["a", "b", "c"], 0],
])("corruption at %j leaves the keys %j readable, and the file unmodified", async (text, keys, lostEntries) => {
  const disk = await damagedAt(text);
  const before = await bytesOf(disk);
  const { store, lastIndex, knownIndex, damage } = await readMember({ disk, directory });
  expect(store.range({ key: "\0", rangeEnd: "\0" }).kvs.map(({ key }) => key)).toEqual(keys);
  expect([knownIndex - lastIndex, damage]).toEqual([lostEntries, [expect.stringContaining(log)]]);
  expect((await bytesOf(disk)).equals(before)).toBe(true);
});
