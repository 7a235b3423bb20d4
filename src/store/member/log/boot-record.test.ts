import { expect, test } from "bun:test";
import { BootRecord } from "./boot-record.ts";
import { FaultyDisk } from "./faulty-disk.ts";
import { Wal } from "./wal.ts";
import type { WalOptions } from "./wal.ts";

const newDisk = () => new FaultyDisk({ random: () => 0.99 });
const recordOn = (disk: FaultyDisk) => new BootRecord({ disk, directory: "data" });
const logOn = (disk: FaultyDisk): WalOptions => ({ disk, directory: "data", randomSeed: () => 1 });
const hardState = { term: 1, vote: 1, commit: 0 };

test("the WAL is assumed complete until the machine reboots", async () => {
  const disk = newDisk();
  expect(await recordOn(disk).isValid()).toBe(false);
  await recordOn(disk).write();
  const afterCrash = disk.crash();
  expect(await recordOn(afterCrash).isValid()).toBe(true);
  const afterReboot = afterCrash.crash();
  afterReboot.restartMachine();
  expect(await recordOn(afterReboot).isValid()).toBe(false);
});

test("a WAL with an unreadable last frame is not trusted, even if the process exits right after detecting it", async () => {
  const disk = newDisk();
  const wal = await Wal.create(logOn(disk), { clusterId: "c", memberId: 1 });
  await recordOn(disk).write();
  const entry = { index: 1, term: 1, data: new Uint8Array(100).fill(7) };
  await wal.append(hardState, [entry]);
  const after = disk.crash();
  const path = after.files.find((name) => name.endsWith(".log"))!;
  const file = await after.open(path);
  after.flipBit(path, (await file.read(0, 1_000)).lastIndexOf(7));
  expect((await Wal.open(logOn(after)))?.contents).toMatchObject({ isTorn: true, entries: [] });
  const again = after.crash();
  expect((await Wal.open(logOn(again)))?.contents.isTorn).toBe(false);
  expect(await recordOn(again).isValid()).toBe(false);
});

test("a random run number (incarnation) chosen after possible data loss is persisted, and increases on restart", async () => {
  const disk = newDisk();
  const wal = await Wal.create(logOn(disk), { clusterId: "c", memberId: 1 });
  expect(wal.run).toBe(1);
  wal.renumberRun(1_000_000);
  await wal.append(hardState, []);
  // The first segment is deleted, and the number is in the second.
  await wal.append(hardState, [{ index: 1, term: 1, data: new Uint8Array(200_000) }]);
  const small = { ...logOn(disk.crash()), segmentSizeBytes: 1_000 };
  const second = (await Wal.open(small))!.wal;
  expect(second.run).toBe(1_000_003);
  await second.append(hardState, []);
  await second.dropUpTo(1);
  await second.close();
  expect((await Wal.open(small))!.wal.run).toBe(1_000_004);
});
