/** Matches the saved objects of a deleted namespace with the files that are left. Pure. */
import { type Draft, isLocalVolume, isLocalVolumeUsed, type KubeObject } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { type PlannedObject, planNamespaceRestore } from "#features/backup/api/restore/namespace-plan.ts";
import { type FormerClaim, hasFiles } from "../former-claims.ts";
import { claimObjectOf } from "./claim.ts";

export interface NamespaceUndeletion {
  readonly saved: readonly KubeObject[];
  readonly planned: readonly PlannedObject[];
  /** The claims that had data. `former` is undefined if nothing of it is left, or if it is back already. */
  readonly claims: readonly { name: string; volumeName: string; former: FormerClaim | undefined }[];
  /** Those of the claims whose files are left. */
  readonly kept: readonly FormerClaim[];
}

/** `saved` begins with the Namespace. */
export function planNamespaceUndeletion(
  saved: readonly KubeObject[],
  deleted: readonly FormerClaim[],
): NamespaceUndeletion {
  const [namespace, ...rest] = saved as [KubeObject, ...KubeObject[]];
  const { name = "", uid, deletionTimestamp = "" } = namespace.metadata;
  const contents = rest.filter(({ metadata }) => metadata.namespace === name && !metadata.deletionTimestamp);
  const volumes = new Map(
    rest.filter(isKind("PersistentVolume")).map((each) => [each.metadata.name, each as Draft<PersistentVolume>]),
  );
  const formerOf = ({ metadata }: KubeObject) => deleted.find(({ claim }) => claim.metadata.uid === metadata.uid);

  function withVolume(object: KubeObject): KubeObject {
    const claim = object as Draft<PersistentVolumeClaim>;
    const volume = volumes.get(claim.spec?.volumeName);
    const wasEmpty = volume !== undefined && isLocalVolume(volume) && !isLocalVolumeUsed(volume);
    const volumeName = formerOf(claim)?.volume.metadata.name ?? (wasEmpty ? undefined : claim.spec?.volumeName);
    return { ...claim, spec: { ...claim.spec, volumeName } } as KubeObject;
  }

  // `kubectl delete -f` deletes a namespace and its claims at once, so these may have gone before they could be saved.
  const names = new Set(contents.filter(isClaim).map(({ metadata }) => metadata.name));
  const simultaneous = deleted.filter(
    ({ namespaceUid, deletionTime, claim }) =>
      namespaceUid === uid &&
      deletionTime >= deletionTimestamp &&
      !names.has(claim.metadata.name) &&
      names.add(claim.metadata.name),
  );
  const objects = [
    { ...namespace, metadata: { ...namespace.metadata, deletionTimestamp: undefined } },
    ...contents.map((each) => (isClaim(each) ? withVolume(each) : each)),
    ...simultaneous.map(claimObjectOf),
  ];
  const planned = planNamespaceRestore({ source: name, name, objects, volumes: [], rules: [], unique: "" });
  const claims = planned.flatMap(({ saved: claim }) => {
    const volumeName = isClaim(claim) && (claim as Draft<PersistentVolumeClaim>).spec?.volumeName;
    const former = formerOf(claim);
    return volumeName && (former || volumes.has(volumeName)) ? { name: claim.metadata.name!, volumeName, former } : [];
  });
  return { saved, planned, claims, kept: claims.flatMap(({ former }) => (former && hasFiles(former) ? former : [])) };
}

const isKind = (wanted: string) => (object: KubeObject) => object.apiVersion === "v1" && object.kind === wanted;
const isClaim = isKind("PersistentVolumeClaim");
