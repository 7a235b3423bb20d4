/** What the first leader of a restored cluster does with the objects of the original cluster. */
import { expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { resourceReferences } from "#api/client/index.ts";
import { pinnedByAnnotation } from "#api/index.ts";
import { dataPaths } from "#app/config/index.ts";
import {
  backups,
  backupSchedules,
  type BackupStatus,
  restoredBackupAnnotation,
  restores,
  suspendedByRestoreAnnotation,
} from "#features/backup/api/index.ts";
import { adoptRestoredBackup } from "#features/backup/app/adopt-restored-backup.ts";
import { readPendingHostPaths, readPendingRestore, writePendingRestore } from "#features/backup/app/pending-restore.ts";
import { restoredBackup } from "#features/backup/app/restored-backup.host.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { backupOf, podSpecMounting } from "../../support/backup-objects.ts";
import { until } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { SharedApiServer } from "../controllers/stepper.ts";
import { nodeOf, volumeOf } from "../controllers/storage-objects.ts";
import { testBackupTarget } from "./harness.ts";
import { addBackup, bucket, savedVolume } from "./stored-backups.ts";

const api = new SharedApiServer();
const { deployments, nodes, persistentVolumes, secrets } = resourceReferences;
const secret = { password: btoa(" sesame"), AWS_KEY: btoa("new") };
const moved = { from: bucket, to: "s3:moved" };
const adopt = (status: Partial<BackupStatus> = {}) =>
  adoptRestoredBackup(api.client, { backup: backupOf(1, status), moved, secret }, "new");

test.each<[Record<string, string> | undefined, string]>([
  [undefined, " sesame"],
  [{}, " sesame"],
  [{ password: "other" }, " sesame"],
  [{ password: "sesame\n" }, "sesame\n"],
])("the Secret %j gets the password %j", async (stringData, password) => {
  if (stringData) await api.add(secrets, { metadata: { namespace: "kube-system", name: "backup" }, stringData });
  await adopt();
  expect((await api.get(secrets, "backup", "kube-system")).data).toEqual({ ...secret, password: btoa(password) });
  expect(await api.names(restores)).toEqual([]);
});

test("suspends all schedules, and marks those that were active", async () => {
  await api.add(backupSchedules, {
    metadata: { name: "active" },
    spec: { schedule: "@daily", target: testBackupTarget(bucket) },
  });
  await api.add(backupSchedules, {
    metadata: { name: "paused" },
    spec: { schedule: "@daily", target: testBackupTarget("nodes"), suspend: true },
  });
  await adopt();
  const { items } = await api.client.list(backupSchedules, {});
  expect(
    items.map(({ metadata, spec }) => [
      spec.suspend,
      spec.target.location,
      metadata.annotations?.[suspendedByRestoreAnnotation],
    ]),
  ).toEqual([
    [true, moved.to, "b1"],
    [true, "nodes", undefined],
  ]);
});

test("finishes the restored backup at its new location, and neither continues nor discards any other", async () => {
  const partsIn = (location: string) => {
    const copies = [
      { location: "node:m2", snapshotId: "1" },
      { location, snapshotId: "2" },
    ];
    return {
      state: copies,
      objects: copies,
      images: copies,
      lostCopies: copies,
      repositories: [{ location, name: "m1" }],
      volumes: [savedVolume("db", { copies })],
    };
  };
  await addBackup(api, "b0", { status: { phase: "Failed", uncheckedRepositories: [{ name: "m1" }] } });
  for (const name of ["b1", "running"]) await addBackup(api, name, { status: { phase: "Running", message: "saving" } });
  await addBackup(api, "discarded", { spec: { discard: true } });
  await adopt(partsIn(bucket));

  const inherited = {
    metadata: { annotations: { [restoredBackupAnnotation]: "b1" } },
    spec: { target: { location: moved.to } },
  };
  const { items } = await api.client.list(backups, {});
  expect(items).toMatchObject([
    { ...inherited, status: { phase: "Failed", state: [], volumes: [], uncheckedRepositories: [] } },
    inherited,
  ]);
  expect(items[1]?.status).toEqual({
    phase: "Completed",
    sequence: 1,
    uncheckedRepositories: [],
    ...partsIn(moved.to),
  });
});

test("replaces the old Restores with one for each group, each host path and the images, only once", async () => {
  const volumes = [
    savedVolume("db"),
    savedVolume("wiki"),
    savedVolume("log", { group: "db" }),
    savedVolume("nfs", { external: true }),
    savedVolume("path", { hostPath: { path: "/srv" } }),
  ];
  for (const { name } of volumes) await api.add(persistentVolumes, volumeOf(name));
  await api.add(restores, { metadata: { name: "old" }, spec: { backupName: "b0", images: true } });
  const status = { volumes: [savedVolume("deleted"), ...volumes], images: [{ location: bucket, snapshotId: "1" }] };
  await adopt(status);
  const { items } = await api.client.list(restores, {});
  expect(items.map(({ metadata, spec }) => `${metadata.name} ${JSON.stringify(spec)}`)).toMatchSnapshot();
  await adopt(status);
  expect((await api.client.list(restores, {})).items).toEqual(items);
});

test.each([
  ["moves a Compose service that only reads from a lost node", true, "gone", "/srv:ro", "new"],
  ["leaves a service that writes to its node", true, "gone", "/srv", "gone"],
  ["leaves a service whose node exists", true, "m1", "/srv:ro", "m1"],
  ["leaves a workload that the user has pinned", false, "gone", "/srv:ro", "gone"],
])("%s", async (_, isCompose, nodeName, mount, expected) => {
  await api.add(nodes, nodeOf("m1"));
  const labels = { app: "web" };
  const template = { metadata: { labels }, spec: { nodeName, ...podSpecMounting("/opt:ro", mount) } };
  await api.add(deployments, {
    metadata: { name: "web", ...(isCompose && { annotations: { [pinnedByAnnotation]: "/srv" } }) },
    spec: { selector: { matchLabels: labels }, template },
  });
  await adopt();
  expect((await api.get(deployments, "web")).spec.template.spec?.nodeName).toBe(expected);
});

test("a pending restore holds back its host paths, and is reported and retried until it is adopted", async () => {
  const world = createFakeWorld();
  const directory = testDirectory();
  const paths = dataPaths(directory);
  const start = () =>
    restoredBackup.descriptor.start(
      {
        world,
        paths,
        config: { nodeName: "new" },
        apiServer: { clientFor: () => api.client },
      } as never,
      {} as never,
    );
  await start();
  expect([world.pendingTimers, readPendingHostPaths(paths.pendingRestore)]).toEqual([0, []]);

  writeFileSync(paths.pendingRestore, "damaged");
  expect(() => readPendingHostPaths(paths.pendingRestore)).toThrow(paths.pendingRestore);
  const { value } = await start();
  await world.advance(1_000);
  expect(restoredBackup.descriptor.health?.(value)).toEqual({
    code: "RestoreIncomplete",
    detail: expect.stringContaining("volumes and images are not restored yet: "),
  });

  const pending = {
    backup: backupOf(1, { volumes: [savedVolume("db"), savedVolume("path", { hostPath: { path: "/srv" } })] }),
    moved,
    secret,
  };
  writeFileSync(`${directory}/keys`, "");
  writePendingRestore(paths, pending, `${directory}/keys`);
  expect(readPendingRestore(paths.pendingRestore)).toMatchObject(pending);
  expect(readPendingHostPaths(paths.pendingRestore)).toEqual(["/srv"]);
  await world.advance(1_000);
  await until(() => !existsSync(paths.pendingRestore));
  expect([restoredBackup.descriptor.health?.(value), world.pendingTimers, await api.names(restores)]).toEqual([
    undefined,
    0,
    ["b1-path-1"],
  ]);
});
