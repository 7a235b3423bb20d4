/**
 * Decides from an owner's selector which objects it keeps, adopts and releases. Pure; adoption.ts writes the owner
 * references.
 */
import { controllerOf, selectorMatches, type KubeObject, type Selector } from "#api/index.ts";

export interface OwnershipClaim<T extends KubeObject> {
  /** Objects that the owner controls and selects, including terminating objects. */
  readonly owned: readonly T[];
  /** Selected objects that have no controller. */
  readonly adopt: readonly T[];
  /** Objects that the owner controls but no longer selects. */
  readonly release: readonly T[];
}

/** A terminating owner neither adopts nor releases. Terminating objects are not adopted. */
export function claimChildren<T extends KubeObject>(
  owner: KubeObject,
  selector: Selector,
  candidates: Iterable<T>,
  accepts: (child: T) => boolean = () => true,
): OwnershipClaim<T> {
  const claim = { owned: [] as T[], adopt: [] as T[], release: [] as T[] };
  const isLeaving = owner.metadata.deletionTimestamp !== undefined;
  for (const child of candidates) {
    const controller = controllerOf(child);
    if (controller && controller.uid !== owner.metadata.uid) continue;
    const matches = selectorMatches(selector, child.metadata.labels) && accepts(child);
    if (controller && matches) claim.owned.push(child);
    else if (isLeaving) continue;
    else if (controller) claim.release.push(child);
    else if (matches && !child.metadata.deletionTimestamp) claim.adopt.push(child);
  }
  return claim;
}
