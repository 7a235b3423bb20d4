/** The VolumeSnapshotContent of a snapshot, and what the snapshot tells about it. Pure. */
import {
  defaultClassOf,
  formatQuantity,
  formatTime,
  quantityFromValue,
  snapshotGroup,
  type VolumeSnapshot,
  type VolumeSnapshotClass,
  type VolumeSnapshotContent,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";

/** The names are those of upstream's snapshot controller, which sidecars and backup tools know. */
const prefix = "snapshot.storage.kubernetes.io";
export const finalizers = {
  snapshot: `${prefix}/volumesnapshot-bound-protection`,
  /** Upstream's controller adds it. Ours only removes it. */
  source: `${prefix}/volumesnapshot-as-source-protection`,
  content: `${prefix}/volumesnapshotcontent-bound-protection`,
  claim: `${prefix}/pvc-as-source-protection`,
} as const;
/** A snapshotter lets go of a deleted content only if the content has this annotation. */
export const beingDeletedAnnotation = `${prefix}/volumesnapshot-being-deleted`;
export const defaultClassAnnotation = `${prefix}/is-default-class`;

/** A SnapshotProblem says what the user must change or wait for. It is shown in the status of the snapshot. */
export class SnapshotProblem extends Error {
  override readonly name = "SnapshotProblem";
}

export const contentNameOf = ({ metadata, spec }: VolumeSnapshot): string =>
  spec.source.volumeSnapshotContentName ?? `snapcontent-${metadata.uid}`;

/** Users can name any content in their snapshots. Only the content's own reference proves that it is theirs. */
export function isContentOf({ spec }: VolumeSnapshotContent, { metadata }: VolumeSnapshot): boolean {
  const { namespace, name, uid } = spec.volumeSnapshotRef;
  return namespace === metadata.namespace && name === metadata.name && (!uid || uid === metadata.uid);
}

/** Returns the name of the snapshot from which the claim is still to get its data. */
export function restoredSnapshotOf({ spec, status }: PersistentVolumeClaim): string | undefined {
  const { apiGroup, kind, name } = spec?.dataSource ?? {};
  return status?.phase === "Pending" && apiGroup === snapshotGroup && kind === "VolumeSnapshot" ? name : undefined;
}

export function classOf(
  { spec }: VolumeSnapshot,
  driver: string,
  classes: readonly VolumeSnapshotClass[],
): VolumeSnapshotClass {
  const name = spec.volumeSnapshotClassName;
  const own = classes.filter((each) => each.driver === driver);
  const found = name ? own.find(({ metadata }) => metadata.name === name) : defaultClassOf(own, defaultClassAnnotation);
  if (found) return found;
  throw new SnapshotProblem(
    name
      ? `there is no VolumeSnapshotClass ${JSON.stringify(name)} for the driver ${driver}`
      : `the driver ${driver} has no default VolumeSnapshotClass; name one in spec.volumeSnapshotClassName`,
  );
}

export function newContent(
  snapshot: VolumeSnapshot,
  { spec }: PersistentVolume,
  of: VolumeSnapshotClass,
): VolumeSnapshotContent {
  const { name, namespace, uid } = snapshot.metadata;
  return {
    metadata: {
      name: contentNameOf(snapshot),
      finalizers: [finalizers.content],
      annotations: secretAnnotations(snapshot, of),
    },
    spec: {
      driver: of.driver,
      deletionPolicy: of.deletionPolicy,
      source: { volumeHandle: spec!.csi!.volumeHandle },
      sourceVolumeMode: spec!.volumeMode ?? "Filesystem",
      volumeSnapshotClassName: of.metadata.name!,
      volumeSnapshotRef: { apiVersion: `${snapshotGroup}/v1`, kind: "VolumeSnapshot", name, namespace, uid },
    },
  };
}

/** The snapshotter reads the Secret of the class from the content, because the class may be gone before it. */
function secretAnnotations(snapshot: VolumeSnapshot, { parameters = {} }: VolumeSnapshotClass): Record<string, string> {
  const name = parameters["csi.storage.k8s.io/snapshotter-secret-name"];
  const namespace = parameters["csi.storage.k8s.io/snapshotter-secret-namespace"];
  if (name === undefined && namespace === undefined) return {};
  if (!name || !namespace)
    throw new SnapshotProblem("the VolumeSnapshotClass must give both name and namespace of its Secret");
  // Users choose the names of their snapshots, so these cannot choose the namespace of a Secret.
  const trusted = {
    "volumesnapshotcontent.name": contentNameOf(snapshot),
    "volumesnapshot.namespace": snapshot.metadata.namespace!,
  };
  return {
    [`${prefix}/deletion-secret-namespace`]: fillIn(namespace, trusted),
    [`${prefix}/deletion-secret-name`]: fillIn(name, { ...trusted, "volumesnapshot.name": snapshot.metadata.name! }),
  };
}

function fillIn(template: string, values: Readonly<Record<string, string>>): string {
  return template.replace(/\$\{(.*?)\}/g, (whole, key: string) => {
    if (Object.hasOwn(values, key)) return values[key]!;
    throw new SnapshotProblem(`${whole} cannot be used in ${JSON.stringify(template)} of the VolumeSnapshotClass`);
  });
}

export function statusOf({ metadata, status = {} }: VolumeSnapshotContent): NonNullable<VolumeSnapshot["status"]> {
  const { creationTime, restoreSize, readyToUse = false, error } = status;
  return {
    boundVolumeSnapshotContentName: metadata.name!,
    readyToUse,
    ...(creationTime === undefined ? {} : { creationTime: formatTime(Math.floor(Number(creationTime) / 1e6)) }),
    ...(restoreSize === undefined ? {} : { restoreSize: formatQuantity(quantityFromValue(restoreSize, "BinarySI")) }),
    ...(error ? { error } : {}),
  };
}
