/** Compares who uses each volume before and after a deployment. Pure. */
import { anonymousVolumeAnnotation } from "#api/application/index.ts";
import { type Draft, imageRepositoryOf, type KubeObject, qualifyImageName } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { isClaim, workloadImagesOf } from "./manifests.ts";
import { persistentMountsOf } from "./persistent-mounts.ts";
import type { Risk } from "./risks.ts";

export interface VolumeComparison {
  /** The namespace's claims and workloads before the deployment. */
  readonly before: readonly KubeObject[];
  readonly after: readonly KubeObject[];
  /** The last manifests of the workloads that are gone. Their data is still there. */
  readonly removed: readonly KubeObject[];
  /** The manifests of the completed releases, newest first. What one of them has shared needs no further question. */
  readonly releases?: readonly (readonly KubeObject[])[];
  /** The workloads that keep running, although they are no longer declared. */
  readonly orphans?: readonly string[] | undefined;
  /** Read-only host paths that hold source code, and so may come from any checkout. */
  readonly sourcePaths?: readonly string[] | undefined;
}

type Use = ReturnType<typeof persistentMountsOf>[number] & { readonly name: string; readonly workload: KubeObject };

const usesOf = (objects: readonly KubeObject[]): readonly Use[] =>
  objects.flatMap((workload) =>
    persistentMountsOf(workload).map((mount) => ({ ...mount, workload, name: workload.metadata.name! })),
  );

export function volumeRisksOf(comparison: VolumeComparison): readonly Risk[] {
  const claims = comparison.before.filter(isClaim).map(({ metadata }) => metadata.name);
  const hasData = ({ claimName }: Use) => claimName === undefined || claims.includes(claimName);
  const live = usesOf(comparison.before).filter(hasData);
  const former = usesOf(comparison.removed).filter(hasData);
  const next = usesOf(comparison.after);
  return [
    ...newWritersOf(live, former, next, (comparison.releases ?? []).map(usesOf)),
    ...[...live, ...former].flatMap((use) => lossOf(use, next, comparison)),
  ];
}

function newWritersOf(
  live: readonly Use[],
  former: readonly Use[],
  next: readonly Use[],
  releases: readonly (readonly Use[])[],
): readonly Risk[] {
  const written = [...live, ...former].filter(({ readOnly }) => !readOnly);
  return [...new Set(written.map(({ location }) => location))].flatMap((location): Risk[] => {
    const writersIn = (uses: readonly Use[]) => uses.filter((use) => !use.readOnly && overlap(use.location, location));
    const writers = writersIn(next).filter(hasPods);
    const names = namesOf(writers);
    const gainsOver = (old: readonly Use[]) =>
      names.length > Math.max(namesOf(old).length, 1) ||
      writers.some(
        (use) =>
          hasConcurrentPods(use) && !old.some((each) => each.location === use.location && hasConcurrentPods(each)),
      );
    const declared = releases.map((uses) =>
      writersIn(uses)
        .filter(({ name }) => names.includes(name))
        .filter(hasPods),
    );
    const last =
      [live, ...releases]
        .map(writersIn)
        .find(({ length }) => length > 0)
        ?.filter(hasPods) ?? [];
    return [last, ...declared].every(gainsOver) ? [{ type: "writer", name: location, items: names }] : [];
  });
}

const namesOf = (uses: readonly Use[]): readonly string[] => [...new Set(uses.map(({ name }) => name))].sort();

const overlap = (a: string, b: string): boolean => `${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`);

const hasPods = ({ workload }: Use): boolean => (workload as Draft<Deployment>).spec!.replicas !== 0;

/** A rolling update starts the new pod before it stops the old one. */
function hasConcurrentPods({ workload }: Use): boolean {
  const { replicas = 1, strategy } = (workload as Draft<Deployment>).spec!;
  const { parallelism = 1 } = (workload as Draft<Job>).spec!;
  return Math.max(replicas, parallelism) > 1 || strategy?.type === "RollingUpdate";
}

function lossOf(use: Use, next: readonly Use[], comparison: VolumeComparison): readonly Risk[] {
  const { before, after, removed, orphans = [], sourcePaths = [] } = comparison;
  const { name, workload, mountPath, location, readOnly } = use;
  const namesakeIn = (objects: readonly KubeObject[], wanted: string) =>
    objects.some((each) => each.metadata.name === wanted && workloadImagesOf(each).length > 0);
  const isAnonymous = ({ claimName }: Use) =>
    [...before, ...after].some(
      ({ metadata }) => metadata.name === claimName && metadata.annotations?.[anonymousVolumeAnnotation] !== undefined,
    );
  // As in Docker, `down` and `up -V` are meant to give a container new anonymous volumes.
  const wasRemoved = removed.includes(workload);
  if (wasRemoved && (isAnonymous(use) || namesakeIn(before, name))) return [];

  // A new workload with the same image takes the place of one that is no longer declared.
  const stays = namesakeIn(after, name) && !orphans.includes(name);
  const isNew = (other: Use) => !namesakeIn(wasRemoved ? [...before, ...removed] : before, other.name);
  const isHeir = (other: Use) =>
    stays ? other.name === name : isNew(other) && repositoryOf(other) === repositoryOf(use);
  const heirs = next.filter(isHeir);
  const successor = heirs.find((each) => each.mountPath === mountPath);
  if (successor === undefined) {
    const keepers = stays ? heirs : next.filter((each) => !each.readOnly);
    const isKept = readOnly || (wasRemoved && !stays) || keepers.some((each) => each.location === location);
    return isKept ? [] : [{ type: "detach", name, items: [mountPath, location] }];
  }

  const isSame = (stays ? [successor] : heirs).some((each) => each.location === location);
  const isRenewed = stays && isAnonymous(use) && isAnonymous(successor);
  if (isSame || isRenewed || (readOnly && sourcePaths.includes(successor.location))) return [];
  return [{ type: "replace", name: successor.name, items: [mountPath, location, successor.location] }];
}

const repositoryOf = ({ workload }: Use): string => imageRepositoryOf(qualifyImageName(workloadImagesOf(workload)[0]!));
