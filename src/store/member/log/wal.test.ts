import { describe, expect, spyOn, test } from "bun:test";
import * as fc from "fast-check";
import { ByteReader, ByteWriter } from "../bytes.ts";
import { DiskError } from "./disk.ts";
import { FaultyDisk } from "./faulty-disk.ts";
import { frameAlignment, readFrame, writeFrame } from "./frame.ts";
import { salvageLog } from "./salvage.ts";
import { Wal } from "./wal.ts";
import type { WalOptions } from "./wal.ts";

const identity = { clusterId: "c", memberId: 7 };
const optionsFor = (disk: FaultyDisk, segmentSizeBytes = 1e6): WalOptions => ({
  disk,
  directory: "data",
  randomSeed: () => 12_345,
  segmentSizeBytes,
});
const newDisk = () => new FaultyDisk({ random: () => 0.99 });
const entry = (index: number, term: number, text = "x") => ({ index, term, data: new TextEncoder().encode(text) });
const hardState = (term: number, commit = 0) => ({ term, vote: 7, commit });

async function reopen(disk: FaultyDisk) {
  const opened = await Wal.open(optionsFor(disk));
  if (opened === undefined) throw new Error("no log");
  const { hardState: found, entries, isTorn } = opened.contents;
  const lines = entries.map(({ index, term, data }) => `${index}/${term}:${new TextDecoder().decode(data)}`);
  return { wal: opened.wal, hardState: found, lines, isTorn };
}

test("WAL replay returns the newest hard state, and the newest entry for each index", async () => {
  const disk = newDisk();
  const wal = await Wal.create(optionsFor(disk), identity);
  await wal.append(hardState(1), [entry(1, 1, "a"), entry(2, 1, "b"), entry(3, 1, "c")]);
  await wal.append(hardState(2), [entry(2, 2, "B")]);
  await wal.append(hardState(3, 2), []);
  await wal.close();
  const found = await reopen(disk.crash());
  expect(found.lines).toEqual(["1/1:a", "2/2:B"]);
  expect(found.hardState).toEqual(hardState(3, 2));
  await found.wal.append(hardState(4), [entry(3, 4, "d")]);
  expect((await reopen(disk.crash())).lines).toEqual(["1/1:a", "2/2:B"]);
});

test("a log whose newest segment was deleted does not open, and its salvage says so", async () => {
  const disk = newDisk();
  const wal = await Wal.create(optionsFor(disk), identity);
  await wal.append(hardState(1), [entry(1, 1)]);
  await wal.rotate();
  await wal.append(hardState(1), [entry(2, 1)]);
  const after = disk.crash();
  expect((await salvageLog(optionsFor(after))).damage).toEqual([]);

  await after.remove(wal.files.at(-1)!.path);
  const message = "the segment after data/0000000000000001.log is missing";
  await expect(reopen(after)).rejects.toThrow(message);
  expect(await salvageLog(optionsFor(after))).toMatchObject({ entries: [{ index: 1 }], damage: [message] });
});

test("a member's joined state persists across restarts", async () => {
  const disk = newDisk();
  await Wal.create(optionsFor(disk), { ...identity, joined: true });
  const opened = await Wal.open(optionsFor(disk.crash()));
  expect(opened?.contents.identity).toEqual({ ...identity, joined: true });
});

test("a torn write is truncated permanently", async () => {
  const disk = newDisk();
  const wal = await Wal.create(optionsFor(disk), identity);
  await wal.append(hardState(1), [entry(1, 1, "kept")]);
  const size = disk.fileSize("data/0000000000000001.log");
  disk.faultAt(disk.operations + 2, "dieBefore");
  void wal.append(hardState(1), [entry(2, 1, "torn".repeat(500))]);
  while (!disk.isDead) await Promise.resolve();
  const after = disk.crash();
  // The write survived the crash except for one bit.
  after.flipBit("data/0000000000000001.log", 1_500);
  const torn = await reopen(after);
  expect([torn.lines, torn.isTorn]).toEqual([["1/1:kept"], true]);
  await torn.wal.append(hardState(2), [entry(2, 2, "next")]);
  await torn.wal.abandon();
  const again = await reopen(after.crash());
  expect([again.lines, again.isTorn]).toEqual([["1/1:kept", "2/2:next"], false]);
  expect(disk.fileSize("data/0000000000000001.log")).toBe(size);
});

test("segments that a snapshot covers are deleted, oldest first", async () => {
  const disk = newDisk();
  const wal = await Wal.create(optionsFor(disk, 500), identity);
  for (let index = 1; index <= 30; index++) {
    if (!wal.hasSpaceFor(200)) await wal.reserve(200);
    await wal.append(hardState(1, index), [entry(index, 1, `${index}`.repeat(20))]);
  }
  const before = (await disk.list("data")).length;
  expect(before).toBeGreaterThan(3);
  await wal.dropUpTo(20);
  await wal.close();
  const after = disk.crash();
  expect((await after.list("data")).filter((name) => name.endsWith(".log")).length).toBeLessThan(before);
  const { lines } = await reopen(after);
  const first = Number(lines[0]!.split("/")[0]);
  expect(first).toBeLessThanOrEqual(21);
  expect(lines.map((line) => Number(line.split("/")[0]))).toEqual(
    Array.from({ length: 31 - first }, (_, i) => first + i),
  );
});

describe("a recycled segment", () => {
  /** Returns a log whose active segment has entry 41, followed by stale frames. All segments have the same seed. */
  async function recycle() {
    const disk = newDisk();
    const wal = await Wal.create(optionsFor(disk, 2_000), identity);
    for (let index = 1; index <= 40; index++) {
      await wal.append(hardState(1, index), [entry(index, 1, "stale".repeat(20))]);
      if (index % 20 === 0) await wal.dropUpTo(index);
    }
    await wal.append(hardState(1, 40), [entry(41, 1, "kept")]);
    const { path, end } = wal.files.at(-1)!;
    const file = await disk.open(path);
    expect(new TextDecoder().decode(await file.read(end, 4_000))).toContain("stale");
    return { disk, wal, path, end };
  }

  test("shows none of its stale frames, and does not count them as a torn write", async () => {
    const after = (await recycle()).disk.crash();
    expect(await salvageLog(optionsFor(after))).toMatchObject({ entries: [{ index: 41 }], damage: [] });
    expect(await reopen(after)).toMatchObject({ lines: ["41/1:kept"], isTorn: false });
  });

  test("reveals a write that was torn at any byte, and continues after it", async () => {
    const { disk, wal, path, end } = await recycle();
    const before = (await recycle()).disk.crash();
    await wal.append(hardState(1, 41), [entry(42, 1, "torn")]);
    const written = await (await disk.open(path)).read(end, wal.files.at(-1)!.end - end);
    // The first four bytes are the same in every frame.
    for (let length = 5; length < written.length - frameAlignment; length++) {
      const after = before.crash();
      await (await after.open(path)).write(end, written.subarray(0, length));
      const torn = await reopen(after);
      expect([torn.lines, torn.isTorn]).toEqual([["41/1:kept"], true]);
      await torn.wal.append(hardState(2, 41), [entry(42, 2, "")]);
      expect(await reopen(after.crash())).toMatchObject({ lines: ["41/1:kept", "42/2:"], isTorn: false });
    }
  });

  test("does not open if its last frames are damaged, and its salvage says so", async () => {
    const { disk, wal, path, end } = await recycle();
    for (const index of [42, 43, 44]) await wal.append(hardState(1, 41), [entry(index, 1)]);
    const after = disk.crash();
    await (await after.open(path)).write(end, new Uint8Array(wal.files.at(-1)!.end - end));
    await expect(reopen(after)).rejects.toThrow("is damaged between");
    expect(await salvageLog(optionsFor(after))).toMatchObject({
      entries: [{ index: 41 }],
      damage: [expect.any(String)],
    });
  });

  test("is never a file that a repair has replaced", async () => {
    const { disk, wal } = await recycle();
    await wal.rotate();
    await wal.dropUpTo(41);
    expect(await disk.list("data")).toHaveLength(1);
  });

  test("is deleted instead if the disk has no space for its new name", async () => {
    const { disk, wal } = await recycle();
    for (const index of [42, 43]) {
      await wal.append(hardState(1, 41), [entry(index, 1, "x".repeat(2_000))]);
      await wal.reserve(100);
    }
    spyOn(disk, "rename").mockRejectedValueOnce(new DiskError("NoSpace", "no space left on device"));
    await wal.dropUpTo(43);
    expect((await reopen(disk.crash())).lines).toEqual([]);
  });

  test("is replaced by a new file if it was deleted", async () => {
    const { disk, wal } = await recycle();
    for (const name of await disk.list("data")) if (!name.endsWith(".log")) await disk.remove(`data/${name}`);
    await wal.append(hardState(1, 41), [entry(42, 1, "x".repeat(2_000))]);
    await wal.reserve(100);
    expect((await reopen(disk.crash())).lines).toHaveLength(2);
  });
});

test("new entries can overwrite indexes from a deleted segment", async () => {
  const disk = newDisk();
  const wal = await Wal.create(optionsFor(disk, 200), identity);
  await wal.append(hardState(1), [entry(1, 1), entry(2, 1, "a".repeat(200))]);
  await wal.reserve(200);
  await wal.append(hardState(1), [entry(3, 1), entry(4, 1)]);
  await wal.append(hardState(2, 2), [entry(2, 2, "b"), entry(3, 2, "c")]);
  await wal.dropUpTo(2);
  expect(await disk.list("data")).not.toContain("0000000000000001.log");
  await wal.close();
  expect((await reopen(disk.crash())).lines).toEqual(["2/2:b", "3/2:c"]);
});

test("a frame with a flipped bit, a wrong checksum seed or a wrong sequence number is rejected", () => {
  const writer = new ByteWriter();
  const id = { seed: 99, sequence: 5 };
  writeFrame(writer, id, (payload) => payload.raw(new TextEncoder().encode("thirteen byte")));
  const bytes = writer.take();
  const payloadOf = (content: Uint8Array, as = id) => readFrame(content, 0, as)?.payload;
  expect(new TextDecoder().decode(payloadOf(bytes))).toBe("thirteen byte");
  expect(payloadOf(bytes, { seed: 98, sequence: 5 })).toBeUndefined();
  expect(payloadOf(bytes, { seed: 99, sequence: 6 })).toBeUndefined();
  const used = 16 + 13;
  for (let bit = 0; bit < used * 8; bit++) {
    const damaged = bytes.slice();
    damaged[bit >> 3]! ^= 1 << (bit & 7);
    expect(payloadOf(damaged)).toBeUndefined();
  }
});

test("integers, bytes and strings round-trip", async () => {
  const strings = fc.array(fc.nat(255)).map((codes) => String.fromCharCode(...codes));
  const integers = fc.oneof(fc.maxSafeNat(), fc.nat(300), fc.constant(Number.MAX_SAFE_INTEGER));
  await fc.assert(
    fc.property(integers, strings, fc.uint8Array(), (integer, string, bytes) => {
      const writer = new ByteWriter(1);
      writer.integer(integer);
      writer.string(string);
      writer.bytes(bytes);
      const reader = new ByteReader(writer.take());
      expect([reader.integer(), reader.string(), reader.bytes(), reader.isAtEnd]).toEqual([
        integer,
        string,
        bytes,
        true,
      ]);
    }),
  );
  expect(() => new ByteReader(Uint8Array.of(0x80)).integer()).toThrow("unexpected end");
  expect(() => new ByteReader(Uint8Array.of(5, 1)).bytes()).toThrow("unexpected end");
});
