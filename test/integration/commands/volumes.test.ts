import { expect } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations, localVolumeInventories, volumeMoves, rewindsOf } from "#api/index.ts";
import { backupRules, backups, savedPathAnnotation } from "#features/backup/api/index.ts";
import { dryRuns, formats, helpTranscript, note, reply, run, runEach, transcript } from "./harness.ts";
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
  pods,
  remove,
  savedVolume,
  setStatus,
  volumes,
} from "./objects.ts";
import { inTurn } from "./surroundings.ts";

helpTranscript("volume list", "volume move", "volume restore", "volume accept", "volume delete");

const directory = (name: string, more = {}) => ({ kind: "localVolumes", name, ...more });

/** The volume `db` is present on m1, and `lost` is on a node that is down. The other directories have no volume. */
async function addVolumes(): Promise<void> {
  await addNodes();
  await addVolume("db", "m1");
  await addVolume("lost", "down");
  const inventories = {
    m1: [directory("pv-db"), directory("stray"), directory("snapshot", { kind: "localSnapshots" })],
    m2: [directory("old", { claim: "default-2/db", capacityBytes: 2 ** 31 }), directory("spare")],
    down: [directory("stray")],
  };
  for (const [node, directories] of Object.entries(inventories))
    await add(localVolumeInventories, node, { spec: { directories } });
  reply({ "GET /apis/snapshot.storage.k8s.io/v1/volumesnapshotcontents": { metadata: {}, items: [] } });
}

transcript("volume list shows each kind of volume with its backup", async () => {
  await run("volume list");
  await addVolumes();
  await runEach("volume list -n default", formats);
  await addVolume("shared", "m1", { nfs: { server: "nas", path: "/a" } });
  await addVolume("raw", "m1", { volumeMode: "Block", csi: { driver: "san", volumeHandle: "1" } });
  await addVolume("unpinned", "m1", { hostPath: { path: "/srv/any" }, nodeAffinity: undefined });
  await addPod("app", "m1", "/srv/a", "/srv/b", "/srv/c");
  await add(backupRules, "a", { spec: { source: "m1:/srv/a", action: "Include" } });
  await add(backupRules, "b", { spec: { source: "m1:/srv/b", action: "Exclude" } });
  await addBackup("past", 5, { volumes: [savedVolume("db")] });
  await addBackup("future", -5, { volumes: [savedVolume("lost")] });
  await run("volume list");
});

transcript("a restored volume counts its source's backup as its own, but only for the same claim", async () => {
  await addNodes();
  await addBackup("b1", 5, {
    volumes: ["db", "recreated"].map((name) => savedVolume(name, { name: `old-${name}` })),
  });
  const { metadata } = await client.get(backups, { name: "b1" });
  for (const name of ["db", "copy", "recreated"]) await addVolume(name, "m1");
  for (const name of ["pv-db", "pv-copy"])
    await change(volumes, name, {
      metadata: { annotations: { "local.kubun.dev/restored-from": `${metadata.uid}/old-db` } },
    });
  await run("volume list");
});

transcript("volume delete removes only a directory that still belongs to no volume after the question", async () => {
  await addVolumes();
  reply({
    "DELETE /api/v1/nodes/m2/proxy/localVolumes/old": {},
    "DELETE /api/v1/nodes/m1/proxy/localSnapshots/snapshot": {},
  });
  await runEach("volume delete", [
    "down/pv-lost",
    "m1/old",
    "m1/stray",
    "m2/old --dry-run -o json",
    "m2/old --yes",
    "m1/snapshot --yes",
  ]);
  const ask = () =>
    change(volumes, "pv-db", { metadata: { annotations: { [localVolumeAnnotations.directory]: "stray" } } }).then(
      () => "y",
    );
  await run("volume delete m1/stray", { io: { canAsk: true, ask } });
});

transcript("volume accept prints the node's answer without its control characters", async () => {
  await addNodes();
  await runEach("volume accept", ["db", "m9:/mnt", "m1:/mnt", "m1:/other"], {
    "PUT /api/v1/nodes/m1/proxy/acceptedPaths": inTurn(["accepted /mnt", "accepted /mnt/\x1b[2J"], []),
  });
});

transcript("volume move follows the move, and deletes it only if it was refused before it chose a node", async () => {
  await addVolumes();
  await addClaim("pending");
  await addClaim("thief", { volumeName: "pv-db" });
  await runEach("volume move", [
    "pending",
    "thief",
    "db --to down",
    "db --dry-run",
    "db --to m2 --dry-run",
    "db --to m2 --force --dry-run -o json",
  ]);
  for (const end of [
    undefined,
    { phase: "Failed", message: "no node fits" },
    { phase: "Failed", message: "m2 is full", targetNodeName: "m2" },
    { phase: "Succeeded", targetNodeName: "m2" },
  ])
    await run("volume move db --to m2", { meanwhile: [advance(volumeMoves, end)] });
  await add(volumeMoves, "pv-lost", { spec: { volumeName: "pv-lost", sourceNodeName: "down", targetNodeName: "m2" } });
  await runEach("volume move lost", ["--to m1", "-o json"], {
    meanwhile: [advance(volumeMoves, { phase: "Succeeded", targetNodeName: "m2" })],
  });
});

transcript("volume restore refuses contradicting flags, unusable directories and busy volumes", async () => {
  await addVolumes();
  await runEach("volume restore db", [
    "--backup b1 --empty",
    "--directory m2/old --empty",
    "--empty --path /a",
    "--directory m2/old --node m2",
    "--directory m1/snapshot",
    "--directory down/stray",
    "--directory down/pv-lost",
    "--empty --node m9",
  ]);
  await runEach("volume restore", ["none --empty", "lost --empty", "lost --directory down/pv-lost"]);
  await addPod("app", "m1", "db");
  await addPod("bare", "m1", "db");
  await runEach("volume restore db --empty", ["", "--force"]);
  await change(volumes, "pv-db", { metadata: { annotations: { [localVolumeAnnotations.moving]: "1" } } });
  await run("volume restore db --empty --force");
});

transcript("a directory becomes a retained volume for a claim that has none", async () => {
  await addVolumes();
  await addClaim("pending");
  await addClaim("named", { volumeName: "chosen" });
  await runEach("volume restore new --directory m1/stray", [...dryRuns, ""]);
  await runEach("volume restore", ["pending --directory m2/old", "named --directory m2/spare"]);
});

transcript("a volume switches to other files, and only its own pods restart", async () => {
  await addVolumes();
  await addPod("app", "m1", "db");
  await addPod("bare-unrelated", "m1");
  await addPod("bare-stopping", "m1");
  await remove(pods, "default/bare-stopping", 30);
  await runEach("volume restore db --directory m2/old", ["--dry-run -o json", "--yes", "--yes"], {
    meanwhile: [() => remove(pods, "default/app")],
  });

  note("The files on a lost node need no question.");
  await addPod("new", "m1", "lost");
  await addPod("stranded", "down", "lost");
  await addVolume("orphan", "deleted");
  await addPod("waiting", "down", "orphan");
  await runEach("volume restore --empty --node m2", ["lost", "orphan", "orphan"], {
    meanwhile: [() => remove(pods, "default/new")],
  });
});

transcript("going back to the former files withdraws the report that they were replaced", async () => {
  await addVolumes();
  await change(volumes, "pv-db", { metadata: { annotations: { [localVolumeAnnotations.used]: "once" } } });
  for (const location of ["m2/old", "m1/pv-db"]) await run(`volume restore db --directory ${location} --yes`);
  const claim = await client.get(resourceReferences.persistentVolumeClaims, { namespace: "default", name: "db" });
  expect(rewindsOf(claim).map((each) => each.directory)).toEqual(["m2/old"]);
});

transcript("newer files get a claim with the former constraints, and an error says how to release them", async () => {
  await addVolumes();
  const { newerFiles, podConstraints } = localVolumeAnnotations;
  await change(volumes, "pv-db", { metadata: { annotations: { [newerFiles]: "m2/spare", [podConstraints]: "[{}]" } } });
  await addClaim("saved", { volumeName: "pv-saved" });
  await run("volume restore saved --directory m2/spare");
  await setStatus(volumes, "pv-saved", { phase: "Released" });
  await run("volume delete m2/spare --yes");
});

transcript("--replicate says what it does, and does it only once", async () => {
  await addVolumes();
  await run("volume move db --replicate --dry-run");
  await change(volumes, "pv-db", {
    metadata: { annotations: { [localVolumeAnnotations.directory]: "replicated.db" } },
  });
  await run("volume move db --replicate");
  note("Its pod also uses a volume that is not replicated.");
  await addVolume("logs", "m1");
  await addPod("app", "m1", "db", "logs");
  await run("volume move db --replicate --dry-run");
});

transcript("--empty lets pods start without a host path that waits for its backup", async () => {
  await add(backupRules, "a", { spec: { source: "m1:/a", action: "Include" } });
  await add(backupRules, "b", {
    metadata: { annotations: { [savedPathAnnotation]: "/b" } },
    spec: { source: "m1:/b", action: "Include" },
  });
  await run("volume restore m1:/a --empty");
  await runEach("volume restore m1:/b --empty", [...dryRuns, "", ""]);
});

transcript("a claim can be named as volume list prints it", async () => {
  await addVolumes();
  await runEach("volume", ["move default/db -n other --dry-run", "restore default/db -n other --empty --dry-run"]);
});
