/** Decides which files of a deleted claim are kept, and what becomes of them. Pure. */
import {
  controllerOf,
  type DeletedClaim,
  type DeletedClaimStatus,
  type Draft,
  eraseFilesFinalizer,
  erasureCauseOf,
  formatTime,
  formerDirectoriesOf,
  isBeingReclaimed,
  isLocalVolume,
  isLocalVolumeUsed,
  type LocalDirectory,
  localDirectoryOf,
  localVolumeAnnotations,
  localVolumeNodeOf,
  type LocalVolumeInventory,
  type SavedClaim,
  savedClaimAnnotation,
  savedClaimOf,
} from "#api/index.ts";
import type { Namespace, PersistentVolume } from "#api/types/core.v1.ts";

export interface ReleasedVolume {
  readonly volume: PersistentVolume;
  /** The namespace that has the name of the claim's now. */
  readonly namespace: Namespace | undefined;
  readonly inventories: Iterable<LocalVolumeInventory>;
  readonly nowMs: number;
  readonly retentionMs: number;
}

/** Any node can report such directories, and must not be able to make the record too large. */
const importsMax = 100;

/** Returns the record for a released volume, or undefined if its only directory can be removed at once. */
export function newDeletedClaim(released: ReleasedVolume): Draft<DeletedClaim> | undefined {
  const { volume, namespace, inventories, nowMs, retentionMs } = released;
  const { name, uid, labels } = volume.metadata;
  const annotations = { ...volume.metadata.annotations };
  for (const key of [savedClaimAnnotation, localVolumeAnnotations.noStandbyCopy]) delete annotations[key];
  const reported = [...inventories].flatMap((each) => [...directoriesIn(each)]);
  const imported = reported.flatMap(([location, { setAsideFrom }]) => (setAsideFrom === name ? location : []));
  const directories = [...new Set([...locationsOf(volume), ...imported.slice(0, importsMax)])];
  const saved = savedClaimOf(volume, namespace);
  const hasFiles = isLocalVolumeUsed(volume) || reported.some(([location]) => location === directories[0]);
  if (directories.length === 1 && (!hasFiles || isEphemeral(saved))) return undefined;
  annotations[localVolumeAnnotations.firstUid] ??= uid;
  if (hasFiles) annotations[localVolumeAnnotations.used] ??= formatTime(nowMs);
  return {
    metadata: { name: uid, finalizers: [eraseFilesFinalizer] },
    spec: {
      ...saved,
      volume: { metadata: { name, labels, annotations }, spec: volume.spec },
      directories,
      expirationTime: formatTime(nowMs + (isEphemeral(saved) ? 0 : retentionMs)),
    },
  };
}

/** A StatefulSet also hands claims to its pods, but their names end in the pod's name. */
function isEphemeral({ claim }: SavedClaim): boolean {
  const { name } = claim.metadata;
  const owner = controllerOf(claim);
  return owner?.kind === "Pod" && name.startsWith(`${owner.name}-`) && !name.endsWith(`-${owner.name}`);
}

/** Returns the current directory and then the former ones, as `NODE/DIRECTORY`. */
const locationsOf = (volume: PersistentVolume): readonly string[] => [
  `${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`,
  ...formerDirectoriesOf(volume, "setAside"),
  ...formerDirectoriesOf(volume, "newerFiles"),
];

/** Returns the directories that must stay because of this volume, and its name, by which an import's old files refer to it. */
export function keptBy(volume: PersistentVolume): readonly string[] {
  return isLocalVolume(volume) && !isBeingReclaimed(volume) ? [...locationsOf(volume), volume.metadata.name] : [];
}

const indexedInventories = new WeakMap<LocalVolumeInventory, ReadonlyMap<string, LocalDirectory>>();

/** Returns the node's volume directories by `NODE/DIRECTORY`. */
export const directoriesIn = (inventory: LocalVolumeInventory): ReadonlyMap<string, LocalDirectory> =>
  indexedInventories.getOrInsertComputed(inventory, ({ metadata, spec }) => {
    const volumes = spec.directories.filter(({ kind }) => kind === "localVolumes");
    return new Map(volumes.map((each) => [`${metadata.name}/${each.name}`, each]));
  });

export const nodeNameIn = (location: string): string => location.split("/")[0]!;

export interface DirectoryView {
  readonly inventoryOf: (nodeName: string) => LocalVolumeInventory | undefined;
  /** Reports whether `keptBy` returns the key for any volume. */
  readonly isKept: (key: string) => boolean;
}

function entryOf(location: string, { inventoryOf }: DirectoryView): LocalDirectory | undefined {
  const inventory = inventoryOf(nodeNameIn(location));
  return inventory && directoriesIn(inventory).get(location);
}

export function belongsToVolume(location: string, view: DirectoryView): boolean {
  const { setAsideFrom } = entryOf(location, view) ?? {};
  return view.isKept(location) || (setAsideFrom !== undefined && view.isKept(setAsideFrom));
}

export interface RetentionPlan {
  /** The directories that the record keeps. */
  readonly directories: readonly string[];
  readonly toMark: readonly string[];
  readonly toErase: readonly string[];
  readonly status: Required<Pick<DeletedClaimStatus, "marked" | "freed">>;
}

/**
 * A directory that has lost its mark is not marked again, and is erased only on request. It was brought back, and may
 * have new data, even if a restore of the cluster has made the store forget that.
 */
export function planRetention(record: DeletedClaim, view: DirectoryView, nowMs: number): RetentionPlan {
  const { spec, status } = record;
  const directories = spec.directories.filter((each) => !belongsToVolume(each, view));
  const marked = directories.filter((each) => status?.marked?.includes(each) || entryOf(each, view)?.deletedAt);
  const gone = marked.filter((each) => view.inventoryOf(nodeNameIn(each)) && !entryOf(each, view));
  const freed = gone.map(
    (directory) =>
      status?.freed?.find((each) => each.directory === directory) ?? { directory, time: formatTime(nowMs) },
  );
  const isTakenBack = (each: string) => marked.includes(each) && entryOf(each, view) && !entryOf(each, view)!.deletedAt;
  return {
    directories,
    toMark: directories.filter((each) => !marked.includes(each) && entryOf(each, view)),
    toErase: directories.filter((each) => erasureCauseOf(record, nowMs) === "requested" || !isTakenBack(each)),
    status: { marked, freed },
  };
}

/** Keeps the records small in the store, and their directories from filling an inventory. */
export const deletedClaimsMax = 2_000;
const fairShareMax = deletedClaimsMax / 10;

/** Returns the record to erase early, if there are too many: the oldest, unless a namespace has far more than its share. */
export function surplusDeletedClaimOf(all: readonly DeletedClaim[]): DeletedClaim | undefined {
  const kept = all.length > deletedClaimsMax ? all.filter(({ metadata }) => !metadata.deletionTimestamp) : [];
  if (kept.length <= deletedClaimsMax) return undefined;
  const oldestFirst = kept.toSorted((a, b) =>
    a.metadata.creationTimestamp!.localeCompare(b.metadata.creationTimestamp!),
  );
  const groups = [...Map.groupBy(oldestFirst, ({ spec }) => spec.claim.metadata.namespace).values()];
  const largest = groups.reduce((a, b) => (b.length > a.length ? b : a));
  return largest.length > fairShareMax ? largest[0] : oldestFirst[0];
}
