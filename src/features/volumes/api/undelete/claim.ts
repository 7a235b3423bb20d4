/** Brings back a deleted claim. It acts as its user, and can be repeated. */
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { deletedClaims, type KubeObject } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { planNamespaceRestore } from "#features/backup/api/restore/namespace-plan.ts";
import { restoreObjects } from "#features/backup/api/restore/restore-objects.ts";
import { type FormerClaim, hasFiles } from "../former-claims.ts";
import type { UndeleteContext } from "./context.ts";
import { type Deletions, isClaimOf, matchesId } from "./deletions.ts";
import { awaitBound, isUndeleted, markerOf, postponeExpiration, returnVolume } from "./return-volume.ts";

export interface ClaimToUndelete {
  readonly namespace: string;
  readonly name: string;
  readonly id: string | undefined;
  readonly deletions: Deletions;
}

/**
 * - `OtherNamespace`: the claim belonged to a deleted namespace, whether or not another one has its name now.
 * - `Recreated`: another claim has its name now.
 */
export type ClaimUndeletion =
  | { readonly type: "Back" }
  | { readonly type: "NotKept" }
  | { readonly type: "OtherNamespace" | "Lost"; readonly former: FormerClaim }
  | { readonly type: "Recreated" | "Ready"; readonly former: FormerClaim };

export async function readClaimUndeletion(client: Client, wanted: ClaimToUndelete): Promise<ClaimUndeletion> {
  const { namespace, name } = wanted;
  const present = await undefinedIfNotFound(client.get(resourceReferences.persistentVolumeClaims, { namespace, name }));
  return planClaimUndeletion(wanted, present);
}

/** `present` is the claim that has the name now. */
function planClaimUndeletion(
  { namespace, name, id, deletions }: ClaimToUndelete,
  present: PersistentVolumeClaim | undefined,
): ClaimUndeletion {
  const named = deletions.claims.filter(
    (each) => isClaimOf(each, { namespace, claim: name }) && matchesId(each.id, id),
  );
  const live = deletions.liveNamespaces.get(namespace);
  const own = named.filter(({ namespaceUid }) => live !== undefined && namespaceUid === live.metadata.uid);
  const other = named.find(hasFiles);
  if (own.length === 0 && other) return { type: "OtherNamespace", former: other };

  const interrupted = own.find(({ volume }) => present?.spec.volumeName === volume.metadata.name);
  const isRecreated = present !== undefined && interrupted === undefined;
  if (isRecreated && isUndeleted(present) && id === undefined && present.status?.phase === "Bound")
    return { type: "Back" };
  const former = interrupted ?? own[0];
  if (former === undefined) return { type: "NotKept" };
  if (!hasFiles(former)) return { type: "Lost", former };
  return { type: isRecreated ? "Recreated" : "Ready", former };
}

/** Resolves to `Back` once the claim is bound. The other outcomes mean that the plan has become stale. */
export async function undeleteClaim(
  context: UndeleteContext,
  former: FormerClaim,
): Promise<"Back" | "Recreated" | "Lost"> {
  const { namespace = "", name } = former.claim.metadata;
  await postponeClaimExpiration(context, former);
  const input = { source: namespace, name: namespace, volumes: [], rules: [], unique: "" };
  const planned = planNamespaceRestore({ ...input, objects: [claimObjectOf(former)] });
  const { failures } = await restoreObjects(context, planned, markerOf(former.id));
  if (failures.length > 0) throw new Error(failures[0]);
  const claim = await context.client.get(resourceReferences.persistentVolumeClaims, { namespace, name });
  if (claim.spec.volumeName !== former.volume.metadata.name) return "Recreated";
  if (!(await returnVolume(context, former, claim))) return "Lost";
  await awaitBound(context, namespace, [name]);
  return "Back";
}

export async function postponeClaimExpiration(context: UndeleteContext, { record }: FormerClaim): Promise<void> {
  if (record) await postponeExpiration(context, deletedClaims, record);
}

/** Has no owners, because the garbage collector would delete it again. */
export const claimObjectOf = ({ claim: { metadata, spec }, volume }: FormerClaim): KubeObject =>
  ({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { ...metadata, ownerReferences: undefined },
    spec: { ...spec, volumeName: volume.metadata.name },
  }) as KubeObject;
