import { expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import { backedUp, backupOf, ruleOf } from "#test/support/backup-objects.ts";
import { describeEmptiedVolume, emptiedVolumesOf, markEmptiedVolumes } from "./emptied-volumes.ts";
import type { BackedUpVolume } from "./kinds/backup.ts";
import { expiredBackups } from "./retention.ts";

const nowMs = Date.parse("2027-01-03T00:00:00Z");
const daysAgo = (days: number) => formatTime(nowMs - days * 24 * 3_600_000);
const full = { ...backedUp("db"), claimUid: "first", hostPath: { path: "/srv/db" } };
const empty = { ...full, sizeBytes: 0 };
const emptied = (days: number) => ({ ...empty, emptiedTime: daysAgo(days) });

/** Returns one backup for each list of volumes, newest first. */
const history = (...lists: BackedUpVolume[][]) =>
  lists.map((volumes, index) => backupOf(lists.length - index, { volumes, startTime: daysAgo(index) }));

test.each<[string, BackedUpVolume[][], string | undefined]>([
  ["without an earlier backup", [], undefined],
  ["that never had data", [[empty]], undefined],
  ["that had data", [[backedUp("other"), full]], daysAgo(0)],
  ["that the previous backup lacks", [[], [full]], daysAgo(0)],
  ["of a new claim", [[{ ...full, claimUid: "older" }]], undefined],
  ["that was emptied 29 days ago", [[emptied(29)], [full]], daysAgo(29)],
  ["that was emptied 30 days ago", [[emptied(30)], [full]], undefined],
  ["whose warning has ended", [[empty], [full]], undefined],
  ["that was emptied while the clock was ahead", [[emptied(-400)], [full]], daysAgo(0)],
])("marks an empty volume %s", (_, earlier, expected) => {
  const marked = markEmptiedVolumes([empty, backedUp("other")], { earlier: history(...earlier), rules: [], nowMs });
  expect(marked.map(({ emptiedTime }) => emptiedTime)).toEqual([expected, undefined]);
});

test.each([
  ["default/db", true, false],
  ["*:/srv/db", true, false],
  ["default/db", false, true],
  ["default/other", true, true],
])("with a rule for %s and allowEmpty: %p, the volume is marked: %p", (source, allowEmpty, isMarked) => {
  const rule = ruleOf("Include", source);
  const rules = [{ ...rule, spec: { ...rule.spec, allowEmpty } }];
  expect("emptiedTime" in markEmptiedVolumes([empty], { earlier: history([full]), rules, nowMs })[0]!).toBe(isMarked);
});

test.each<[string, BackedUpVolume[][], string[]]>([
  ["the newest backup with data", [[emptied(1)], [emptied(1)], [full], [full]], ["default/db --backup b2"]],
  ["nothing once the data is back", [[full], [emptied(1)], [full]], []],
  ["nothing once no backup has the data", [[emptied(1)], [{ ...full, claimUid: "older" }]], []],
  ["a directory for NFS", [[{ ...emptied(1), external: true }], [full]], ["default/db --backup b1 --path DIRECTORY"]],
])("the restore command names %s", (_, lists, expected) => {
  const commands = emptiedVolumesOf(history(...lists)).map((each) => describeEmptiedVolume(each).command);
  expect(commands).toEqual(expected.map((words) => `agent volume restore ${words}`));
});

test.each<[string, BackedUpVolume, string, string[]]>([
  ["keeps the last backup with data during the warning", emptied(1), "db", ["b3", "b1"]],
  ["keeps it for a rule on all nodes", emptied(1), "*:/srv/db", ["b3", "b1"]],
  ["releases it afterwards", empty, "db", ["b3", "b2", "b1"]],
  ["releases it with the volume", emptied(1), "other", ["b3", "b2", "b1"]],
])("retention %s", (_, newest, existing, expected) => {
  const expired = expiredBackups(
    history([newest], [emptied(1)], [full], [full]),
    { last: 1, daily: 0, weekly: 0, monthly: 0 },
    { volumeNames: new Set([existing]), inUse: new Set() },
  );
  expect(expired.map(({ metadata }) => metadata.name)).toEqual(expected);
});
