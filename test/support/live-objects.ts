/** Completes the metadata of fixtures that stand for objects from the API server. */
import type { KubeObject, LiveMeta, NamespacedMeta, NamespacedObject } from "#api/index.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";

export function liveMeta({ name = "test", uid = `uid-${name}`, ...rest }: ObjectMeta = {}): LiveMeta {
  return { name, uid, ...rest };
}

export function namespacedMeta({ namespace = "default", ...rest }: ObjectMeta = {}): NamespacedMeta {
  return { ...liveMeta(rest), namespace };
}

/** Returns a planned object as the next reconciliation would see it. */
export function asCreated<T extends KubeObject>(draft: T): T & NamespacedObject {
  return { ...draft, metadata: namespacedMeta(draft.metadata) };
}
