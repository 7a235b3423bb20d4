import { expect } from "bun:test";
import { existsSync } from "node:fs";
import * as conversion from "#app/conversion/index.ts";
import * as app from "#app/index.ts";
import * as pendingRestore from "#features/backup/app/pending-restore.ts";
import * as restic from "#features/backup/restic/io.ts";
import {
  formats,
  hoursAgo,
  note,
  pathOf,
  recordCall,
  replace,
  reply,
  run,
  runEach,
  scriptProcess,
  setVariable,
  transcript,
  writeFile,
} from "./harness.ts";

const stored = (name: string, sequence: number, ...tags: string[]) => ({
  id: [name, ...tags].join("-"),
  time: hoursAgo(10 - sequence),
  tags: [
    ...tags,
    "part=state",
    `backup=${name}`,
    `uid=${name}`,
    `sequence=${sequence}`,
    "cluster=c1",
    "location=node:w1",
  ],
});

/** Makes every repository hold these snapshots. Returns the temporary directories that the commands use. */
function scriptRepository(all: readonly object[], status = {}): readonly string[] {
  const directories: string[] = [];
  setVariable("RESTIC_PASSWORD", "secret");
  replace(app, "agentCommand", () => ["agent"]);
  replace(restic, "deriveClusterPassword", (password: string) => `derived from ${atob(password)}`);
  replace(restic, "createRestic", ({ directory, ...options }: { directory: string }) => ({
    open(repository: object) {
      directories.push(directory);
      recordCall("restic", { ...options, ...repository });
      return {
        snapshots: async () => all,
        async *dump(name: string, path: string) {
          recordCall("restic dump", name, path);
          if (path.endsWith(".json"))
            yield Buffer.from(JSON.stringify({ metadata: { name }, status: { startTime: hoursAgo(1), ...status } }));
        },
      };
    },
  }));
  replace(conversion, "readConvertedSnapshot", () => ({ kvs: [] }));
  replace(app, "findSnapshotDamage", () => undefined);
  replace(pendingRestore, "writePendingRestore", (_paths, ...input) => recordCall("writePendingRestore", ...input));
  withNodes();
  return directories;
}

function withNodes(...nodes: object[]): void {
  reply({
    planRestore: { nodes, isDecided: true },
    restoreNode(_: unknown, { writeMore }: { writeMore: () => void }) {
      writeMore();
      return { nodes };
    },
  });
}

transcript("--from needs a directory or a URL, its password, and a backup in it", async () => {
  await runEach("backup list --from", ["nodes", "node:m1:/mnt", "$DIR/none", "$DIR"]);
  scriptRepository([stored("b1", 1, "part=volume")]);
  await run("backup list --from $DIR");
});

transcript("the newest finished backup is restored, unless another one is named", async () => {
  const directories = scriptRepository([
    stored("b3", 20, "early"),
    stored("b2", 2, "early"),
    stored("b2", 2),
    stored("b1", 1),
  ]);
  await runEach("backup list --from $DIR", formats);
  await runEach("backup restore --from $DIR --dry-run", ["", "b1 -o json", "b3", "b9"]);
  expect(directories.filter((each) => existsSync(each))).toEqual([]);
});

transcript("an unusable backup names the file and the previous backup", async () => {
  scriptRepository([stored("b1", 1), stored("b2", 2)]);
  replace(app, "findSnapshotDamage", () => "pki/ca.key is not a valid private key");
  await runEach("backup restore --from $DIR", ["", "b1"]);
});

transcript("the restored node is started, installed, or left stopped", async () => {
  scriptRepository([stored("b1", 1)]);
  scriptProcess();
  reply({ startNode: "left", planInstallation: new Error("the test ends here") });
  await runEach("backup restore --from $DIR", [
    "--node-name m9 --exclude m2",
    "--install --data-dir /srv",
    "--no-start -o json",
  ]);
  await run("backup restore --from $DIR --install", { checkCanInstall: new Error("there is no systemd") });
});

transcript("backups keep their location only if they are read remotely from a worker that returns", async () => {
  scriptRepository([stored("b1", 1)]);
  const host = { name: "w1", role: "worker" };
  for (const node of [{ ...host, role: "server" }, { ...host, isExcluded: true }, host]) {
    note(JSON.stringify(node));
    withNodes({ name: "w0", role: "worker" }, node);
    await run("backup restore --no-start -o json --from sftp:w1:/backups");
  }
  await run("backup restore --no-start -o json --from $DIR");
  scriptRepository([stored("b1", 1, "location=sftp:nas:/b")]);
  await run("backup restore --no-start -o json --from sftp:nas:/b", {
    planRestore: { nodes: [host] },
    answers: ["w1"],
  });
});

transcript("the restore says which files it brings to this machine, and which it does not", async () => {
  for (const name of ["disk/lost+found/a", "used/lost+found/a", "used/a", "file"]) writeFile(name);
  const at = (node: string, name: string, movable = false) => ({
    node,
    claim: "",
    hostPath: { path: pathOf(name), movable },
  });
  const volumes = [
    { name: "local", node: "m1" },
    { name: "nfs://nas/a", claim: "", external: true },
    { name: "pv", claim: "shop/shared", external: true },
    ...["missing", "disk", "used"].map((name) => at("m1", name)),
    { ...at("m1", "file"), claim: "shop/file" },
    at("w1", "movable", true),
    at("w1", "pinned"),
    at("w2", "awaited", true),
  ];
  scriptRepository([stored("b1", 1)], {
    volumes,
    errors: ["w2 was down"],
    skipped: [{ source: "shop/cache", reason: "Excluded" }],
  });
  withNodes({ name: "w1", role: "worker", isExcluded: true }, { name: "w2", role: "worker" });
  await runEach("backup restore --from $DIR", ["--dry-run", "--no-start"]);
});
