/**
 * Completes `agent backup restore` in the new cluster. The restored store was saved while its backup was still running,
 * so this module marks that backup as finished. It also creates Restores for the volumes and images. All writes are
 * idempotent.
 */
import * as v from "valibot";
import { type Client, ignoreAlreadyExists, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { type Draft, hostMountsOf, isWriteRejected, pinnedByAnnotation } from "#api/index.ts";
import { dictionary, opaqueObject } from "#lib/base/schema/index.ts";
import {
  backupSecretNamespace,
  isBackupFinished,
  restoredBackupAnnotation,
  suspendedByRestoreAnnotation,
} from "../api/backups.ts";
import { type Backup, backups, backupSchedules, type BackupStatus } from "../api/kinds/backup.ts";
import { damagedRepositories } from "../api/kinds/damaged-repository.ts";
import { type Restore, restores } from "../api/kinds/restore.ts";
import { pinnedNodeOf, repinPodSpec } from "../controllers/restore/repin.ts";

export const restoredBackupSchema = v.object({
  /** The Backup object as the restored snapshot has it. A backup takes that snapshot last, after saving the volumes. */
  backup: opaqueObject<Backup>(),
  /** Set if the backups written to target `from` were found at target `to`. */
  moved: v.optional(v.object({ from: v.string(), to: v.string() })),
  /** The password and credentials that opened the repository, in base64. */
  secret: dictionary(v.string()),
});
export type RestoredBackup = Readonly<v.InferOutput<typeof restoredBackupSchema>>;

const merge = { type: "merge" } as const;

/**
 * @param client must have administrator permissions
 * @param nodeName the node that the backup was restored to
 */
export async function adoptRestoredBackup(
  client: Client,
  { backup, moved, secret }: RestoredBackup,
  nodeName: string,
): Promise<void> {
  const { name: backupName = "" } = backup.metadata;
  const locationOf = (location: string) => (location === moved?.from ? moved.to : location);
  const secretName = { namespace: backupSecretNamespace, name: backup.spec.target.secretName };
  const stored = await undefinedIfNotFound(client.get(resourceReferences.secrets, secretName));
  // Node passwords are derived from the exact bytes in the stored Secret. Those may include whitespace, which the CLI
  // trims.
  const password = stored?.data?.["password"];
  const isSame = password !== undefined && atob(password).trim() === atob(secret["password"] ?? "").trim();
  const data = isSame ? { ...secret, password } : secret;
  if (stored) await client.patch(resourceReferences.secrets, secretName, { data }, merge);
  else await client.create(resourceReferences.secrets, { metadata: secretName, data });

  for (const { metadata, spec } of (await client.list(backupSchedules, {})).items) {
    const annotations = spec.suspend ? {} : { [suspendedByRestoreAnnotation]: backupName };
    const patch = {
      metadata: { annotations },
      spec: { suspend: true, target: { location: locationOf(spec.target.location) } },
    };
    await client.patch(backupSchedules, { name: metadata.name }, patch, merge);
  }
  for (const { metadata, spec } of (await client.list(damagedRepositories, {})).items) {
    const patch = {
      spec: { location: locationOf(spec.location), target: { location: locationOf(spec.target.location) } },
    };
    await client.patch(damagedRepositories, { name: metadata.name }, patch, merge);
  }
  for (const each of (await client.list(backups, {})).items) {
    const name = { name: each.metadata.name };
    const status = name.name === backupName ? backup.status : each.status;
    // The original cluster may still be running. The restored cluster must not continue that cluster's backups or
    // delete their data.
    if (each.spec.discard || !isBackupFinished({ ...each, ...(status && { status }) }))
      await client.delete(backups, name);
    else {
      const metadata = { annotations: { [restoredBackupAnnotation]: backupName } };
      const spec = { target: { location: locationOf(each.spec.target.location) } };
      await client.patch(backups, name, { metadata, spec }, merge);
      await client.patch(
        backups,
        name,
        { status: { ...withLocations(status!, locationOf), message: null } },
        { ...merge, subresource: "status" },
      );
    }
  }

  const { volumes = [], images = [] } = backup.status!;
  const present = new Set(
    (await client.list(resourceReferences.persistentVolumes, {})).items.map(({ metadata }) => metadata.name),
  );
  const groups = Map.groupBy(
    volumes.filter(({ name, hostPath, external }) => present.has(name) && !hostPath && !external),
    ({ group }) => group,
  );
  const wanted: Draft<Restore>[] = Array.from(groups.values(), (group, index) => ({
    metadata: { name: `${backupName}-${index + 1}` },
    spec: { backupName, policy: "Missing", volumes: group.map(({ name }) => ({ source: name, volumeName: name })) },
  }));
  for (const [index, { name: source, hostPath }] of volumes.filter((each) => each.hostPath).entries()) {
    const spec = { backupName, policy: "Missing", hostPath: { source, path: hostPath!.path } } as const;
    wanted.push({ metadata: { name: `${backupName}-path-${index + 1}` }, spec });
  }
  if (images.length > 0)
    wanted.push({ metadata: { name: `${backupName}-images` }, spec: { backupName, policy: "Missing", images: true } });
  for (const { metadata } of (await client.list(restores, {})).items) {
    if (!wanted.some((each) => each.metadata.name === metadata.name))
      await undefinedIfNotFound(client.delete(restores, { name: metadata.name }));
  }
  for (const restore of wanted) await ignoreAlreadyExists(client.create(restores, restore));
  await moveReaders(client, nodeName);
}

/**
 * Moves the Compose services that a read-only mount, such as /etc/localtime, pins to a node that is gone. No backup
 * contains such a path, so no Restore moves them. A service that writes to a host path moves only with its data.
 */
async function moveReaders(client: Client, to: string): Promise<void> {
  const { deployments, nodes } = resourceReferences;
  const present = new Set([to, ...(await client.list(nodes, {})).items.map(({ metadata }) => metadata.name)]);
  for (const deployment of (await client.list(deployments, {})).items) {
    const { template } = deployment.spec;
    const from = deployment.metadata.annotations?.[pinnedByAnnotation] && pinnedNodeOf(template.spec);
    if (!from || present.has(from) || hostMountsOf(template.spec).some(({ isWritable }) => isWritable)) continue;
    const spec = repinPodSpec(template.spec, { from, to })!;
    const moved = { ...deployment, spec: { ...deployment.spec, template: { ...template, spec } } };
    await client.update(deployments, moved).catch((error: unknown) => {
      // One Deployment must not hold up the restore. `agent status` reports that its node is missing.
      if (!isWriteRejected(error)) throw error;
    });
  }
}

function withLocations(status: BackupStatus, locationOf: (location: string) => string): BackupStatus {
  const moved = <T extends { readonly location: string }>(all: readonly T[] = []) =>
    all.map((each) => ({ ...each, location: locationOf(each.location) }));
  return {
    ...status,
    repositories: moved(status.repositories),
    lostCopies: moved(status.lostCopies),
    ...(status.damagedCopies && { damagedCopies: moved(status.damagedCopies) }),
    uncheckedRepositories: [],
    state: moved(status.state),
    objects: moved(status.objects),
    images: moved(status.images),
    volumes: (status.volumes ?? []).map((volume) => ({ ...volume, copies: moved(volume.copies) })),
  };
}
