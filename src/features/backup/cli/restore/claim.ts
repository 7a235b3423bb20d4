/** Restores one PersistentVolumeClaim into the running cluster. */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  formerDirectoriesOf,
  isConditionTrue,
  keyOf,
  localDirectoryOf,
  localVolumeNodeOf,
  usesVolume,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { describeSetAside, localVolumeOf } from "#cli/commands/index.ts";
import { awaitStoppedPods, checkNodeIsReady, openSession } from "#cli/connection/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import { claimOfVolume, latestCopyOf, savedVolumeOf } from "../../api/backup-sources.ts";
import { compareBackups, latestVolumeCopies, restorableVolumes } from "../../api/backups.ts";
import { type Backup, type BackedUpVolume, backups } from "../../api/kinds/backup.ts";
import type { Restore } from "../../api/kinds/restore.ts";
import { findBackup } from "../backups.ts";
import { newClaim } from "./new-claim.ts";
import { chooseBackup, describeBackup, type PartialRestoreOptions, reportRestores, runRestore } from "./run.ts";
import { planVolumeRestore } from "../../api/volume-restore.ts";

const { nodes, persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;

/** The claim's existing files are set aside, never deleted. */
export async function planClaimRestore(
  io: Io,
  claimName: string,
  backupName: string | undefined,
  options: PartialRestoreOptions,
): Promise<Plan> {
  const { client, namespace: sourceNamespace } = await openSession(io, options);
  await checkNodeIsReady(client, options.node);
  const source = `${sourceNamespace}/${claimName}`;
  const [name = "", namespace = sourceNamespace] = (options.as ?? claimName).split("/").reverse();
  const claim = await undefinedIfNotFound(client.get(claims, { namespace, name }));
  const volume = claim && (await localVolumeOf(client, claim));
  // The backup may also contain a volume left over from an earlier claim with the same name.
  const savedIn = (from: Backup) => {
    const named = restorableVolumes(from).filter((each) => each.claim === source);
    const own = volume && savedVolumeOf(volume, from);
    return named.find((each) => each === own) ?? named.find((each) => !each.released) ?? named[0];
  };
  // Default to the copy that `agent status` reports. Newer backups contain only earlier volumes of the claim.
  const reported =
    backupName === undefined && volume && claimOfVolume(volume) === source
      ? latestCopyOf(volume, latestVolumeCopies((await client.list(backups, {})).items))
      : undefined;
  const fits = (each: Backup) => savedIn(each) !== undefined && compareBackups(each, reported?.backup ?? each) <= 0;
  const choose = options.partial ? findBackup : chooseBackup;
  const backup = await choose(client, backupName, fits, `the claim ${source}`);
  const saved = savedIn(backup)!;
  const spec = {
    backupName: backup.metadata.name,
    ...(options.node && { node: options.node }),
    ...(options.partial && { partial: true }),
  };
  const restored = (restore: Restore) =>
    `persistentvolumeclaim/${name} was ${restore.status?.warnings?.length ? "partially " : ""}restored from ${describeBackup(backup)} on ${restore.status!.node}\n`;

  if (volume === undefined) {
    const text = `This gives the claim ${namespace}/${name} a new volume with the files from ${describeBackup(backup)}.\n`;
    return {
      interaction: "quiet",
      describe: () => ({ text, data: { ...spec, namespace, claims: [name] } }),
      async apply(print) {
        const receiver = claim ?? (await client.create(claims, newClaim({ namespace, name }, saved)));
        const destination = { volumeName: await volumeNameFor(client, receiver), claimUid: receiver.metadata.uid };
        const restore = await runRestore(io, client, { ...spec, volumes: [{ source: saved.name, ...destination }] });
        return reportRestores(io, [restore], print, restored(restore));
      },
    };
  }

  const { wanted, others, text } = await planReplacement(client, { volume, saved, backup }, options);
  const otherClaims = others.map((each) => each.spec.claimRef!.name);
  for (const other of otherClaims)
    io.error(`Warning: this also restores the claim ${other}, because all volumes of a pod must be on one node\n`);
  return {
    interaction: "confirm",
    describe: () => ({ text, data: { ...spec, namespace, claims: [name, ...otherClaims] } }),
    async apply(print) {
      const restore = await runRestore(io, client, { ...spec, volumes: wanted });
      if (restore.status!.phase === "Succeeded")
        await awaitStoppedPods(
          io,
          client,
          (pod) => [volume, ...others].some((each) => usesVolume(pod, each)),
          namespace,
        );
      let report = restored(restore) + (await describeFormerFiles(client, volume));
      for (const other of others) {
        report += `persistentvolumeclaim/${other.spec.claimRef!.name} was restored with it\n`;
        report += await describeFormerFiles(client, other);
      }
      return reportRestores(io, [restore], print, report);
    },
  };
}

/** `former` is the volume as it was before the restore. */
async function describeFormerFiles(client: Client, former: PersistentVolume): Promise<string> {
  const location = `${localVolumeNodeOf(former)}/${localDirectoryOf(former)}`;
  const volume = await undefinedIfNotFound(client.get(volumes, { name: former.metadata.name }));
  const { namespace = "", name = "" } = former.spec.claimRef!;
  return volume && formerDirectoriesOf(volume, "setAside").includes(location)
    ? describeSetAside(namespace, name, location)
    : `If its former files in ${location} come back, they are kept but not mounted.\n`;
}

/**
 * Sets `volumeName` on the claim if needed, so that the provisioner does not create an empty volume in the meantime.
 */
async function volumeNameFor(client: Client, claim: PersistentVolumeClaim): Promise<string> {
  if (claim.spec?.volumeName) return claim.spec.volumeName;
  const named = { ...claim, spec: { ...claim.spec, volumeName: `pvc-${crypto.randomUUID()}` } };
  return (await client.update(claims, named)).spec.volumeName!;
}

async function planReplacement(
  client: Client,
  {
    volume,
    saved,
    backup,
  }: { readonly volume: PersistentVolume; readonly saved: BackedUpVolume; readonly backup: Backup },
  { node, force }: PartialRestoreOptions,
) {
  const oldNode = localVolumeNodeOf(volume);
  const isLost = !isConditionTrue(
    (await undefinedIfNotFound(client.get(nodes, { name: oldNode })))?.status?.conditions,
    "Ready",
  );
  const leaves = isLost || (node !== undefined && node !== oldNode);
  const [all, neighbours] = await Promise.all([
    client.list(volumes, {}),
    client.list(pods, { namespace: volume.spec.claimRef!.namespace! }),
  ]);
  const {
    replaced,
    wanted,
    unsaved,
    barePod: bare,
  } = planVolumeRestore({
    volume,
    backup,
    source: saved.name,
    changesNode: leaves,
    volumes: all.items,
    pods: neighbours.items,
  });
  if (unsaved !== undefined) {
    throw new UsageError(
      `a pod that uses this claim also uses the claim ${unsaved.spec.claimRef!.name}, which is not in the backup ${backup.metadata.name}; choose another backup`,
    );
  }
  if (bare !== undefined && !force) {
    throw new UsageError(`the pod ${keyOf(bare)} has no controller to recreate it; delete it first, or pass --force`);
  }
  const names = replaced.map(({ spec }) => spec.claimRef!.name).join(" and ");
  const risk = isLost
    ? ` Make sure that ${oldNode} is powered off. Otherwise its pods keep running, and their writes are set aside too.`
    : "";
  const text = `The pods that use ${names} will restart with the files from ${describeBackup(backup)}. The current files will be set aside.${risk}\n`;
  const others = replaced.filter((each) => each !== volume);
  return { wanted, others, text };
}
