/** Builds a snapshot's VolumeSnapshotContent, and derives the snapshot's status from it. Pure. */
import {
  defaultClassOf,
  type Draft,
  formatQuantity,
  formatTime,
  quantityFromValue,
  snapshotGroup,
  type VolumeSnapshot,
  type VolumeSnapshotClass,
  type VolumeSnapshotContent,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";

/** The names match upstream's snapshot controller, because sidecars and backup tools depend on them. */
const prefix = "snapshot.storage.kubernetes.io";
export const snapshotFinalizers = {
  snapshot: `${prefix}/volumesnapshot-bound-protection`,
  /** Only upstream's snapshot controller adds this finalizer. kubun never adds it, but does remove it. */
  source: `${prefix}/volumesnapshot-as-source-protection`,
  content: `${prefix}/volumesnapshotcontent-bound-protection`,
  claim: `${prefix}/pvc-as-source-protection`,
} as const;
/** A snapshotter finalizes a terminating content only if it has this annotation. */
export const beingDeletedAnnotation = `${prefix}/volumesnapshot-being-deleted`;
export const defaultClassAnnotation = `${prefix}/is-default-class`;

/** Something that the user must fix or wait for. Reported in the snapshot's status. */
export class VolumeSnapshotError extends Error {
  override readonly name = "VolumeSnapshotError";
}

export const snapshotContentNameOf = ({ metadata, spec }: VolumeSnapshot): string =>
  spec.source.volumeSnapshotContentName ?? `snapcontent-${metadata.uid}`;

/**
 * A VolumeSnapshot can name any VolumeSnapshotContent, so only the content's reference back to the snapshot proves
 * ownership.
 */
export function isContentBoundTo({ spec }: VolumeSnapshotContent, { metadata }: VolumeSnapshot): boolean {
  const { namespace, name, uid } = spec.volumeSnapshotRef;
  return namespace === metadata.namespace && name === metadata.name && (!uid || uid === metadata.uid);
}

/** Returns the name of the snapshot that the PVC is still waiting to be restored from. */
export function restoredSnapshotOf({ spec, status }: PersistentVolumeClaim): string | undefined {
  const { apiGroup, kind, name } = spec?.dataSource ?? {};
  return status?.phase === "Pending" && apiGroup === snapshotGroup && kind === "VolumeSnapshot" ? name : undefined;
}

export function snapshotClassOf(
  { spec }: VolumeSnapshot,
  driver: string,
  classes: readonly VolumeSnapshotClass[],
): VolumeSnapshotClass {
  const name = spec.volumeSnapshotClassName;
  const own = classes.filter((each) => each.driver === driver);
  const found = name ? own.find(({ metadata }) => metadata.name === name) : defaultClassOf(own, defaultClassAnnotation);
  if (found) return found;
  throw new VolumeSnapshotError(
    name
      ? `there is no VolumeSnapshotClass ${JSON.stringify(name)} for the driver ${driver}`
      : `the driver ${driver} has no default VolumeSnapshotClass; name one in spec.volumeSnapshotClassName`,
  );
}

export function newSnapshotContent(
  snapshot: VolumeSnapshot,
  { spec }: PersistentVolume,
  of: VolumeSnapshotClass,
): Draft<VolumeSnapshotContent> {
  const { name, namespace, uid } = snapshot.metadata;
  return {
    metadata: {
      name: snapshotContentNameOf(snapshot),
      finalizers: [snapshotFinalizers.content],
      annotations: secretAnnotations(snapshot, of),
    },
    spec: {
      driver: of.driver,
      deletionPolicy: of.deletionPolicy,
      source: { volumeHandle: spec.csi!.volumeHandle },
      sourceVolumeMode: spec.volumeMode ?? "Filesystem",
      volumeSnapshotClassName: of.metadata.name,
      volumeSnapshotRef: { apiVersion: `${snapshotGroup}/v1`, kind: "VolumeSnapshot", name, namespace, uid },
    },
  };
}

/**
 * Copies the class's Secret reference to the content, because the class may be deleted before the snapshotter needs it.
 */
function secretAnnotations(snapshot: VolumeSnapshot, { parameters = {} }: VolumeSnapshotClass): Record<string, string> {
  const name = parameters["csi.storage.k8s.io/snapshotter-secret-name"];
  const namespace = parameters["csi.storage.k8s.io/snapshotter-secret-namespace"];
  if (name === undefined && namespace === undefined) return {};
  if (!name || !namespace)
    throw new VolumeSnapshotError("the VolumeSnapshotClass must specify both the name and the namespace of its Secret");
  // The Secret's namespace may be templated only from these values. Users choose snapshot names, so allowing the name
  // here would let a user select a Secret in any namespace.
  const trusted = {
    "volumesnapshotcontent.name": snapshotContentNameOf(snapshot),
    "volumesnapshot.namespace": snapshot.metadata.namespace,
  };
  return {
    [`${prefix}/deletion-secret-namespace`]: fillIn(namespace, trusted),
    [`${prefix}/deletion-secret-name`]: fillIn(name, { ...trusted, "volumesnapshot.name": snapshot.metadata.name }),
  };
}

function fillIn(template: string, values: Readonly<Record<string, string>>): string {
  return template.replace(/\$\{(.*?)\}/g, (whole, key: string) => {
    if (Object.hasOwn(values, key)) return values[key]!;
    throw new VolumeSnapshotError(`${whole} cannot be used in ${JSON.stringify(template)} of the VolumeSnapshotClass`);
  });
}

export function snapshotStatusOf({
  metadata,
  status = {},
}: VolumeSnapshotContent): NonNullable<VolumeSnapshot["status"]> {
  const { creationTime, restoreSize, readyToUse = false, error } = status;
  return {
    boundVolumeSnapshotContentName: metadata.name,
    readyToUse,
    ...(creationTime === undefined ? {} : { creationTime: formatTime(Math.floor(Number(creationTime) / 1e6)) }),
    ...(restoreSize === undefined ? {} : { restoreSize: formatQuantity(quantityFromValue(restoreSize, "BinarySI")) }),
    ...(error ? { error } : {}),
  };
}
