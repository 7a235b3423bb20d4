import { expect } from "bun:test";
import { existsSync } from "node:fs";
import * as snapshots from "#store/cluster-snapshot/index.ts";
import {
  dryRuns,
  formats,
  helpTranscript,
  hoursAgo,
  pathOf,
  recordCall,
  replace,
  reply,
  run,
  runEach,
  setVariable,
  transcript,
  writeFile,
} from "./harness.ts";

helpTranscript("snapshot", "recover");

const info = { keys: 12, revision: 40, nodeName: "m1", time: hoursAgo(1), version: "1.0.0" };

transcript("snapshot save names a new file in a directory, and replaces a file only with --force", async () => {
  writeFile("old/kubun-20300110T120000Z.db");
  writeFile("taken.db");
  reply({ saveSnapshot: ({ path = pathOf("backups/new.db") }) => ({ path, sizeBytes: 2048, info }) });
  await runEach("snapshot save", [...dryRuns, ...formats, "$DIR/old", "$DIR/new/", "$DIR/taken.db --force"]);
  await runEach("snapshot save --dry-run", ["$DIR/new.db", "$DIR/taken.db", "$DIR/taken.db --force"]);
});

transcript("snapshot save needs both S3 keys, and keeps no local copy even if the upload fails", async () => {
  await runEach("snapshot save", ["s3://", "s3:///s3://bucket"]);
  setVariable("AWS_SECRET_ACCESS_KEY", "secret");
  await run("snapshot save s3://bucket");
  setVariable("AWS_SECRET_ACCESS_KEY");
  setVariable("AWS_ACCESS_KEY_ID", "id");
  await run("snapshot save s3://bucket");
  setVariable("AWS_SECRET_ACCESS_KEY", "secret");

  replace(snapshots, "openSnapshotLocation", (description: string, settings) => ({
    description,
    read: () => Promise.reject(new Error(`${description} denies access`)),
    async put(name: string, path: string) {
      recordCall("put", name, path, settings);
      if (description === "s3://full") throw new Error("the bucket is full");
    },
  }));
  reply({ saveSnapshot: () => ({ path: writeFile("new.db"), sizeBytes: 2048, info }) });
  for (const to of ["bucket --dry-run", "bucket/home// --s3-endpoint https://s3.test --s3-region eu", "full"]) {
    await run(`snapshot save s3://${to}`);
    expect(existsSync(pathOf("new.db"))).toBe(false);
  }
  await run("snapshot verify s3://bucket/new.db");
});

transcript("snapshot list merges local and scheduled snapshots, and fails if the schedule has a problem", async () => {
  const schedules = [
    { node: "m1", schedule: "@daily" },
    { node: "m2", schedule: "@hourly" },
    { node: "m3", schedule: "@daily" },
  ].map((each) => ({ ...each, target: "s3://b" }));
  const scheduled = (status: object, more = {}) => ({
    snapshotSchedule: { target: "s3://b", files: [], status: { schedules: [], warnings: [], ...status }, ...more },
  });
  await run("snapshot list --data-dir $DIR/other", { snapshotSchedule: new Error("no agent is running") });
  await run("snapshot list", scheduled({ schedules, warnings: [{ reason: "Late", message: "none today" }] }));
  await run("snapshot list", scheduled({}, { problem: "access denied" }));

  for (const name of ["kubun-20300101T000000Z.db", "kubun-20300103T000000Z.db", "notes.txt"])
    writeFile(`backups/${name}`, "data");
  const name = "kubun-20300102T000000Z-scheduled-a.db";
  await runEach(
    "snapshot list",
    [...formats, "$DIR/backups"],
    scheduled({ schedules, success: { name, node: "m2" } }, { files: [{ name, sizeBytes: 2048 }] }),
  );
});

const server = { name: "m2", role: "server" };
const worker = { name: "w1", role: "worker" };
const nodes = [server, worker, { name: "k1", role: "other" }];

transcript("a snapshot is checked before it is restored, and the user says which nodes will not return", async () => {
  writeFile("a.db", "not a snapshot");
  await runEach("snapshot", ["verify $DIR/missing.db", "restore $DIR/a.db"]);
  replace(snapshots, "readClusterSnapshot", () => ({ info, leases: [1, 2], files: new Map([["ca", ""]]) }));
  await runEach("snapshot verify $DIR/a.db", formats);

  const restored = (...all: object[]) => ({ restoreNode: { keys: 12, nodes: all } });
  const restore = "snapshot restore $DIR/a.db";
  await runEach(
    restore,
    ["--data-dir /srv --node-name m9 --missing-nodes keep", "-o json --missing-nodes remove --exclude m2"],
    { planRestore: { isDecided: true }, ...restored() },
  );
  reply({ planRestore: { nodes, isDecided: false } });
  await run(restore, restored(...nodes));
  await run(restore, {
    answers: ["no ne", "al l", "m2 m9", "w1, k1"],
    ...restored(server, { ...worker, isExcluded: true }),
  });
  await run(restore, { answers: ["all"], ...restored({ ...server, isExcluded: true }) });
  for (const answer of ["none", " "]) await run(restore, { answers: [answer], ...restored() });
});

const found = {
  nodeName: "m1",
  clusterId: "c2",
  keys: 12,
  revision: 40,
  members: 1,
  uncertainEntries: 0,
  kept: "/old",
  nodes: [],
  isDecided: true,
};

transcript("recover reads the log without changing it, and asks about nodes only if nothing has decided", async () => {
  await runEach("recover --data-dir /srv", [...dryRuns, "", "--yes -o json"], { recoverNode: found });
  const comparison = { replicas: [{ name: "m1", isDamaged: false, revision: 40 }], silent: ["m2", "m3"] };
  const clustered = { ...found, members: 3, uncertainEntries: 2, nodes: [server], comparison };
  await run("recover --exclude m2", { recoverNode: clustered, answers: ["n"] });
  reply({ recoverNode: { ...clustered, isDecided: false } });
  await run("recover");
  await run("recover", { answers: ["y", "m2"] });
  await run("recover --yes", { answers: [] });
});

transcript("recover says what a damaged store has lost", async () => {
  const objects = (length: number) => Array.from({ length }, (_, at) => `pods/${at + 1}`);
  const damaged = (damage: object, members = 1) => ({
    recoverNode: {
      ...found,
      members,
      damage: {
        findings: ["bad checksum", "short file"],
        acknowledgedRevision: 40,
        unreadableEntries: 0,
        lostObjects: [],
        ...damage,
      },
    },
  });
  await run("recover --yes", damaged({}));
  await run(
    "recover --dry-run",
    damaged({ acknowledgedRevision: 45, unreadableEntries: 3, lostObjects: objects(21) }, 2),
  );
  await run(
    "recover --yes",
    damaged({
      acknowledgedRevision: 60,
      unreadableEntries: 3,
      lostObjects: objects(20),
      snapshot: { path: "/a.db", time: hoursAgo(1) },
    }),
  );
  await runEach("recover --accept-loss", [...dryRuns, ""]);
  await runEach("recover --accept-loss", formats, {
    acceptLostWrites: { evidence: "/evidence", losses: [{ objects: ["pods/a"] }, { objects: ["pods/b"] }] },
  });
});
