import { describe, expect, spyOn, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { crc32 } from "#lib/base/index.ts";
import { createTestArchive, dayMs, noise } from "./log-fixtures.ts";

const web = "Deployment/web";
const overBudget = `${web}: discarded to stay within --log-retention-size`;
const records = (...lines: string[]) => Buffer.from(lines.map((line) => `2026-01-01T${line}\n`).join(""), "latin1");
const untilMs = Date.UTC(2026, 0, 2);

describe("searching", () => {
  test("merges overlapping runs by time, whatever their time zone and precision", async () => {
    const t = createTestArchive();
    await t.add(web, records("03:00:01.5Z stdout F b", "03:00:03Z stderr F d"));
    await t.add("Job/report", records("12:00:01+09:00 stdout F a", "12:00:02.25+09:00 stdout F c"));
    expect(await t.search({ untilMs })).toEqual(["a", "b", "c", "d"]);
    expect(await t.search({ untilMs, tailLines: 3 })).toEqual(["b", "c", "d"]);
    expect(await t.search({ untilMs, objects: ["Pod/web-1"] })).toEqual(["b", "d"]);
    expect(
      await t.search({ sinceMs: Date.parse("2026-01-01T03:00:01.5Z"), untilMs: Date.parse("2026-01-01T03:00:03Z") }),
    ).toEqual(["b", "c"]);
    expect(await t.search({ container: "other" })).toEqual([]);
  });

  test("keeps the order of lines with one timestamp across chunks, and shows a run that was archived twice once", async () => {
    const t = createTestArchive();
    const lines = noise(500);
    await t.add(web, lines, { id: "same" });
    expect(await t.search({ tailLines: 300 })).toEqual([...lines.slice(-300), "exit 0"]);
    t.reopen();
    await t.add(web, lines, { id: "same" });
    expect(await t.search()).toEqual([...lines, "exit 0"]);
  });

  test.each(["stdout", "rror", "^e", "(?i)ERROR|ok", "\\d+$", "x*", "^$", "k\\s", "오류", "[a-f]r", "2"])(
    "the pattern %s matches only the text of lines",
    async (grep) => {
      const t = createTestArchive();
      const lines = ["error 500", "ok", "", "an Error", "오류", "to stdout"];
      await t.add(web, lines);
      const pattern = new RegExp(grep.replace("(?i)", ""), grep.startsWith("(?i)") ? "i" : "");
      expect(await t.search({ grep })).toEqual([...lines.filter((line) => pattern.test(line)), "exit 0"]);
    },
  );

  test("joins partial records, even inside a character, and splits huge lines", async () => {
    const t = createTestArchive();
    await t.add(web, records("03:00:00Z stdout P caf\xc3", "03:00:00Z stderr F other", "03:00:00Z stdout F \xa9"));
    expect(await t.search({ grep: "café", untilMs })).toEqual(["café"]);
    await t.add(web, records(...Array<string>(20).fill(`03:00:00Z stdout P ${"x".repeat(16_384)}`)));
    expect((await t.search({ grep: "x", untilMs })).map(({ length }) => length / 16_384)).toEqual([15, 5]);
  });

  test("reports a catastrophic pattern instead of finding nothing", async () => {
    const t = createTestArchive();
    await t.add(web, Array<string>(3).fill(`${"a".repeat(60)}!`));
    expect(await t.search({ grep: "^(a+)+$" })).toEqual([
      "*: not searched, because the pattern is too slow; simplify it",
    ]);
  });

  test("names the range that log rotation has deleted", async () => {
    const t = createTestArchive();
    await t.add(web, ["late"], { lossReason: "web-1 was rotated", startTime: "2026-01-01T00:00:00.000000000Z" });
    expect(await t.search({ untilMs })).toEqual([expect.stringContaining("web-1 was rotated")]);
  });

  test.each([
    ["a torn end", (bytes: Buffer) => bytes.subarray(0, -5), ["one", "three"]],
    ["a damaged header", (bytes: Buffer) => bytes.fill(0, 20, 30), ["three"]],
    ["an empty file", () => "", ["three"]],
  ])("names %s, and continues", async (_, damage, lines) => {
    const t = createTestArchive();
    for (const line of ["one", "two"]) await t.add(web, [line]);
    const path = t.files().find((each) => each.endsWith(".zst"))!;
    writeFileSync(path, damage(readFileSync(path)));
    t.reopen();
    await t.add(web, ["three"]);
    expect(await t.search()).toEqual(expect.arrayContaining([...lines, expect.stringContaining("is damaged")]));
  });

  test("does not call a newer version's file damaged", async () => {
    const t = createTestArchive();
    await t.add(web, ["one"]);
    const path = t.files().find((each) => each.endsWith(".zst"))!;
    const bytes = readFileSync(path);
    const header = bytes.subarray(12, 8 + bytes.readUInt32LE(4));
    header.write('{"format":9');
    bytes.writeUInt32LE(crc32(header), 8);
    writeFileSync(path, bytes);
    expect(await t.search()).toEqual([expect.stringContaining("a newer version of kubun")]);
  });
});

describe("retention", () => {
  test("a noisy crash loop loses its middle, and keeps its first and latest failures", async () => {
    const t = createTestArchive();
    await t.add("Deployment/db", ["error in db"]);
    for (let run = 0; run < 12; run++) await t.add(web, [...noise(400), `error ${run}`], { exitCode: 1 });
    t.reopen();
    const found = await t.search({ grep: "error " });
    expect(found).toEqual(expect.arrayContaining(["error in db", "error 0", overBudget, "error 11"]));
    expect(found).not.toContain("error 1");
    expect(await t.search({ objects: ["Pod/web-2"] })).toEqual([overBudget]);
    expect(await t.search({ objects: ["Deployment/db"] })).toEqual(["error in db", "exit 0"]);
    expect(t.diskBytes()).toBeLessThanOrEqual(2 ** 21);
  });

  test("a flood that is spread over many workloads evicts no other namespace's logs", async () => {
    const t = createTestArchive();
    await t.add(web, noise(600));
    for (let job = 0; job < 60; job++) await t.add(`Job/j${job}`, noise(100), { namespace: "hostile", exitCode: 1 });
    expect(await t.search()).toHaveLength(601);
    expect(await t.search({ namespace: "hostile", objects: ["Job/j0"] })).toEqual([overBudget.replace(web, "*")]);
  });

  test("on a nearly full disk, new logs replace old logs, and disk pressure frees the rest", async () => {
    const t = createTestArchive();
    const lowOnSpace = `${web}: discarded because the node was low on disk space`;
    await t.add(web, noise(100));
    t.reopen({ hasSpaceFor: () => false });
    await t.add(web, ["new"]);
    expect(await t.search()).toEqual([lowOnSpace, "new", "exit 0"]);
    await t.archive.reclaim(async () => false);
    await t.add(web, ["newer"]);
    expect(await t.search()).toEqual([lowOnSpace]);
  });

  test("a clock that jumps ahead does not erase the archive, although it restarts the kubelet", async () => {
    const t = createTestArchive();
    await t.add(web, ["kept"]);
    spyOn(t.world.clock, "now").mockReturnValue(Date.now() + 365 * dayMs);
    await t.archive.prune(() => undefined);
    t.reopen({});
    await t.archive.prune(() => undefined);
    expect(await t.search()).toContain("kept");
  });

  test.each(["its logs expire", "it is deleted", "retention is turned off"])(
    "nothing is left of a namespace when %s",
    async (cause) => {
      const t = createTestArchive();
      await t.add(web, ["old"]);
      await t.world.advance(6 * dayMs);
      await t.archive.prune(() => undefined);
      expect(await t.search()).toContain("old");
      t.reopen(cause === "retention is turned off" ? { retentionMs: 0 } : {});
      if (cause === "its logs expire") await t.world.advance(2 * dayMs);
      await t.archive.prune(() => new Set(cause === "it is deleted" ? [] : ["shop"]));
      expect(t.files()).toEqual([]);
    },
  );
});
