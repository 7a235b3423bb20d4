/**
 * Decides what the garbage collector does with one object. Pure.
 *
 * ```
 * terminating, orphan finalizer               remove the dependents' owner references, then the finalizer
 * terminating, foregroundDeletion finalizer   delete all dependents, wait for the blocking ones, then remove the finalizer
 * terminating otherwise                       do nothing
 * no owners, or at least one present          keep; remove references to absent or waiting owners
 * all owners absent or waiting                delete
 * any owner in an unknown state               keep
 * ```
 */
import type { OwnerReference } from "#api/types/meta.v1.ts";
import {
  foregroundFinalizer,
  hasFinalizer,
  isWaitingForDependents,
  orphanFinalizer,
  ownersOf,
  type GraphNode,
} from "./graph.ts";

/** `waiting` means that the owner is being deleted in the foreground and waits for its dependents. */
export type OwnerState = "present" | "waiting" | "absent" | "unknown";

export type Propagation = "Orphan" | "Foreground" | "Background";

export type GarbageCollectionPlan =
  | { readonly type: "keep" }
  | { readonly type: "orphanDependents"; readonly dependents: readonly GraphNode[] }
  | { readonly type: "removeFinalizer"; readonly finalizer: string }
  /** The owner waits for some of these dependents, which are processed next. */
  | { readonly type: "wakeDependents"; readonly dependents: readonly GraphNode[] }
  | { readonly type: "setOwners"; readonly ownerReferences: readonly OwnerReference[] }
  | {
      readonly type: "delete";
      readonly propagation: Propagation;
      /** Clear `blockOwnerDeletion` on this object's owner references first, to break a possible ownership cycle. */
      readonly unblockOwners: boolean;
    };

export interface GarbageCollectionInput {
  readonly node: GraphNode;
  readonly dependents: readonly GraphNode[];
  readonly stateOf: (owner: OwnerReference) => OwnerState;
}

export function planGarbageCollection({ node, dependents, stateOf }: GarbageCollectionInput): GarbageCollectionPlan {
  if (node.metadata.deletionTimestamp) return planDeparture(node, dependents);
  const owners = ownersOf(node);
  if (owners.length === 0) return { type: "keep" };
  const states = owners.map((owner) => ({ owner, state: stateOf(owner) }));
  if (states.some((each) => each.state === "unknown")) return { type: "keep" };

  const staying = states.filter((each) => each.state === "present").map((each) => each.owner);
  if (staying.length === owners.length) return { type: "keep" };
  if (staying.length > 0) return { type: "setOwners", ownerReferences: staying };
  const isAwaited = states.some((each) => each.state === "waiting");
  if (isAwaited && dependents.length > 0) {
    return { type: "delete", propagation: "Foreground", unblockOwners: dependents.some(isWaitingForDependents) };
  }
  return { type: "delete", propagation: propagationBy(node), unblockOwners: false };
}

function planDeparture(node: GraphNode, dependents: readonly GraphNode[]): GarbageCollectionPlan {
  if (hasFinalizer(node, orphanFinalizer)) {
    return dependents.length > 0
      ? { type: "orphanDependents", dependents }
      : { type: "removeFinalizer", finalizer: orphanFinalizer };
  }
  if (!hasFinalizer(node, foregroundFinalizer)) return { type: "keep" };
  return dependents.some((each) => isBlocking(each, node))
    ? { type: "wakeDependents", dependents }
    : { type: "removeFinalizer", finalizer: foregroundFinalizer };
}

function isBlocking(dependent: GraphNode, owner: GraphNode): boolean {
  return ownersOf(dependent).some((each) => each.uid === owner.metadata.uid && each.blockOwnerDeletion === true);
}

/** Honors the propagation policy that an earlier request recorded as a finalizer. */
function propagationBy(node: GraphNode): Propagation {
  if (hasFinalizer(node, orphanFinalizer)) return "Orphan";
  return hasFinalizer(node, foregroundFinalizer) ? "Foreground" : "Background";
}
