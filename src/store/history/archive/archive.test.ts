/** The archive, compared with a simple model that keeps all versions in a list. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import type { HistoryKeyValue, TimestampedRevision } from "#store/mvcc/index.ts";
import { HistoryArchive, type ArchivedChange } from "./archive.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const forever = { ageMsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER };

const openNew = (limits = forever) => new HistoryArchive(":memory:", "cluster", limits);

const change = (key: string, revision: number, text: string | undefined): ArchivedChange => ({
  key,
  revision,
  value: text === undefined ? undefined : encoder.encode(text),
});

function textsAt(archive: HistoryArchive, revision: number, limit = 0): Record<string, string> {
  const { kvs } = archive.range({ key: "/", rangeEnd: "0", revision, limit });
  return Object.fromEntries(kvs.map(({ key, value }) => [key, decoder.decode(value)]));
}

const moments = (revision: number): readonly TimestampedRevision[] => [{ revision, timeMs: revision * 1000 }];

/** One change per revision: a key and its new value, or null for a deletion. */
const story = fc.array(fc.tuple(fc.constantFrom("/a", "/b", "/c/x", "/ü"), fc.option(fc.string({ maxLength: 9 }))), {
  minLength: 1,
  maxLength: 120,
});

function modelAt(changes: readonly ArchivedChange[], revision: number): Record<string, string> {
  const state = new Map<string, string>();
  for (const each of changes.filter((one) => one.revision <= revision)) {
    if (each.value) state.set(each.key, decoder.decode(each.value));
    else state.delete(each.key);
  }
  return Object.fromEntries([...state].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

test("the state at every revision is preserved, even after the oldest revisions are pruned", async () => {
  await fc.assert(
    fc.property(story, fc.nat(100), (told, share) => {
      const changes = told.map(([key, text], index) => change(key, index + 1, text ?? undefined));
      const floor = 1 + Math.floor(((changes.length - 1) * share) / 100);
      const nowMs = changes.length * 1000;
      const archive = openNew({ ...forever, ageMsMax: nowMs - floor * 1000 });
      for (const each of changes) archive.append([each], moments(each.revision));
      for (let at = 1; at <= changes.length; at++) expect(textsAt(archive, at)).toEqual(modelAt(changes, at));
      while (archive.maintain(nowMs));
      expect(archive.oldest?.revision).toBe(floor);
      for (let at = floor; at <= changes.length; at++) expect(textsAt(archive, at)).toEqual(modelAt(changes, at));
      archive.close();
    }),
    { numRuns: 60 },
  );
});

test("no file is memory-mapped, because a full disk would kill the process; the file can be reopened immediately", () => {
  const directory = testDirectory();
  const open = () => new HistoryArchive(join(directory, "history.db"), "cluster", forever);
  for (let revision = 1; revision < 4; revision++) {
    const archive = open();
    expect(archive.newest?.revision ?? 0).toBe(revision - 1);
    archive.append([change("/a", revision, "x")], moments(revision));
    expect(readdirSync(directory).sort()).toEqual(["history.db", "history.db-wal"]);
    expect(open).toThrow("locked");
    archive.close();
  }
});

describe("a key's history", () => {
  test("versions come newest first, with deletions", () => {
    const archive = openNew();
    const texts = ["1", "2", undefined, "3"];
    for (const [index, text] of texts.entries()) archive.append([change("/a", index + 1, text)], moments(index + 1));
    const versions = archive.versions({ key: "/a", limit: 3 });
    expect(versions.map(({ revision, timeMs, value }) => [revision, timeMs, value && decoder.decode(value)])).toEqual([
      [4, 4000, "3"],
      [3, 3000, undefined],
      [2, 2000, "2"],
    ]);
    expect(archive.versions({ key: "/none", limit: 3 })).toEqual([]);
  });

  test("a small change to a large object is stored compactly", () => {
    const archive = openNew();
    const text = (n: number) => JSON.stringify({ n, words: Array.from({ length: 500 }, (_, at) => `${at * 7919}`) });
    archive.append([change("/a", 1, text(1))], moments(1));
    const before = archive.bytes;
    for (let revision = 2; revision <= 500; revision++)
      archive.append([change("/a", revision, text(revision))], moments(revision));
    expect((archive.bytes - before) / 499).toBeLessThan(250);
    expect(textsAt(archive, 250)).toEqual({ "/a": text(250) });
  });

  test("changes that are already recorded are ignored", () => {
    const archive = openNew();
    archive.append([change("/a", 5, "new")], moments(5));
    archive.append([change("/a", 5, "again"), change("/a", 4, "old")], []);
    expect(archive.versions({ key: "/a", limit: 9 })).toHaveLength(1);
  });
});

describe("points in time", () => {
  test("are found by revision and by time", () => {
    const archive = openNew();
    for (const revision of [10, 20]) archive.append([change("/a", revision, `${revision}`)], moments(revision));
    const at10 = { type: "moment", moment: { revision: 10, timeMs: 10_000 } };
    expect(archive.resolve({ timeMs: 10_000 })).toEqual(at10 as never);
    expect(archive.resolve({ timeMs: 19_999 })).toEqual(at10 as never);
    expect(archive.resolve({ revision: 15 })).toMatchObject({ type: "moment", moment: { revision: 15 } });
    for (const early of [{ timeMs: 9_999 }, { revision: 9 }]) {
      expect(archive.resolve(early)).toEqual({ type: "tooOld", oldest: { revision: 10, timeMs: 10_000 } });
    }
  });

  test("a relist closes a history gap: unlisted keys are deleted, and reads within the gap fail", () => {
    const archive = openNew();
    archive.append([change("/a", 10, "a"), change("/b", 10, "b")], moments(10));
    archive.addListed([{ key: "/b", value: encoder.encode("b2"), modRevision: 30 }]);
    archive.addListed([{ key: "/c", value: encoder.encode("c"), modRevision: 35 }]);
    archive.endListing({ revision: 40, timeMs: 40_000 });
    expect(textsAt(archive, 10)).toEqual({ "/a": "a", "/b": "b" });
    expect(textsAt(archive, 40)).toEqual({ "/b": "b2", "/c": "c" });
    const gap = { type: "gap", oldest: { revision: 40, timeMs: 40_000 } };
    expect([archive.resolve({ revision: 20 }), archive.resolve({ timeMs: 39_999 })]).toEqual([gap, gap] as never);
  });
});

describe("a version that was replaced during a gap", () => {
  const purge = (modRevision: number) => ({
    key: `/registry/configmaps/kube-system/history-purge.${Bun.SHA256.hash("/a", "hex")}`,
    value: encoder.encode("{}"),
    modRevision,
  });
  const changed = { key: "/a", value: encoder.encode("new"), modRevision: 30 };
  function afterGap(listed: readonly HistoryKeyValue[]): HistoryArchive {
    const archive = openNew();
    archive.append([change("/a", 5, "old"), change("/a", 10, "leaked")], [...moments(5), ...moments(15)]);
    archive.addListed(listed);
    archive.endListing({ revision: 500, timeMs: 500_000 });
    return archive;
  }
  const versionsOf = (archive: HistoryArchive) => archive.versions({ key: "/a", limit: 9 });

  test("is known to have been current only until the gap", () => {
    for (const listed of [[], [changed]])
      expect(versionsOf(afterGap(listed)).map((each) => each.lastKnownRevision)).toEqual([Infinity, 15, 9]);
  });

  test.each([
    ["a deletion and a purge", [purge(21)], [500]],
    ["a change, a purge and a change", [purge(21), changed], [30]],
    ["a change after an earlier purge", [purge(15), changed], [30, 10]],
  ])("obeys the purge after %s", (_, listed, kept) => {
    expect(versionsOf(afterGap(listed)).map(({ revision }) => revision)).toEqual(kept);
  });
});

test("a version that was replaced before the oldest moment is known only at its own revision", () => {
  const archive = openNew();
  archive.append([change("/a", 10, "a"), change("/a", 500, undefined)], moments(500));
  expect(archive.versions({ key: "/a", limit: 9 }).map((each) => each.lastKnownRevision)).toEqual([Infinity, 10]);
});

describe("limits", () => {
  test("the oldest versions are deleted when the file is too large", () => {
    const archive = openNew({ ...forever, bytesMax: 400_000 });
    let seed = 1;
    const noise = () => Array.from({ length: 200 }, () => (seed = (seed * 48271) % 2147483647).toString(36)).join("");
    for (let revision = 1; revision <= 1000; revision++) {
      archive.append([change(`/${revision % 7}`, revision, noise())], moments(revision));
      if (revision % 50 === 0) while (archive.maintain(0));
    }
    expect(archive.bytes).toBeLessThan(450_000);
    expect(archive.oldest!.revision).toBeGreaterThan(500);
    expect(Object.keys(textsAt(archive, archive.oldest!.revision))).toHaveLength(7);
  });

  test("throws when the newest versions alone are too large", () => {
    const archive = openNew({ ...forever, bytesMax: 10_000 });
    archive.append([change("/a", 1, "x")], moments(1));
    const untilDone = () => {
      while (archive.maintain(0));
    };
    expect(untilDone).toThrow("exceed the history size limit");
  });
});

test("a large object's version list is truncated at 16 MiB", () => {
  const archive = openNew();
  for (let revision = 1; revision <= 30; revision++) {
    archive.append([change("/a", revision, String(revision % 10).repeat(1024 * 1024))], moments(revision));
  }
  const versions = archive.versions({ key: "/a", limit: 1_000 });
  expect([versions.length, versions[0]!.revision]).toEqual([17, 30]);
});

test("a clock that is a year ahead erases no version", () => {
  const dayMs = 86_400_000;
  const archive = openNew({ ...forever, ageMsMax: dayMs });
  for (const revision of [1, 2, 3]) archive.append([change("a", revision, `v${revision}`)], moments(revision));
  while (archive.maintain(365 * dayMs));
  expect(archive.oldest?.revision).toBe(1);
  archive.close();
});
