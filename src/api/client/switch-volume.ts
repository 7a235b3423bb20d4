/**
 * Applies transitions to local volumes (docs/internals/volumes.md#one-record-for-each-volume). Nothing here touches
 * files, and every function may be repeated after an interruption.
 */
import {
  commitVolume,
  isHeldBy,
  isReason,
  localVolumeAnnotations,
  localVolumeNodeOf,
  markReported,
  mustRestartForVolume,
  pvcResyncPatchOf,
  releaseVolume,
  rewindsAnnotationWith,
  unreportedRewindsOf,
  usesVolume,
  type VolumeCommit,
  type VolumeHolder,
  type VolumeRecord,
  volumeRecordOf,
  volumeRecordPatchOf,
} from "#api/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { equalJson } from "#lib/base/index.ts";
import { undefinedIfNotFound } from "./if-found.ts";
import { resourceReferences } from "./resources.ts";
import type { Client } from "./types.ts";

const { persistentVolumeClaims: claims, persistentVolumes: volumes, pods } = resourceReferences;
const merge = { type: "merge" } as const;
const attemptsMax = 5;

export interface VolumeSwitch extends VolumeCommit {
  readonly volume: PersistentVolume;
  /** Other changes for the same write. Null removes an annotation. */
  readonly annotations?: Readonly<Record<string, string | null>>;
}

/** Returns true for a pod whose containers have stopped or never will, so that nothing waits for its node. */
export type IsPodLost = (pod: Pod) => boolean | Promise<boolean>;

/** Gives the volumes other files, and replaces their pods. Returns the pods that were deleted. */
export async function switchVolumes(
  client: Client,
  holder: VolumeHolder,
  switches: readonly VolumeSwitch[],
  isLost: IsPodLost,
): Promise<readonly Pod[]> {
  const held = await Promise.all(
    switches.map(({ volume, annotations, ...commit }) =>
      changeVolume(client, volume, (record) => commitVolume(record, holder, commit), annotations),
    ),
  );
  return finishSwitch(client, holder, held, isLost);
}

/** Stops the pods that have the old files, reports the rewinds, and releases the volumes. Returns those pods. */
export async function finishSwitch(
  client: Client,
  holder: VolumeHolder,
  held: readonly PersistentVolume[],
  isLost: IsPodLost,
): Promise<readonly Pod[]> {
  const stopped = await stopVolumePods(client, holder, held, isLost);
  await Promise.all(
    held.map(async (volume) => {
      const reported = await reportRewinds(client, volume);
      const released = await changeVolume(client, volume, (record) =>
        markReported(releaseVolume(record, holder), reported),
      );
      await wakePods(client, released, volumeRecordOf(released).epochs.at(-1) ?? "");
    }),
  );
  return stopped;
}

/** Deletes the pods that mount the volumes, or wait for them on another node. Returns them. */
export async function stopVolumePods(
  client: Client,
  holder: VolumeHolder,
  held: readonly PersistentVolume[],
  isLost: IsPodLost,
): Promise<readonly Pod[]> {
  const bound = held.filter(({ status }) => status?.phase !== "Released");
  const namespaces = new Set(bound.flatMap(({ spec }) => spec.claimRef?.namespace ?? []));
  const lists = await Promise.all(Array.from(namespaces, (namespace) => client.list(pods, { namespace })));
  // A pod can have the new files only if someone has released the volume, which this second read would show.
  const latest = await Promise.all(
    bound.map(({ metadata: { name } }) => undefinedIfNotFound(client.get(volumes, { name }))),
  );
  const hasOldFiles = (pod: Pod, volume: PersistentVolume | undefined): boolean => {
    if (volume === undefined || !usesVolume(pod, volume) || !mustRestartForVolume(pod, localVolumeNodeOf(volume)))
      return false;
    return pod.spec.nodeName !== localVolumeNodeOf(volume) || isHeldBy(volumeRecordOf(volume), holder);
  };
  const stale = lists.flatMap(({ items }) => items).filter((pod) => latest.some((each) => hasOldFiles(pod, each)));
  await Promise.all(
    stale.map(async (pod) => {
      const { name, namespace, uid } = pod.metadata;
      const options = { preconditions: { uid }, ...((await isLost(pod)) && { gracePeriodSeconds: 0 }) };
      await client.delete(pods, { name, namespace }, options).catch((error: unknown) => {
        if (!isReason(error, "NotFound", "Conflict")) throw error;
      });
    }),
  );
  return stale;
}

/**
 * Writes the result of a transition, unless it changes nothing. If the volume has changed since it was read, the
 * transition runs again on its latest record.
 */
export async function changeVolume(
  client: Client,
  read: PersistentVolume,
  transition: (record: VolumeRecord) => VolumeRecord,
  otherAnnotations?: VolumeSwitch["annotations"],
): Promise<PersistentVolume> {
  const { name, uid } = read.metadata;
  for (let attempt = 1, volume = read; ; attempt++) {
    const record = volumeRecordOf(volume);
    const next = transition(record);
    if (equalJson(record, next)) return volume;
    const { annotations, spec } = volumeRecordPatchOf(record, next);
    const { resourceVersion } = volume.metadata;
    const metadata = { uid, resourceVersion, annotations: { ...annotations, ...otherAnnotations } };
    try {
      return await client.patch(volumes, { name }, { metadata, spec }, merge);
    } catch (error) {
      if (!isReason(error, "Conflict") || attempt === attemptsMax) throw error;
      volume = await client.get(volumes, { name });
      if (volume.metadata.uid !== uid) throw error;
    }
  }
}

/**
 * Copies the volume's rewinds to its claim, and returns the locations that need no further report. Never rejects: a
 * tenant can make the write fail, and the record keeps the rewinds until it succeeds.
 */
export async function reportRewinds(client: Client, volume: PersistentVolume): Promise<readonly string[]> {
  const record = volumeRecordOf(volume);
  const rewinds = unreportedRewindsOf(record);
  const { namespace, name = "", uid } = volume.spec.claimRef ?? {};
  // A deleted claim may be brought back.
  if (rewinds.length === 0 || volume.status?.phase !== "Bound") return [];
  try {
    const claim = await undefinedIfNotFound(client.get(claims, { namespace, name }));
    if (claim !== undefined && claim.metadata.uid === (uid ?? claim.metadata.uid)) {
      const annotations = { [localVolumeAnnotations.rewinds]: rewindsAnnotationWith(claim, rewinds, record.current) };
      // Without a precondition, a tenant who keeps editing the claim cannot delay the report.
      await client.patch(claims, { namespace, name }, { metadata: { annotations } }, merge);
    }
    return rewinds.map(({ directory }) => directory);
  } catch {
    return [];
  }
}

/**
 * Makes waiting pods try the volume again. Never rejects, because they also retry by themselves.
 *
 * @param change differs from that of the previous call
 */
export async function wakePods(client: Client, volume: PersistentVolume, change: string): Promise<void> {
  const { namespace, name } = volume.spec.claimRef ?? {};
  if (name === undefined || volume.status?.phase !== "Bound") return;
  const patch = pvcResyncPatchOf(localVolumeNodeOf(volume), change);
  await Promise.allSettled([client.patch(claims, { namespace, name }, patch, merge)]);
}
