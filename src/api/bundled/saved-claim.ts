/** Keeps a claim on its local PersistentVolume, because the claim is gone by the time that the volume is released. Pure. */
import * as v from "valibot";
import { opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { Manifest } from "../meta/object.ts";
import { parseTime } from "../meta/time.ts";
import type { Namespace, PersistentVolume, PersistentVolumeClaim } from "../types/core.v1.ts";

export interface SavedClaim {
  readonly claim: Manifest<PersistentVolumeClaim>;
  /** Tells the claim's namespace from a later one of the same name. */
  readonly namespaceUid?: string | undefined;
}

/** On a local PersistentVolume whose claim is going: a `SavedClaim` as JSON. */
export const savedClaimAnnotation = "local.kubun.dev/deleted-claim";

/** A tenant chooses the size of a claim, and the copy no longer counts against its share of the store. */
const lengthMax = 8 * 1024;

/** Leaves out the annotations of a claim that is too large. Returns undefined if that is not enough. */
export function encodeSavedClaim({ metadata, spec }: PersistentVolumeClaim, namespaceUid: string | undefined) {
  const { namespace, name, uid, labels, ownerReferences } = metadata;
  const encode = (annotations: typeof metadata.annotations) =>
    JSON.stringify({
      claim: { metadata: { namespace, name, uid, labels, annotations, ownerReferences }, spec },
      namespaceUid,
    });
  return [encode(metadata.annotations), encode(undefined)].find(({ length }) => length <= lengthMax);
}

/** A volume is released a moment after its claim has gone, and the namespace may have been replaced in between. */
const releaseMsMax = 60_000;

const savedClaimSchema = v.object({
  claim: v.object({ metadata: opaqueObject(), spec: opaqueObject() }),
  namespaceUid: v.optional(v.string()),
});

/**
 * Derives the claim from the volume if none was saved, as for a volume that is not local.
 *
 * @param current the namespace that has the name of the claim's now; it is the claim's if it was there before the claim went
 */
export function savedClaimOf({ metadata, spec, status }: PersistentVolume, current: Namespace | undefined): SavedClaim {
  const { namespace, name = "", uid } = spec.claimRef ?? {};
  const saved = tryDecodeJson(savedClaimSchema, metadata.annotations?.[savedClaimAnnotation]) as SavedClaim | undefined;
  if (saved !== undefined && saved.claim.metadata.uid === uid) return saved;
  const { accessModes, capacity: requests, storageClassName = "", volumeMode } = spec;
  const claimSpec = { accessModes, resources: { requests }, storageClassName, volumeMode, volumeName: metadata.name };
  const releasedMs = status?.phase === "Released" ? (parseTime(status.lastPhaseTransitionTime) ?? 0) : 0;
  const latestMs = Math.max(Date.parse(metadata.creationTimestamp!), releasedMs - releaseMsMax);
  const isOwn = current !== undefined && Date.parse(current.metadata.creationTimestamp!) <= latestMs;
  return {
    claim: { metadata: { namespace, name, uid }, spec: claimSpec },
    namespaceUid: isOwn ? current.metadata.uid : undefined,
  };
}
