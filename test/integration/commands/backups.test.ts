import { expect, setSystemTime, test } from "bun:test";
import { dataPaths } from "#app/index.ts";
import { backups, backupSchedules, excludeFromBackupLabel } from "#features/backup/api/index.ts";
import { parseBackupTarget } from "#features/backup/cli/target.ts";
import { backupSourceIdOf } from "#features/backup/cli/volume/rules.ts";
import {
  dryRuns,
  helpTranscript,
  hoursAgo,
  note,
  nowMs,
  pathOf,
  reply,
  run,
  runEach,
  setVariable,
  transcript,
  writeFile,
} from "./harness.ts";
import {
  add,
  addBackup,
  addClaim,
  addNodes,
  addVolume,
  advance,
  change,
  copy,
  nodes,
  remove,
  savedVolume,
  secrets,
  setStatus,
  target,
} from "./objects.ts";

helpTranscript("backup", "volume include", "volume exclude");

const skipped = ["Undecided", "Excluded", "Special", "Missing"].map((reason) => ({
  source: `m1:/${reason} files`,
  reason,
}));

transcript("backup create reports what the backup has, and succeeds only if it is complete", async () => {
  await add(nodes, "m1");
  await run("backup create");
  await add(nodes, "m2");
  const ending = (...states: (object | undefined)[]) => ({ meanwhile: states.map((each) => advance(backups, each)) });
  note("The password is printed until a backup has succeeded.");
  await run("backup create", ending({ phase: "Failed", errors: ["no restic", "no\nspace"] }));
  await run(
    "backup create --recreate",
    ending(
      { phase: "Running", message: "saving" },
      { phase: "Completed", images: [copy], volumes: [savedVolume("db")], sizeBytes: 4096, addedBytes: 1024, skipped },
    ),
  );
  await run("backup create", ending({ phase: "PartiallyFailed", errors: ["m2 is down"] }));
  await run("backup create -o json", ending({ phase: "Completed" }));
  await run("backup create", ending(undefined));
});

transcript("backup schedule changes only the settings that it is given", async () => {
  await addNodes();
  setVariable("RESTIC_PASSWORD", "given");
  await runEach("backup schedule", [
    "often",
    "'0 0 31 2 *'",
    "--keep-last 0",
    "--copies 0",
    "--to ftp://x --dry-run",
    "--timeout 0s",
    "--timeout soon",
    "--hook-budget 169h",
    ...dryRuns,
  ]);
  await runEach("backup schedule", [
    "@hourly --keep-daily 0 --copies 1 --hook-budget 1ms --timeout 168h",
    "--keep-last 1 --keep-weekly 2 --keep-monthly 3 --dry-run",
    "--suspend --dry-run",
    "--suspend",
    "--name second --suspend",
    "--name second --to node:m2:/mnt '@every 15m'",
    "--name second -o json",
  ]);
});

transcript("a target on a node that has left is replaced", async () => {
  await addNodes();
  setVariable("RESTIC_PASSWORD", "given");
  await add(backupSchedules, "default", {
    spec: { schedule: "@daily", target: { ...target, location: "node:old:/mnt" } },
  });
  await run("backup create");
  await runEach("backup schedule", ["", "--suspend", "--name default --to nodes"]);
});

transcript("a dry run of backup schedule names the backups that a shorter retention would delete", async () => {
  await addNodes();
  setVariable("RESTIC_PASSWORD", "given");
  await add(backupSchedules, "default", {
    spec: { schedule: "@daily", target, keep: { daily: 0, weekly: 0, monthly: 0 } },
  });
  for (const age of [1, 2, 3]) await addBackup(`b${age}`, age, {}, { scheduleName: "default" });
  await addBackup("manual", 4);
  await runEach("backup schedule --dry-run --keep-last", ["3", "2", "1", "1 --suspend", "1 --to node:m2:/other"]);
  note("As in the controller, a verified backup and the last copy of an existing volume do not expire.");
  await addVolume("data", "m1");
  await addBackup("verified", 5, { verification: { time: hoursAgo(5) } }, { scheduleName: "default" });
  await addBackup("last-copy", 6, { volumes: [savedVolume("data")] }, { scheduleName: "default" });
  await addBackup("deleted-volume", 7, { volumes: [savedVolume("gone")] }, { scheduleName: "default" });
  await run("backup schedule --dry-run --keep-last 3");
});

transcript("a directory belongs to this machine's node, and credentials go into the target's Secret", async () => {
  await addNodes();
  setVariable("RESTIC_PASSWORD_FILE", writeFile("password", "given\n"));
  writeFile("empty", "\n");
  for (const name of ["ca", "key", "hosts"]) writeFile(name, name);
  await runEach("backup schedule", [
    "--to /mnt",
    "--to node:m9:/mnt",
    `--to ${dataPaths(pathOf("")).kubelet}`,
    "--password-file $DIR/empty",
    "--password-file $DIR/none",
  ]);
  await run("backup schedule --to /mnt", { readNodeFile: { nodeName: "m1" } });
  setVariable("RESTIC_PASSWORD_FILE");
  setVariable("AWS_ACCESS_KEY_ID", "id");
  await runEach("backup schedule", [
    "--to s3:https://s3.test/b --cacert $DIR/ca",
    "",
    "--to sftp:nas:/b --ssh-key $DIR/key --known-hosts $DIR/hosts",
  ]);
});

transcript("a stored password is replaced only if it is unproven and its last backup has failed", async () => {
  await addNodes();
  for (const name of ["right", "wrong", "former"]) writeFile(name, name);
  const canceled = { meanwhile: [advance(backups)] };
  const createWith = (...files: string[]) =>
    runEach(
      "backup create --to nodes --password-file",
      files.map((file) => `$DIR/${file}`),
      canceled,
    );
  await addBackup("good", 9);
  note("The Secret is lost. Another target cannot inherit its password.");
  await runEach("backup create", ["", "--to node:m1:/new"], canceled);
  setSystemTime(nowMs + 86_400_000);
  await createWith("wrong", "right");

  note("A backup fails with the wrong password.");
  await addBackup("failed", 8, { phase: "Failed" });
  await addBackup("elsewhere", 7, {}, { target: { location: "node:m2:/mnt", secretName: "elsewhere" } });
  await createWith("right");

  note("A backup proves the password, before another one fails.");
  await addBackup("proof", 6);
  await addBackup("failed-again", 5, { phase: "Failed" });
  await change(secrets, "kube-system/saved", {
    data: { password: btoa("right\n"), "former-password.a": btoa("first"), "former-password.b": btoa("former") },
  });
  await createWith("wrong", "right", "former");
  note("A target without backups keeps its password, or takes any that is not a former one.");
  await runEach(
    "backup create --to node:m1:/new",
    ["", "--password-file $DIR/wrong", "--password-file $DIR/former"],
    canceled,
  );
});

test.each([
  ["local:/mnt/a/", "/mnt/a", {}],
  ["/mnt/local:", "/mnt/local:", {}],
  ["/mnt/sftp:-a", "/mnt/sftp:-a", {}],
  ["sftp://me@my-nas//a//", "sftp://me@my-nas//a", {}],
  ["s3://s3.test/s3://b", "s3://s3.test/s3://b", {}],
  ["rest:https://host/", "rest:https://host", {}],
  ["rest:https://me%21:p%2Fw@host/", "rest:https://host", { RESTIC_REST_USERNAME: "me!", RESTIC_REST_PASSWORD: "p/w" }],
  ["rest:https://me@host", "rest:https://host", { RESTIC_REST_USERNAME: "me", RESTIC_REST_PASSWORD: "" }],
])("the target %s is stored as %s", (text, url, credentials) => {
  expect(parseBackupTarget(text, {})).toMatchObject({ url, credentials });
});

transcript("a malformed target is refused before anything is read", () =>
  runEach("backup list --from", [
    "''",
    "'local:  '",
    "sftp:-oX:/a",
    "sftp://me@-oX/a",
    "/a,b",
    "ftp://a",
    "s3://bucket",
    "s3://bucket/a",
    "node:m1",
    "node:m1:a",
  ]),
);

transcript("backup list shows schedules, and the backups from oldest to newest", async () => {
  await run("backup list");
  await add(backups, "queued", { spec: { target } });
  await run("backup list -o json");
  const verification = { request: "1", time: hoursAgo(1) };
  await addBackup("verified", 9, {
    verification,
    volumes: [savedVolume("db")],
    skipped,
    sizeBytes: 2048,
    uncheckedRepositories: [],
  });
  await addBackup("damaged", 8, { verification: { ...verification, error: "bad pack" } });
  await addBackup("verifying", 7, { verification }, { verificationRequest: "2" });
  await addBackup("offline", -1, { uncheckedRepositories: [{ name: "m2" }] });
  for (const [name, schedule] of Object.entries({ a: "@daily", b: "TZ=UTC @daily", c: "CRON_TZ=UTC @daily" }))
    await add(backupSchedules, name, { spec: { target, schedule } });
  await run("backup list");
});

transcript("backup verify waits for the answer to its own request", async () => {
  await addBackup("failed", 1, { phase: "Failed" });
  await runEach("backup verify", ["", "failed"]);
  for (const [age, name] of ["new", "old", "bad", "gone"].entries())
    await addBackup(name, 2 + age, { verification: { request: "earlier" } });
  const answering = (name: string, error?: string) => ({
    meanwhile: [() => setStatus(backups, name, { verification: { request: new Date().toISOString(), error } })],
  });
  await run("backup verify", answering("new"));
  await run("backup verify old -o json", answering("old"));
  await run("backup verify bad", answering("bad", "bad\npack"));
  const errors = ["the objects were not saved: timeout"];
  await addBackup("partial", 9, { phase: "PartiallyFailed", errors, verification: { request: "earlier" } });
  await run("backup verify partial", answering("partial"));
  await run("backup verify gone", { meanwhile: [() => remove(backups, "gone")] });
});

transcript("backup delete reports a new error at once, and waits for a retry after an old one", async () => {
  await add(backups, "old", { spec: { target } });
  await runEach("backup delete old", ["", "--dry-run -o json"]);
  await run("backup delete old --yes", { meanwhile: [advance(backups, { discardError: "m2 is down" })] });
  await run("backup delete old --yes");
  await run("backup delete old --yes", { meanwhile: [advance(backups)] });
});

transcript("a claim is included unless it is a block device, and loses the label that excludes it", async () => {
  await addClaim("raw", { volumeMode: "Block" });
  await addClaim("db", {}, { labels: { [excludeFromBackupLabel]: "true" } });
  await runEach("volume", [
    "include raw",
    "exclude raw",
    "exclude db",
    "include db",
    "include default/db -o json",
    "include shop/db",
    "include nfs://nas/a",
  ]);
});

transcript("a host path cannot be excluded from within an included one", async () => {
  await addNodes();
  await addVolume("media", "m1", { hostPath: { path: "/media" } });
  await runEach("volume include", [
    "media",
    "m1:/srv",
    "m2:/opt/a",
    "m1:/srv/a",
    "*:/data",
    "m1:/proc",
    "m9:/srv",
    "/srv",
    "Db",
  ]);
  await runEach("volume exclude", [
    "m1:/srv/b",
    "m2:/data/b",
    "m2:/srv/b",
    "m1:/media/b",
    "m1:/proc",
    "m1:/srv",
    "m1:/srv/b",
  ]);
  await remove(nodes, "m2");
  await run("volume exclude m2:/opt/a");
  reply({ readNodeFile: { nodeName: "m1" } });
  await run("volume include /home/a");
  expect(backupSourceIdOf("./a", "shop", {})).toBe(`m1:${process.cwd()}/a`);
});

test.each([
  ["nfs://nas", "nfs://nas/"],
  ["nfs://nas/a/b/", "nfs://nas/a/b"],
  ["m1:/srv//a/", "m1:/srv/a"],
  ["db.0", "shop/db.0"],
  ["blog/db", "blog/db"],
])("%s names the source %s", (argument, id) => {
  expect(backupSourceIdOf(argument, "shop", {})).toBe(id);
});

test.each(["a/b/c", "db!", "_db"])("%s names no source", (argument) => {
  expect(() => backupSourceIdOf(argument, "shop", {})).toThrow("is not a claim name");
});
