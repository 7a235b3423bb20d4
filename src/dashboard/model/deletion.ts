/** What goes with a deleted object. */
import type { KubeObject } from "#api/index.ts";

/** Returns the objects that the garbage collector deletes after `object`: those that have no other owner left. */
export function dependentsOf(object: KubeObject, candidates: readonly KubeObject[]): readonly KubeObject[] {
  const deleted = new Set([object.metadata.uid]);
  const found: KubeObject[] = [];
  const isOrphaned = ({ metadata: { uid, ownerReferences: owners = [] } }: KubeObject) =>
    !deleted.has(uid) && owners.length > 0 && owners.every((owner) => deleted.has(owner.uid));
  for (let next = candidates.filter(isOrphaned); next.length > 0; next = candidates.filter(isOrphaned)) {
    for (const each of next) deleted.add(each.metadata.uid);
    found.push(...next);
  }
  return found;
}

const namesMax = 8;

/** Returns one line for each kind. */
export const namesByKind = (objects: readonly KubeObject[]): readonly (readonly [kind: string, names: string])[] =>
  Array.from(
    Map.groupBy(objects, ({ kind }) => kind!),
    ([kind, all]) => {
      const names = all.slice(0, namesMax).map(({ metadata }) => metadata.name);
      return [kind, names.join(", ") + (all.length > namesMax ? `, +${all.length - namesMax}` : "")];
    },
  );
