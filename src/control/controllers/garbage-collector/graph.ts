/** The ownership graph of all objects, keyed by UID. */
import type { KubeObject } from "#api/index.ts";
import type { ObjectMeta, OwnerReference } from "#api/types/meta.v1.ts";
import { CompactHashMap, equalJson } from "#lib/base/index.ts";
import type { ResourceReference } from "#api/client/index.ts";
import { Cache } from "#lib/cache/index.ts";

export const foregroundFinalizer = "foregroundDeletion";
export const orphanFinalizer = "orphan";

export interface GraphNode {
  readonly resource: ResourceReference<KubeObject>;
  readonly metadata: ObjectMeta;
}

export class OwnerGraph {
  readonly #nodes = new CompactHashMap<GraphNode>((node, uid) => uidOf(node) === uid);
  /** Table slots of each owner's dependents, by owner UID. */
  readonly #dependents = new Map<string, Set<number>>();
  /** The UIDs of deleted objects, and the keys of lookups that found nothing. */
  readonly #absent = new Cache<string, true>({
    name: "absent-owners",
    bytesMax: 2 * 1024 * 1024,
    ageMs: 10 * 60_000,
    bytesOf: () => 0,
  });

  get(uid: string): GraphNode | undefined {
    return this.#nodes.get(uid);
  }

  uids(): readonly string[] {
    return Array.from(this.#nodes.values(), uidOf);
  }

  dependentsOf(uid: string): readonly GraphNode[] {
    return Array.from(this.#dependents.get(uid) ?? [], (slot) => this.#nodes.at(slot)!);
  }

  /** `key` is a UID, or contains one. UIDs are never reused, so this cannot go stale. */
  isAbsent(key: string): boolean {
    return this.#absent.get(key) ?? false;
  }

  noteAbsent(key: string): void {
    this.#absent.set(key, true);
  }

  /** Adds or updates an object. Returns the UIDs of objects that may now need to be collected or finalized. */
  put(node: GraphNode): readonly string[] {
    const uid = uidOf(node);
    const old = this.#nodes.set(uid, node);
    if (old && !concernsCollection(old.metadata, node.metadata)) return [];
    const oldOwners = ownersOf(old).map((each) => each.uid);
    const newOwners = ownersOf(node).map((each) => each.uid);
    const slot = this.#nodes.slotOf(uid);
    for (const owner of oldOwners) if (!newOwners.includes(owner)) this.#unlink(owner, slot);
    for (const owner of newOwners) this.#link(owner, slot);
    return [uid, ...this.#deleting([...oldOwners, ...newOwners])];
  }

  /**
   * Records a deletion. Returns the UIDs of the object's dependents and of owners that may have been waiting for it.
   */
  delete(uid: string): readonly string[] {
    const old = this.forget(uid);
    if (!old) return [];
    this.noteAbsent(uid);
    return [...this.dependentsOf(uid).map(uidOf), ...this.#deleting(ownersOf(old).map((each) => each.uid))];
  }

  /** Removes the object without recording it as deleted. */
  forget(uid: string): GraphNode | undefined {
    const slot = this.#nodes.slotOf(uid);
    const old = this.#nodes.delete(uid);
    for (const owner of ownersOf(old)) this.#unlink(owner.uid, slot);
    return old;
  }

  #deleting(uids: readonly string[]): string[] {
    return uids.filter((each) => this.#nodes.get(each)?.metadata.deletionTimestamp !== undefined);
  }

  #link(owner: string, dependent: number): void {
    const known = this.#dependents.get(owner);
    if (known) known.add(dependent);
    else this.#dependents.set(owner, new Set([dependent]));
  }

  #unlink(owner: string, dependent: number): void {
    const known = this.#dependents.get(owner);
    known?.delete(dependent);
    if (known?.size === 0) this.#dependents.delete(owner);
  }
}

const uidOf = ({ metadata }: GraphNode): string => metadata.uid!;

export function ownersOf(node: GraphNode | undefined): readonly OwnerReference[] {
  return node?.metadata.ownerReferences ?? [];
}

export function hasFinalizer(node: GraphNode, finalizer: string): boolean {
  return (node.metadata.finalizers ?? []).includes(finalizer);
}

/** Reports whether the object is in foreground deletion, which waits for blocking dependents to be deleted. */
export function isWaitingForDependents(node: GraphNode): boolean {
  return node.metadata.deletionTimestamp !== undefined && hasFinalizer(node, foregroundFinalizer);
}

/** Filters out updates that cannot affect garbage collection, such as status and label changes. */
function concernsCollection(old: ObjectMeta, next: ObjectMeta): boolean {
  return (
    old.deletionTimestamp !== next.deletionTimestamp ||
    !equalJson(old.ownerReferences, next.ownerReferences) ||
    !equalJson(old.finalizers, next.finalizers)
  );
}
