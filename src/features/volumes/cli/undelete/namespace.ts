/** `agent undelete namespace`. It acts as its user, and can be repeated until it has deleted the record. */
import { type Client, ignoreAlreadyExists, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { readSavedObjects } from "#api/client/saved-objects/index.ts";
import {
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  deletedClaims,
  type DeletedNamespace,
  deletedNamespaces,
  keptImageNameOf,
  type KubeObject,
  savedClaimAnnotation,
} from "#api/index.ts";
import { restoredByAnnotation } from "#api/kubun/index.ts";
import { agentCommandFor } from "#api/problems/index.ts";
import { type Io, type Plan, UsageError, withProgress } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { describeRestoredAccess } from "#features/backup/controllers/restore/access.ts";
import { restoreObjects } from "#features/backup/controllers/restore/restore-objects.ts";
import { errorMessage } from "#lib/base/index.ts";
import { type FormerClaim, hasFiles } from "../../problems/deleted.ts";
import { type Deletions, formatMinute, matchesId, readDeletions, shortIdOf } from "./deletions.ts";
import { type NamespaceUndeletion, planNamespaceUndeletion } from "./namespace-plan.ts";
import { awaitBound, describeFiles, isUndeleted, markerOf, postponeExpiration, returnVolume } from "./return-volume.ts";

const { namespaces, persistentVolumeClaims, persistentVolumes } = resourceReferences;

const merge = { type: "merge" } as const;

export interface NamespaceToUndelete {
  readonly name: string;
  readonly id: string | undefined;
  readonly deletions: Deletions;
}

export async function planNamespace(io: Io, client: Client, wanted: NamespaceToUndelete): Promise<Plan> {
  const { name, deletions } = wanted;
  const record = chooseRecord(wanted);
  if (record === undefined) {
    const report = { text: `namespace/${name} is back already\n`, data: { namespace: name } };
    return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  const saved = await readSavedObjects(client, record).catch((error: unknown) => {
    throw new UsageError(`failed to read the saved objects of ${name}: ${errorMessage(error)}. ${claimsAdvice}`);
  });
  const { planned, claims } = planNamespaceUndeletion(saved, deletions.claims);
  const { name: id, uid, creationTimestamp } = record.metadata;
  const kept = claims.filter(({ former }) => former && hasFiles(former));
  const summary = { namespace: name, id, objects: planned.length, claims: kept.map((each) => each.name) };
  const text = `This brings back the namespace ${name} as it was on ${formatMinute(creationTimestamp!)}: ${planned.length} objects, and the files of ${kept.length} of its ${claims.length} claims with data.\n`;

  return {
    interaction: "quiet",
    describe: () => ({ text, data: summary }),
    async apply(print) {
      await postponeExpiration(io, client, deletedNamespaces, record);
      for (const { former } of kept)
        if (former!.record) await postponeExpiration(io, client, deletedClaims, former!.record);
      const context = { client, world: io, signal: io.signal };
      await restoreObjects(context, planned.slice(0, 1), markerOf(uid));
      const namespace = await client.get(namespaces, { name });
      if (namespace.metadata.annotations?.[restoredByAnnotation] !== markerOf(uid)) throw takenError(record);

      const missingImages = await returnImages(client, record, saved);
      const restored = await withProgress(io, "creating the objects", () =>
        restoreObjects(context, planned, markerOf(uid)),
      );
      const { returned, losses } = await returnVolumes(io, client, name, claims);
      await awaitBound(io, client, name, returned);
      const failures = [...restored.failures, ...losses, ...missingImages];
      const omissions = (record.status?.omissions ?? []).map(
        (each) => `this could not be saved at the deletion: ${each}`,
      );
      const left = await adoptDeletedClaims(client, id, namespace.metadata.uid);
      if (restored.failures.length === 0) await undefinedIfNotFound(client.delete(deletedNamespaces, { name: id }));

      const access = restored.created.flatMap((each) => describeRestoredAccess(each.wanted) ?? []);
      const warnings = [
        ...kept.flatMap(({ name: claim, former }) =>
          former!.files !== "Kept" ? `the files of the claim ${claim} ${describeFiles(former!)}` : [],
        ),
        ...access,
      ];
      const errors = [...failures, ...omissions];
      print({
        text: `namespace/${name} is ${errors.length > 0 ? "partly " : ""}back, with ${restored.uids.size} objects and the files of ${returned.length} ${returned.length === 1 ? "claim" : "claims"}\n`,
        data: { ...summary, objects: restored.uids.size, claims: returned, warnings, errors },
      });
      for (const each of warnings) io.error(`Warning: ${oneLine(each)}\n`);
      if (access.length > 0) io.error('What "agent user revoke" has revoked stays revoked.\n');
      for (const { claim, id: claimId } of left.filter(
        ({ claim }) => !claims.some((each) => each.name === claim.metadata.name),
      )) {
        const command = `agent undelete pvc ${claim.metadata.name} -n ${name} --id ${shortIdOf(claimId)}`;
        io.error(
          `The claim ${claim.metadata.name} was deleted before the namespace. To bring it back too: ${command}\n`,
        );
      }
      for (const each of errors) io.error(`Error: ${oneLine(each)}\n`);
      if (restored.failures.length > 0)
        io.error("Fix the causes, and run this command again to create the missing objects.\n");
      return errors.length > 0 ? 1 : 0;
    },
  };
}

const claimsAdvice =
  '"agent volume list" shows the files of its claims, and "agent volume restore --directory" gives them to new ones';

/** Returns undefined if an earlier run has finished. */
function chooseRecord({ name, id, deletions }: NamespaceToUndelete): DeletedNamespace | undefined {
  const live = deletions.liveNamespaces.get(name);
  const marker = live?.metadata.annotations?.[restoredByAnnotation];
  const records = deletions.namespaces.filter(
    ({ metadata, spec }) => spec.namespace === name && matchesId(metadata.name, id),
  );
  const interrupted = records.find(({ metadata }) => markerOf(metadata.uid) === marker);
  if (interrupted) return interrupted;
  const [record] = records;
  if (live && isUndeleted(live) && (id === undefined || record === undefined)) return undefined;
  if (record === undefined) {
    throw new UsageError(
      `no objects are kept for a deleted namespace ${name}; "agent undelete" lists what can be brought back. If it has a backup, "agent backup restore -n ${name}" restores that`,
    );
  }
  if (!record.status?.parts) {
    const cause = record.status?.error ?? "its deletion was forced";
    throw new UsageError(`the objects of ${name} could not be saved: ${cause}. ${claimsAdvice}`);
  }
  if (live) throw takenError(record);
  return record;
}

const takenError = ({ metadata, spec: { namespace } }: DeletedNamespace) =>
  new UsageError(
    `another namespace is named ${namespace} now, and gets none of the deleted data. Delete it, and run "agent undelete namespace ${namespace} --id ${shortIdOf(metadata.name)}"`,
  );

/** Gives the namespace's own images their names again. Returns a message for each one that is gone. */
async function returnImages(client: Client, record: DeletedNamespace, saved: readonly KubeObject[]): Promise<string[]> {
  const missing: string[] = [];
  for (const image of saved.filter(({ kind, metadata }) => kind === clusterImages.kind && !metadata.namespace)) {
    const {
      metadata: { name, annotations },
      spec,
    } = image as ClusterImage;
    const keptName = clusterImageNameOf(keptImageNameOf(spec.reference, record.metadata.name), spec.architecture);
    if (await undefinedIfNotFound(client.get(clusterImages, { name: keptName })))
      await ignoreAlreadyExists(client.create(clusterImages, { metadata: { name, annotations }, spec }));
    else missing.push(`the image ${spec.reference} is gone; build, push or load it again`);
  }
  return missing;
}

/** A claim whose files are gone keeps its pods waiting, so that none starts on an empty volume unasked. */
async function returnVolumes(io: Io, client: Client, namespace: string, claims: NamespaceUndeletion["claims"]) {
  const returned: string[] = [];
  const losses: string[] = [];
  for (const { name, volumeName, former } of claims) {
    const claim = await undefinedIfNotFound(client.get(persistentVolumeClaims, { namespace, name }));
    // Its creation has failed, which is reported.
    if (claim === undefined) continue;
    const command = (words: string) =>
      `"${agentCommandFor({ kind: "PersistentVolumeClaim", namespace, name }, words)}"`;
    const volume = await undefinedIfNotFound(client.get(persistentVolumes, { name: volumeName }));
    if (volume?.spec.claimRef?.uid === claim.metadata.uid) returned.push(name);
    else if (claim.spec.volumeName !== volumeName)
      losses.push(`the claim ${name} has been created again with other files; run ${command(`undelete pvc ${name}`)}`);
    else if (former && hasFiles(former) && (await returnVolume(io, client, former, claim))) returned.push(name);
    else {
      const files = former ? describeFiles(hasFiles(former) ? { ...former, files: "Gone" } : former) : "were not kept";
      losses.push(
        `the files of the claim ${name} ${files}. Its pods wait: restore a backup with ${command(`volume restore ${name}`)}, or delete the claim and create an empty one`,
      );
    }
  }
  return { returned, losses };
}

/** The namespace has a new UID. Returns the claims that can still be brought back into it. */
async function adoptDeletedClaims(
  client: Client,
  formerUid: string,
  namespaceUid: string,
): Promise<readonly FormerClaim[]> {
  const left = (await readDeletions(client)).claims.filter((each) => each.namespaceUid === formerUid);
  for (const { record, volume, claim, id } of left) {
    const annotations = { [savedClaimAnnotation]: JSON.stringify({ claim, namespaceUid }) };
    await undefinedIfNotFound<unknown>(
      record
        ? client.patch(deletedClaims, { name: id }, { spec: { namespaceUid } }, merge)
        : client.patch(
            persistentVolumes,
            { name: volume.metadata.name },
            { metadata: { uid: id, annotations } },
            merge,
          ),
    );
  }
  return left.filter(hasFiles);
}
