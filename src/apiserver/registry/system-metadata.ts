/** The metadata fields that the server sets regardless of what a client sends. Pure. */
import { formatTime, groupVersion, type KubeObject, parseTime, type ResourceDefinition } from "#api/index.ts";

export function clearSystemMetadata({ metadata }: KubeObject): void {
  delete metadata.uid;
  delete metadata.creationTimestamp;
  delete metadata.deletionTimestamp;
  delete metadata.deletionGracePeriodSeconds;
  delete metadata.selfLink;
}

export function setCreationMetadata(
  object: KubeObject,
  of: { readonly definition: ResourceDefinition; readonly nowMs: number; readonly uid: string },
): void {
  const { metadata } = object;
  object.apiVersion = groupVersion(of.definition);
  object.kind = of.definition.kind;
  clearSystemMetadata(object);
  delete metadata.resourceVersion;
  metadata.uid = of.uid;
  metadata.creationTimestamp = formatTime(of.nowMs);
  if (of.definition.hasGeneration) metadata.generation = 1;
  else delete metadata.generation;
  if (!of.definition.namespaced && !metadata.namespace) delete metadata.namespace;
}

/** Fields that an update omits keep their value. Validation rejects changes to immutable ones. */
export function setUpdateMetadata(next: KubeObject, old: KubeObject): void {
  const { metadata } = next;
  next.apiVersion = old.apiVersion;
  next.kind = old.kind;
  metadata.uid ||= old.metadata.uid;
  metadata.creationTimestamp = old.metadata.creationTimestamp;
  metadata.resourceVersion = old.metadata.resourceVersion;
  delete metadata.selfLink;
  keepOldField(metadata, old.metadata, "generation");
  metadata.deletionTimestamp ||= old.metadata.deletionTimestamp;
  metadata.deletionGracePeriodSeconds ??= old.metadata.deletionGracePeriodSeconds;
  if (metadata.deletionTimestamp === undefined) delete metadata.deletionTimestamp;
  if (metadata.deletionGracePeriodSeconds === undefined) delete metadata.deletionGracePeriodSeconds;
  if (metadata.finalizers?.length === 0) delete metadata.finalizers;
}

export function keepOldField<T extends object, K extends keyof T>(next: T, old: T, field: K): void {
  if (old[field] === undefined) delete next[field];
  else next[field] = old[field];
}

/** Removes exact repetitions, which controllers cause by appending their reference on every reconcile. */
export function dedupOwnerReferences({ metadata }: KubeObject, warn: (text: string) => void): void {
  const { ownerReferences } = metadata;
  if (ownerReferences === undefined || ownerReferences.length < 2) return;
  const groups = [...Map.groupBy(ownerReferences, (owner) => JSON.stringify(Object.entries(owner).sort())).values()];
  const repeated = groups.flatMap((group) => group.slice(1)).map(({ uid }) => uid);
  if (repeated.length === 0) return;
  metadata.ownerReferences = groups.map(([first]) => first);
  warn(
    `.metadata.ownerReferences contains duplicate entries; please fix your requests; duplicate UID(s) observed: ${repeated.join(", ")}`,
  );
}

/** Starts or shortens the grace period, which counts from the first deletion. */
export function setGracePeriod(
  { metadata }: KubeObject,
  { seconds, nowMs }: { readonly seconds: number; readonly nowMs: number },
): void {
  const formerEndMs = parseTime(metadata.deletionTimestamp);
  const startMs = formerEndMs === undefined ? nowMs : formerEndMs - Number(metadata.deletionGracePeriodSeconds) * 1000;
  const endMs = startMs + seconds * 1000;
  metadata.deletionTimestamp = formatTime(Math.max(endMs, nowMs));
  // A period that is already over becomes one second, because zero would remove a pod that still runs.
  metadata.deletionGracePeriodSeconds = endMs < nowMs ? Math.min(seconds, 1) : seconds;
}

export type PropagationPolicy = "Background" | "Foreground" | "Orphan" | "Keep";

const orphanFinalizer = "orphan";
const foregroundFinalizer = "foregroundDeletion";

/** The garbage collector learns the propagation policy of a deletion from finalizers. */
export function finalizersFor(present: readonly string[], propagation: PropagationPolicy): string[] {
  if (propagation === "Keep") return [...present];
  const others = present.filter((each) => each !== orphanFinalizer && each !== foregroundFinalizer);
  if (propagation === "Orphan") others.push(orphanFinalizer);
  if (propagation === "Foreground") others.push(foregroundFinalizer);
  return others;
}
