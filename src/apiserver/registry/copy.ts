/** Copies objects that many readers share. managedFields are large and never mutated, so copies share them. */
import type { KubeObject } from "#api/index.ts";
import { cloneJson, equalJson, type DeepReadonly } from "#lib/base/index.ts";

type Change = (current: KubeObject) => KubeObject;

/**
 * Adapts `change` for `Registry.update`. `change` gets a copy of the current object, which it may mutate and return.
 */
export const mutateCopy =
  (change: Change) =>
  (current: DeepReadonly<KubeObject>): KubeObject =>
    change(mutableCopyOf(current));

export function mutableCopyOf(object: DeepReadonly<KubeObject>): KubeObject {
  const { managedFields } = object.metadata as KubeObject["metadata"];
  const copy = cloneJson(stripManagedFields(object as KubeObject));
  if (managedFields) copy.metadata.managedFields = managedFields;
  return copy;
}

/**
 * Copies the object and its metadata, spec and status, but nothing deeper. For changes that replace a few of their
 * fields.
 */
export function shallowCopyOf(object: DeepReadonly<KubeObject>): KubeObject {
  const copy = { ...object } as Record<string, unknown>;
  for (const key in copy) {
    const section = copy[key];
    if (typeof section === "object" && section !== null && !Array.isArray(section)) copy[key] = { ...section };
  }
  return copy as unknown as KubeObject;
}

/** Returns the object itself if it has no managedFields. */
export function stripManagedFields<T extends { readonly metadata?: DeepReadonly<KubeObject["metadata"]> }>(
  object: T,
): T {
  if (!object.metadata?.managedFields) return object;
  const { managedFields: _, ...metadata } = object.metadata;
  return { ...object, metadata };
}

/** Reports whether the objects are equal except for timestamps in managedFields. Such a change is not written. */
export function isNoOpUpdate(next: KubeObject, old: KubeObject): boolean {
  const after = next.metadata.managedFields;
  const before = old.metadata.managedFields;
  if (after === before) return equalJson(next, old);
  const withoutTimes = (entries: typeof after) => entries?.map((entry) => ({ ...entry, time: undefined }));
  return (
    equalJson(withoutTimes(after), withoutTimes(before)) && equalJson(stripManagedFields(next), stripManagedFields(old))
  );
}
