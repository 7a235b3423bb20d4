import { expect, test } from "bun:test";
import { localVolumeAnnotations } from "#api/index.ts";
import { backedUp, backupOf, copiesOn, livePod, liveVolume } from "#test/support/backup-objects.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import * as api from "./backups.ts";
import type { BackedUpVolume, Backup } from "./index.ts";
import { expiredBackups, retentionExceptionsOf } from "./retention.ts";
import { planVolumeRestore } from "./volume-restore.ts";

const parts = { state: copiesOn("state", "m2", "m3"), volumes: [backedUp("db"), backedUp("wiki")] };
const repositories = (name: string, ...hosts: string[]) =>
  hosts.map((host) => ({ location: `node:${host}`, name, error: "down" }));
const namesOf = (all: readonly Backup[]) => all.map(({ metadata }) => metadata.name);

test.each<[string[] | undefined, string, number]>([
  [undefined, "", 0],
  [["sequences=1", "sequence=12"], "12", 12],
  [["sequence=x"], "x", 0],
])("the tags %j have the sequence %p", (tags, text, sequence) => {
  const snapshot = { id: "", time: "", tags };
  expect([api.snapshotTagOf(snapshot, "sequence"), api.snapshotSequenceOf(snapshot)]).toEqual([text, sequence]);
});

test.each([
  ["node:m1", { nodeName: "m1" }],
  ["node:m1:/a:b", { nodeName: "m1", directory: "/a:b" }],
  ["sftp:node:/a", undefined],
  ["node:m1:", undefined],
])("the host of %s is %j", (location, host) => {
  expect<unknown>(api.repositoryHostOf(location)).toStrictEqual(host);
});

test.each([
  ["/disk//", "/disk/m1"],
  ["b2:bucket:", "b2:bucket:m1"],
  ["s3:https://host/a", "s3:https://host/a/m1"],
])("%s holds %s", (location, url) => {
  expect(api.repositoryUrl(location, "m1")).toBe(url);
});

test.each<[string, object, boolean]>([
  ["nothing", {}, false],
  ["before it reached a repository", { error: "failed" }, true],
  [
    "one copy of each part",
    { error: "failed", failedRepositories: [...repositories("m1", "m2"), ...repositories("_cluster", "m3")] },
    false,
  ],
  ["all copies of a part", { error: "failed", failedRepositories: repositories("m1", "m2", "m3") }, true],
])("judges the damage if a verification fails %s", (_, result, isDamaged) => {
  expect(api.isBackupDamaged(backupOf(1, { ...parts, verification: { request: "1", time: "", ...result } }))).toBe(
    isDamaged,
  );
});

test.each<[ReturnType<typeof api.backupStateOf>, Backup]>([
  ["Deleting", backupOf(1, parts, { discard: true })],
  ["Waiting", { ...backupOf(1), status: undefined }],
  ["Completed", backupOf(1, parts)],
  ["CopyLost", backupOf(1, { ...parts, lostCopies: [...copiesOn("db", "m2"), ...copiesOn("wiki", "m3")] })],
  ["Lost", backupOf(1, { ...parts, lostCopies: copiesOn("wiki", "m2", "m3") })],
  ["Failed", backupOf(1, { ...parts, phase: "Failed", lostCopies: parts.state })],
])("shows the state %s", (state, backup) => {
  expect([api.backupStateOf(backup), api.isBackupDamaged(backup)]).toEqual([state, false]);
});

test("only a usable backup after a loss makes up for it", () => {
  const lost = (sequence: number, lostAtSequence: number) =>
    backupOf(sequence, { lostCopies: parts.state, lostAtSequence });
  expect(
    namesOf(
      api.backupsWithLostCopies([
        lost(1, 2),
        lost(2, 3),
        backupOf(3, { lostAtSequence: 3 }),
        backupOf(4, { phase: "Failed" }),
      ]),
    ),
  ).toEqual(["b2"]);
});

test("a name that is taken gets the next free suffix", () => {
  const taken = ["daily-19700101-000001", "daily-19700101-000001-2"].map((name) => ({
    ...backupOf(1),
    metadata: namespacedMeta({ name }),
  }));
  expect(api.newBackupName("daily", 1_000, taken)).toBe("daily-19700101-000001-3");
});

test("tolerates five minutes of clock skew", () => {
  expect([0, -1].map((nowMs) => api.isInFuture("1970-01-01T00:05:00Z", nowMs))).toEqual([false, true]);
});

test("recognizes the warning about an object that was not restored", () => {
  expect(
    [api.notRestoredWarning("Pod web", "denied"), "the path /a was not restored: gone"].map(api.isNotRestoredWarning),
  ).toEqual([true, false]);
});

test("a volume takes the other volumes of its pods along only to another node", () => {
  const volume = liveVolume("new");
  const pods = [
    livePod("owned", ["new", "wiki", "cache"], { metadata: { ownerReferences: [{ controller: true }] } }),
    livePod("waiting", ["new"], { status: { phase: "Pending" } }),
    livePod("running", ["new"]),
  ];
  const input = {
    volume,
    backup: backupOf(1, parts),
    source: "db",
    volumes: [volume, liveVolume("wiki"), liveVolume("cache")],
    pods,
  };
  const own = { source: "db", volumeName: "new", claimUid: "claim-new" };
  expect(planVolumeRestore({ ...input, changesNode: false })).toEqual({
    replaced: [volume],
    wanted: [own],
    unsaved: undefined,
    barePod: pods[2],
  });
  expect(planVolumeRestore({ ...input, changesNode: true })).toEqual({
    replaced: input.volumes,
    wanted: [own, { source: "wiki", volumeName: "wiki" }, { source: "cache", volumeName: "cache" }],
    unsaved: liveVolume("cache"),
    barePod: pods[1],
  });
});

const backupWithUid = (sequence: number, ...volumes: BackedUpVolume[]): Backup => ({
  ...backupOf(sequence, { volumes, startTime: "2030-01-01T00:00:00Z" }),
  metadata: liveMeta({ name: `b${sequence}`, uid: `uid-${sequence}` }),
});
const oldWal = { ...backedUp("wal"), name: "old-wal" };
const restoredWal = liveVolume("wal", {
  metadata: { annotations: { [localVolumeAnnotations.restoredFrom]: "uid-1/old-wal" } },
});

test.each<[string, Backup, string | undefined]>([
  ["its own copy", backupWithUid(1, oldWal, backedUp("wal")), "wal"],
  ["the copy that it was restored from", backupWithUid(1, { ...oldWal, released: true }), "old-wal"],
  ["another copy of its predecessor", backupWithUid(2, oldWal), "old-wal"],
  ["no other copy of a released predecessor", backupWithUid(2, { ...oldWal, released: true }), undefined],
  ["no copy of another claim", backupWithUid(1, { ...oldWal, claim: "default/other" }), undefined],
])("a restored volume that moves with its pod uses %s", (_, backup, source) => {
  const volume = liveVolume("data");
  const group = { volumes: [volume, restoredWal], pods: [livePod("db", ["data", "wal"])] };
  const { wanted, unsaved } = planVolumeRestore({ volume, backup, source: "data", changesNode: true, ...group });
  expect(unsaved ? undefined : wanted[1]!.source).toBe(source);
});

const ownBackup = backupWithUid(3, backedUp("wal"));
const verifiedWith = (result: { readonly error?: string }): Backup => ({
  ...ownBackup,
  status: { ...ownBackup.status!, verification: { request: "1", time: "2030-01-01T00:00:00Z", ...result } },
});

test.each<[string, Backup, string[]]>([
  ["no backup", backupWithUid(3, oldWal), ["b2"]],
  ["only a damaged backup", verifiedWith({ error: "a pack is missing" }), []],
  ["only an unverified backup", ownBackup, ["b2"]],
  ["a verified backup", verifiedWith({}), ["b2", "b1"]],
])("retention keeps a restored volume's source until it has a verified copy: %s", (_, newest, expected) => {
  const expired = expiredBackups(
    [newest, backupWithUid(2, oldWal), backupWithUid(1, oldWal)],
    { last: 1, daily: 0, weekly: 0, monthly: 0 },
    retentionExceptionsOf([restoredWal], [], []),
  );
  expect(namesOf(expired)).toEqual(expected);
});
