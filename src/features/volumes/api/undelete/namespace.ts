/** Brings back a deleted namespace. It acts as its user, and can be repeated until it has deleted the record. */
import { type Client, ignoreAlreadyExists, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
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
import { describeRestoredAccess } from "#features/backup/api/restore/access.ts";
import { restoreObjects } from "#features/backup/api/restore/restore-objects.ts";
import { type FormerClaim, hasFiles } from "../former-claims.ts";
import { postponeClaimExpiration } from "./claim.ts";
import type { UndeleteContext } from "./context.ts";
import { type Deletions, matchesId, readDeletions } from "./deletions.ts";
import type { NamespaceUndeletion } from "./namespace-plan.ts";
import { awaitBound, isUndeleted, markerOf, postponeExpiration, returnVolume } from "./return-volume.ts";

const { namespaces, persistentVolumeClaims, persistentVolumes } = resourceReferences;

const merge = { type: "merge" } as const;

export interface NamespaceToUndelete {
  readonly name: string;
  readonly id: string | undefined;
  readonly deletions: Deletions;
}

/** `Back`: an earlier run has finished. `Taken`: another namespace has the name now. */
export type NamespaceChoice =
  | { readonly type: "Back" }
  | { readonly type: "NotKept" }
  | { readonly type: "NotSaved" | "Taken" | "Ready"; readonly record: DeletedNamespace };

export function chooseDeletedNamespace({ name, id, deletions }: NamespaceToUndelete): NamespaceChoice {
  const live = deletions.liveNamespaces.get(name);
  const marker = live?.metadata.annotations?.[restoredByAnnotation];
  const records = deletions.namespaces.filter(
    ({ metadata, spec }) => spec.namespace === name && matchesId(metadata.name, id),
  );
  const interrupted = records.find(({ metadata }) => markerOf(metadata.uid) === marker);
  if (interrupted) return { type: "Ready", record: interrupted };
  const [record] = records;
  if (live && isUndeleted(live) && (id === undefined || record === undefined)) return { type: "Back" };
  if (record === undefined) return { type: "NotKept" };
  if (!record.status?.parts) return { type: "NotSaved", record };
  return { type: live ? "Taken" : "Ready", record };
}

export interface UndeletedNamespace {
  readonly objectCount: number;
  /** The claims that are bound to their files again. */
  readonly returned: readonly string[];
  readonly losses: readonly LostClaim[];
  /** A message for each object that was not created. The record stays, for another attempt. */
  readonly failures: readonly string[];
  readonly missingImages: readonly string[];
  /** A message for each grant that has returned. */
  readonly access: readonly string[];
  /** The claims that were deleted before the namespace, and can still be brought back. */
  readonly earlierClaims: readonly FormerClaim[];
}

export interface LostClaim {
  readonly name: string;
  readonly isRecreated: boolean;
  readonly former: FormerClaim | undefined;
}

/** Resolves once the claims are bound, or to undefined if another namespace has taken the name since the plan. */
export async function undeleteNamespace(
  context: UndeleteContext,
  record: DeletedNamespace,
  { saved, planned, claims, kept }: NamespaceUndeletion,
): Promise<UndeletedNamespace | undefined> {
  const { client } = context;
  const { name: id, uid } = record.metadata;
  const name = record.spec.namespace;
  await postponeExpiration(context, deletedNamespaces, record);
  for (const former of kept) await postponeClaimExpiration(context, former);
  await restoreObjects(context, planned.slice(0, 1), markerOf(uid));
  const namespace = await client.get(namespaces, { name });
  if (namespace.metadata.annotations?.[restoredByAnnotation] !== markerOf(uid)) return undefined;

  const missingImages = await returnImages(client, record, saved);
  const { uids, created, failures } = await restoreObjects(context, planned, markerOf(uid));
  const { returned, losses } = await returnVolumes(context, name, claims);
  await awaitBound(context, name, returned);
  const left = await adoptDeletedClaims(client, id, namespace.metadata.uid);
  if (failures.length === 0) await undefinedIfNotFound(client.delete(deletedNamespaces, { name: id }));
  return {
    objectCount: uids.size,
    returned,
    losses,
    failures,
    missingImages,
    access: created.flatMap(({ wanted }) => describeRestoredAccess(wanted) ?? []),
    earlierClaims: left.filter(({ claim }) => !claims.some((each) => each.name === claim.metadata.name)),
  };
}

/** Gives the namespace's own images their names again. Returns the references of those that are gone. */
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
    else missing.push(spec.reference);
  }
  return missing;
}

/** A claim whose files are gone keeps its pods waiting, so that none starts on an empty volume unasked. */
async function returnVolumes(
  context: UndeleteContext,
  namespace: string,
  claims: NamespaceUndeletion["claims"],
): Promise<Pick<UndeletedNamespace, "returned" | "losses">> {
  const { client } = context;
  const returned: string[] = [];
  const losses: LostClaim[] = [];
  for (const { name, volumeName, former } of claims) {
    const claim = await undefinedIfNotFound(client.get(persistentVolumeClaims, { namespace, name }));
    // Its creation has failed, which is reported.
    if (claim === undefined) continue;
    const volume = await undefinedIfNotFound(client.get(persistentVolumes, { name: volumeName }));
    if (volume?.spec.claimRef?.uid === claim.metadata.uid) returned.push(name);
    else if (claim.spec.volumeName !== volumeName) losses.push({ name, isRecreated: true, former });
    else if (former && hasFiles(former) && (await returnVolume(context, former, claim))) returned.push(name);
    else
      losses.push({
        name,
        isRecreated: false,
        former: former && hasFiles(former) ? { ...former, files: "Gone" } : former,
      });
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
