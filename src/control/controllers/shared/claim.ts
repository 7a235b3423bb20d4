/**
 * Which objects an owner controls, adopts and releases, as its selector says. Pure; adoption.ts writes the owner
 * references.
 */
import { controllerOf, selectorMatches, type KubeObject, type Selector } from "#api/index.ts";

export interface Claim<T extends KubeObject> {
  /** These objects are controlled by the owner and selected, also while they are being deleted. */
  readonly owned: readonly T[];
  /** These objects are selected, and have no controller. */
  readonly adopt: readonly T[];
  /** These objects are controlled by the owner, but no longer selected. */
  readonly release: readonly T[];
}

/** An owner that is being deleted neither adopts nor releases. Objects that are being deleted are not adopted. */
export function claimChildren<T extends KubeObject>(
  owner: KubeObject,
  selector: Selector,
  candidates: Iterable<T>,
): Claim<T> {
  const claim = { owned: [] as T[], adopt: [] as T[], release: [] as T[] };
  const isLeaving = owner.metadata.deletionTimestamp !== undefined;
  for (const child of candidates) {
    const controller = controllerOf(child);
    if (controller && controller.uid !== owner.metadata.uid) continue;
    const matches = selectorMatches(selector, child.metadata.labels);
    if (controller && matches) claim.owned.push(child);
    else if (isLeaving) continue;
    else if (controller) claim.release.push(child);
    else if (matches && !child.metadata.deletionTimestamp) claim.adopt.push(child);
  }
  return claim;
}
