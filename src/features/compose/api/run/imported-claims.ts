/** Lets a project take over the claims that `agent volume import` created before its first `up`. */
import { resourceReferences } from "#api/client/index.ts";
import { type Draft, type KubeObject, localVolumeAnnotations, storageBytes } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { kindNameKey } from "#features/releases/api/index.ts";
import { managedByDeployLabel } from "#api/application/index.ts";
import { composeLabels } from "../names.ts";
import type { ChangeSet } from "./apply.ts";
import { isClaim } from "./objects.ts";
import type { ProjectHandle } from "./observer.ts";

/** Treats the imported claims that the project defines, and that nothing else owns, as the project's own. */
export async function adoptImportedClaims(
  { client, namespace, warn }: ProjectHandle,
  changeSet: ChangeSet,
): Promise<ChangeSet> {
  const { present, applied } = changeSet;
  if (!applied.some(isClaim)) return changeSet;
  const { items } = await client.list(resourceReferences.persistentVolumeClaims, { namespace });
  const imported = items.filter(({ metadata }) => metadata.annotations?.[localVolumeAnnotations.imported]);
  const find = <T extends KubeObject>(objects: readonly T[], object: KubeObject) =>
    objects.find((each) => kindNameKey(each) === kindNameKey(object));
  const { adopted = [], unused = [] } = Object.groupBy(
    imported.filter(
      ({ metadata: { labels } }) => !labels?.[composeLabels.project] && !labels?.[managedByDeployLabel.label],
    ),
    (claim) => (find(applied, claim) ? "adopted" : "unused"),
  );
  const created = applied.filter((each) => isClaim(each) && !find(items, each));
  const namesOf = (objects: readonly KubeObject[]) => objects.map(({ metadata }) => metadata.name).join(", ");
  if (unused.length > 0 && created.length > 0)
    warn(`data was imported into ${namesOf(unused)}, but not into ${namesOf(created)}, which will start empty`);
  // The import did not know `x-kubun.size`, and a claim cannot shrink.
  const keepSize = (object: Draft<PersistentVolumeClaim>): Draft<PersistentVolumeClaim> => {
    const resources = find(imported, object)?.spec!.resources;
    const isLarger = resources && storageBytes(resources.requests) > storageBytes(object.spec!.resources?.requests);
    return isLarger ? { ...object, spec: { ...object.spec, resources } } : object;
  };
  return { ...changeSet, present: [...present, ...adopted], applied: applied.map(keepSize) };
}
