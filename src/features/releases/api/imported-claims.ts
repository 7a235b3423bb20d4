/** Lets an application take over the claims that `agent volume import` created before its first release. Pure. */
import { composeProjectLabel, managedByDeployLabel } from "#api/application/index.ts";
import { type Draft, type KubeObject, localVolumeAnnotations, storageBytes } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { ApplicationState } from "./application.ts";
import { findObject, isClaim } from "./manifests.ts";

/** Treats the imported claims that the application declares, and that nothing else owns, as its own. */
export function adoptImportedClaims(
  state: ApplicationState,
  applied: readonly KubeObject[],
  warn: (text: string) => void,
) {
  const claims: readonly Draft<PersistentVolumeClaim>[] = [...state.present, ...state.neighbors].filter(isClaim);
  const imported = claims.filter(({ metadata }) => metadata.annotations?.[localVolumeAnnotations.imported]);
  const { adopted = [], unused = [] } = Object.groupBy(
    imported.filter(
      ({ metadata: { labels } }) => !labels?.[composeProjectLabel] && !labels?.[managedByDeployLabel.label],
    ),
    (claim) => (findObject(applied, claim) ? "adopted" : "unused"),
  );
  const created = applied.filter((each) => isClaim(each) && !findObject(claims, each));
  const namesOf = (objects: readonly KubeObject[]) => objects.map(({ metadata }) => metadata.name).join(", ");
  if (unused.length > 0 && created.length > 0)
    warn(`data was imported into ${namesOf(unused)}, but not into ${namesOf(created)}, which will start empty`);
  // The import did not know the declared size, and a claim cannot shrink.
  const keepSize = (object: Draft<PersistentVolumeClaim>): Draft<PersistentVolumeClaim> => {
    const resources = findObject(imported, object)?.spec!.resources;
    const isLarger = resources && storageBytes(resources.requests) > storageBytes(object.spec!.resources?.requests);
    return isLarger ? { ...object, spec: { ...object.spec, resources } } : object;
  };
  return {
    state: { ...state, present: [...state.present, ...adopted] },
    applied: applied.map(keepSize),
  };
}
