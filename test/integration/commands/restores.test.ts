import { composeProjectLabel } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations } from "#api/index.ts";
import { suspendedByRestoreAnnotation } from "#features/backup/api/backups.ts";
import { backups, restores } from "#features/backup/api/index.ts";
import { dryRuns, helpTranscript, note, run, runEach, transcript } from "./harness.ts";
import {
  add,
  addBackup,
  addClaim,
  addNodes,
  addPod,
  addVolume,
  advance,
  change,
  client,
  copy,
  namespaces,
  pods,
  remove,
  savedVolume,
  setStatus,
  volumes,
} from "./objects.ts";
import { refusal } from "./surroundings.ts";

helpTranscript("backup restore");

const success = { phase: "Succeeded", node: "m2", message: "all done" };
const succeeds = { meanwhile: [advance(restores, success)] };
const fails = { meanwhile: [advance(restores, { phase: "Failed", error: "no\nspace" })] };

transcript("backup restore needs one kind of restore, and a valid namespace name", () =>
  runEach("backup restore", [
    "",
    "--from /mnt -n shop",
    "--from /mnt --claim db",
    "--from /mnt --as copy",
    "-n Shop",
    "-n shop --as a-",
    `-n ${"a".repeat(64)}`,
    "-n a",
  ]),
);

transcript("the user chooses between a damaged backup and an older intact one", async () => {
  const lost = { ...copy, snapshotId: "lost" };
  await addBackup("lost", 1, { objects: [lost], lostCopies: [lost] });
  await addBackup("empty", 2);
  await addBackup("damaged", 3, { objects: [copy], verification: { error: "bad pack" } });
  await runEach("backup restore -n shop", dryRuns);
  await addBackup("intact", 4, { objects: [lost, copy], lostCopies: [lost] });
  await runEach("backup restore -n shop --dry-run", ["", "damaged", "intact", "lost"]);
  await addBackup("newest", 0, { objects: [copy] });
  await run("backup restore -n shop --dry-run");
});

transcript("a namespace is restored only if its objects and all of its volumes are", async () => {
  await addBackup("b1", 1, { objects: [copy] });
  const template = { spec: { restartPolicy: "Never", containers: [{ name: "c", image: "app" }] } };
  for (const [name, project] of Object.entries({ a: "blog", b: "shop", c: "shop", d: undefined })) {
    const labels = { [composeProjectLabel]: project };
    const metadata = { namespace: "default", labels, annotations: { [suspendedByRestoreAnnotation]: "true" } };
    await add(resourceReferences.jobs, name, { metadata, spec: { suspend: true, template } });
  }
  await run("backup restore -n default", {
    meanwhile: [
      advance(restores, { phase: "Restoring", message: "reading" }),
      advance(restores, { error: "m2 is down" }),
      advance(restores, { ...success, warnings: ["a port changed"] }),
    ],
  });
  await run("backup restore -n shop --as default", succeeds);
  await run("backup restore -n shop --as default", {
    ...succeeds,
    "GET /api/v1/namespaces/default/pods": refusal(403, "Forbidden"),
  });
  await run("backup restore -n shop", {
    meanwhile: [advance(restores, { ...success, warnings: ["a port changed", "Pod web was not restored: denied"] })],
  });
  await run("backup restore -n shop", { meanwhile: [advance(restores)] });

  note("An interrupted command has left its restore running, and one of its volumes has failed.");
  const images = { backupName: "b1", images: true };
  await add(restores, "another", { spec: images });
  await add(restores, "earlier", {
    spec: { backupName: "b1", policy: "Always", namespace: { source: "shop", name: "shop" } },
  });
  const { uid } = (await client.get(restores, { name: "earlier" })).metadata;
  for (const [name, owners] of Object.entries({ own: ["1", uid], foreign: ["1"] })) {
    const ownerReferences = owners.map((each) => ({
      apiVersion: "kubun.dev/v1",
      kind: "Restore",
      name: "owner",
      uid: each,
    }));
    await add(restores, name, {
      metadata: { ownerReferences },
      spec: images,
      status: { phase: "Failed", error: "no space" },
    });
  }
  await run("backup restore -n shop", succeeds);
  await add(restores, "later", { spec: { backupName: "b1", namespace: { source: "shop", name: "shop" } } });
  await run("backup restore -n shop -o json", succeeds);
});

transcript("a claim without a volume gets a new one, preferably from a volume that was in use", async () => {
  await addNodes();
  await add(namespaces, "shop");
  await addClaim("pending");
  await addBackup("unrelated", 1, { volumes: [savedVolume("other")] });
  await addBackup("b1", 2, {
    volumes: [
      savedVolume("db", { name: "former", released: true }),
      savedVolume("db"),
      savedVolume("pending", { released: true }),
    ],
  });
  await runEach(
    "backup restore --claim db",
    [...dryRuns, "--node down", "unrelated", "--as shop/copy --node m2"],
    succeeds,
  );
  await runEach("volume restore", ["pending", "db", "shop/db", "db --backup unrelated"], succeeds);
});

transcript("a claim that changes its node takes the other volumes of its pods along", async () => {
  await addNodes();
  for (const name of ["db", "logs", "wal"]) await addVolume(name, "m1");
  await addVolume("lost", "down");
  await addVolume("orphan", "deleted");
  await addVolume("shared", "m1", { nfs: { server: "nas", path: "/a" } });
  await addPod("app", "m1", "db", "logs", "wal");
  await addPod("bare", "m1", "logs");
  await addBackup("partial", 2, { volumes: [savedVolume("db")] });
  await addBackup("full", 1, {
    volumes: [
      savedVolume("db", { name: "former" }),
      ...["db", "logs", "wal", "lost", "orphan"].map((name) => savedVolume(name)),
    ],
  });
  await runEach("volume restore", [
    "shared",
    "orphan",
    "db",
    "db --node m1 --dry-run",
    "db --node m2 --backup partial",
    "db --node m2",
    "db --node m2 --force --dry-run -o json",
  ]);
  await run("volume restore lost --yes", succeeds);

  note("Only a successful restore waits for the old pods to stop.");
  await addPod("unrelated", "m1");
  for (const name of ["bare", "unrelated"]) await remove(pods, `default/${name}`, 30);
  await run("volume restore db --node m2 --force --yes", fails);
  await run("volume restore db --node m2 --force --yes", {
    meanwhile: [...succeeds.meanwhile, () => remove(pods, "default/bare")],
  });
});

transcript("a restore says how to get back the files that it has set aside", async () => {
  await addNodes();
  await addVolume("db", "m1");
  await addBackup("b1", 1, { volumes: [savedVolume("db")] });
  const annotations = { [localVolumeAnnotations.setAside]: "m1/older,m1/pv-db" };
  const setAside = () => change(volumes, "pv-db", { metadata: { annotations } });
  await run("volume restore db --yes", { meanwhile: [() => setAside().then(advance(restores, success))] });
});

const savedPath = (node: string, path: string, more = {}) =>
  savedVolume("", { name: `${node}:${path}`, claim: "", node, hostPath: { path }, ...more });

transcript("a host path is restored where the user says, and restarts only the pods that use it", async () => {
  await addNodes();
  await addBackup("unrelated", 1);
  await addBackup("b1", 2, {
    volumes: [
      savedVolume("db", { node: "m2" }),
      savedPath("old", "/", { name: "nfs://nas/a", hostPath: undefined }),
      savedPath("old", "/opt/a", { name: "pv", claim: "a/b" }),
      savedPath("m1", "/srv/a"),
      savedPath("old", "/opt/a"),
    ],
  });
  await runEach("volume restore --dry-run -o json", [
    "m1:/srv/a",
    "m2:/srv/a",
    "m2:/opt/a",
    "old:/opt/a",
    "db --path /srv//b/",
    "db --path b",
    "db --path /proc",
    "nfs://nas/a",
    "nfs://nas/b",
    "nfs://nas/a --path /srv/b --node m2",
  ]);

  await addPod("app", "m1", "/srv/a");
  await addPod("bare-elsewhere", "down", "/srv/a");
  await addPod("bare-unrelated", "m1", "/srv/b");
  await run("volume restore m1:/srv/a");
  await addPod("bare-user", "m1", "/opt", "/srv");
  await runEach("volume restore m1:/srv/a", ["", "--node m2"]);
  await remove(pods, "default/app", 30);
  await run("volume restore m1:/srv/a --force --yes", fails);
  await run("volume restore m1:/srv/a --force --yes", {
    meanwhile: [...succeeds.meanwhile, () => remove(pods, "default/app")],
  });
});

transcript("a claim that is bound to a directory is restored to its volume's path, never to the backup's", async () => {
  await addNodes();
  await addVolume("media", "m2", { hostPath: { path: "/srv/media" } });
  await addVolume("orphan", "deleted", { hostPath: { path: "/srv/orphan" } });
  await addClaim("thief", { volumeName: "pv-media" });
  await addBackup("b1", 1, { volumes: [savedVolume("orphan"), savedVolume("media", { hostPath: { path: "/root" } })] });
  await addPod("bare-unrelated", "m2");
  await runEach("volume restore --dry-run -o json", ["media", "orphan", "thief"]);
  await addPod("bare", "m2", "media");
  await runEach("volume restore media --dry-run", ["", "--path /srv/copy"]);
  note("The volume belonged to another namespace when it was saved.");
  await setStatus(backups, "b1", { volumes: [savedVolume("media", { claim: "shop/media" })] });
  await run("volume restore media --force --dry-run");
});
