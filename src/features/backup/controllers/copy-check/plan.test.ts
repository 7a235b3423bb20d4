import { expect, test } from "bun:test";
import { backedUp, backupOf, copiesOn, liveNode } from "#test/support/backup-objects.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { type Backup, type BackupStatus, restoredBackupAnnotation } from "../../api/index.ts";
import {
  backupCopyCheckStatusOf,
  planReplacementBackup,
  type ReplacementBackupInput,
  type SnapshotListing,
} from "./plan.ts";

const state = copiesOn("abc", "m2", "m3");
const loss = { state, lostCopies: copiesOn("abc", "m2"), lostAtSequence: 1 };
const inherited = (backup: Backup) => ({
  ...backup,
  metadata: liveMeta({ annotations: { [restoredBackupAnnotation]: "b1" } }),
});
const unchecked = (error: string) => ({ uncheckedRepositories: [{ location: "node:m3", name: "_cluster", error }] });

test.each<[string, Partial<BackupStatus>, SnapshotListing | undefined, object]>([
  ["keeps what it did not list", unchecked("first"), undefined, unchecked("first")],
  ["records an error", {}, { error: "first" }, unchecked("first")],
  ["keeps the first error", unchecked("first"), { error: "second" }, unchecked("first")],
  [
    "finds a copy again by its short ID",
    { ...unchecked("first"), lostCopies: state },
    { snapshotIds: ["def", "abc123"] },
    {},
  ],
  ["dates a further loss", {}, { snapshotIds: ["123abc"] }, { lostCopies: state, lostAtSequence: 5 }],
])("a check %s", (_, before, listing, changes) => {
  const listings = new Map(listing && [["node:m3 _cluster", listing]]);
  expect(backupCopyCheckStatusOf(backupOf(1, { ...loss, ...before }), listings, 5)).toEqual({
    lostCopies: loss.lostCopies,
    lostAtSequence: 1,
    uncheckedRepositories: [],
    ...changes,
  });
});

test("any later backup makes up for the loss of an inherited one", () => {
  const listings = new Map([["node:m3 _cluster", { snapshotIds: [] }]]);
  expect(backupCopyCheckStatusOf(inherited(backupOf(2, { state })), listings, 5).lostAtSequence).toBe(2);
});

const lost = backupOf(1, loss);
const at = (location: string, copies?: number) => ({ target: { location, secretName: "backup", copies } });
const schedule = (name: string, spec: object = {}) => ({
  metadata: liveMeta({ name }),
  spec: { schedule: "@daily", ...at("nodes", 3), ...spec },
});
const restore = (phase: "Pending" | "Failed") => ({
  metadata: liveMeta(),
  spec: { backupName: "b1" },
  status: { phase },
});
const ready = (count: number) => ({
  nodes: [0, 1, 2].map((index) => liveNode(`m${index}`, index < count ? {} : { status: {} })),
});
const onDisk = (...all: Partial<BackupStatus>[]) => ({
  location: "sftp:a",
  ...ready(1),
  backups: all.map((status) => backupOf(1, { ...loss, ...status }, at("sftp:a"))),
});
const fewerCopies = (status: Partial<BackupStatus> = {}, copies?: number) => ({
  backups: [backupOf(1, { state }), backupOf(2, { state: state.slice(1), ...status }, at("nodes", copies))],
});
const plan = (input: Partial<ReplacementBackupInput>) =>
  planReplacementBackup({
    location: "nodes",
    backups: [lost],
    schedules: [],
    restores: [],
    nowMs: 0,
    ...ready(3),
    ...input,
  });

test.each<[string, Partial<ReplacementBackupInput>]>([
  ["two nodes are ready", ready(2)],
  [
    "running backups are discarded or elsewhere",
    {
      backups: [
        lost,
        backupOf(2, { phase: "Running" }, { discard: true }),
        backupOf(3, { phase: "Running" }, at("s3:a")),
      ],
    },
  ],
  ["the schedule writes elsewhere", { schedules: [schedule("daily", at("s3:a"))] }],
  ["nodes have lost the cluster's repository", { backups: [backupOf(1, { ...loss, lostCopies: state })] }],
  ["a disk still has the cluster's repository", onDisk({ lostCopies: state }, {})],
  ["the host of a skipped copy is back", fewerCopies()],
])("starts a replacement if %s", (_, input) => {
  expect(plan(input)?.backup.metadata.name).toBe("backup-19700101-000000");
});

test.each<[string, Partial<ReplacementBackupInput>]>([
  ["there is no backup", { backups: [] }],
  ["nothing is lost", { backups: [backupOf(1)] }],
  ["one node is ready", ready(1)],
  ["one has failed", { backups: [lost, backupOf(2, { phase: "Failed" })] }],
  ["one is running", { backups: [lost, backupOf(2, { phase: "Running" })] }],
  ["a repository was replaced", { backups: [backupOf(1, { ...loss, keyMismatchError: "replaced" })] }],
  ["a restore is running", { restores: [restore("Failed"), restore("Pending")] }],
  ["the schedule is suspended", { schedules: [schedule("daily", { suspend: true })] }],
  ["the backup is the original cluster's", { backups: [inherited(lost)] }],
  ["a disk may be unmounted", onDisk({ lostCopies: state, volumes: [backedUp("db")] })],
  ["the host of a skipped copy is still down", { ...fewerCopies(), ...ready(2) }],
  ["fewer copies are wanted", fewerCopies({}, 1)],
  ["the missing copy was reported as a failure", fewerCopies({ phase: "PartiallyFailed" })],
])("starts no replacement if %s", (_, input) => {
  expect(plan(input)).toBeUndefined();
});

test("a replacement belongs to the active schedule", () => {
  expect(plan({ schedules: [schedule("old", { suspend: true }), schedule("daily")] })).toEqual({
    lost,
    backup: { metadata: { name: "daily-19700101-000000" }, spec: { ...at("nodes", 3), scheduleName: "daily" } },
  });
});
