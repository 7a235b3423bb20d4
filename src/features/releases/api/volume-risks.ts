/** Compares who uses each volume before and after a deployment. Pure. */
import { anonymousVolumeAnnotation } from "#api/application/index.ts";
import { type Draft, imageRepositoryOf, type KubeObject, qualifyImageName } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Job } from "#api/types/batch.v1.ts";
import { ReleaseError } from "./context.ts";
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
  /** Whether another anonymous volume is a risk too. A rollback brings back an old one, not an empty one. */
  readonly keepsAnonymous?: boolean | undefined;
}

type Use = ReturnType<typeof persistentMountsOf>[number] & {
  readonly name: string;
  readonly workload: KubeObject;
  readonly repository: string;
};

const usesOf = (objects: readonly KubeObject[]): readonly Use[] =>
  objects.flatMap((workload) => {
    const repository = imageRepositoryOf(qualifyImageName(workloadImagesOf(workload)[0] ?? "none"));
    return persistentMountsOf(workload).map((mount) => ({
      ...mount,
      workload,
      repository,
      name: workload.metadata.name!,
    }));
  });

/** Each mount is compared with every other. */
const mountsMax = 1000;

export function volumeRisksOf(comparison: VolumeComparison): readonly Risk[] {
  const claims = comparison.before.filter(isClaim).map(({ metadata }) => metadata.name);
  const hasData = ({ claimName }: Use) => claimName === undefined || claims.includes(claimName);
  const live = usesOf(comparison.before).filter(hasData);
  const former = usesOf(comparison.removed).filter(hasData);
  const next = usesOf(comparison.after);
  const releases = (comparison.releases ?? []).map(usesOf);
  if ([live, former, next].some(({ length }) => length > mountsMax))
    throw new ReleaseError(
      `the workloads of a namespace with applications may have at most ${mountsMax} mounts of volumes`,
    );
  const lossOf = lossFinderOf(next, comparison);
  return [...newWritersOf(live, former, next, releases), ...[...live, ...former].flatMap(lossOf)];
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
    if (!gainsOver([])) return [];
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

const overlap = (a: string, b: string): boolean =>
  a === b || (a.length < b.length ? b[a.length] === "/" && b.startsWith(a) : a[b.length] === "/" && a.startsWith(b));

const hasPods = ({ workload }: Use): boolean => (workload as Draft<Deployment>).spec!.replicas !== 0;

/** A rolling update starts the new pod before it stops the old one. */
function hasConcurrentPods({ workload }: Use): boolean {
  const { replicas = 1, strategy } = (workload as Draft<Deployment>).spec!;
  const { parallelism = 1 } = (workload as Draft<Job>).spec!;
  return Math.max(replicas, parallelism) > 1 || strategy?.type === "RollingUpdate";
}

function lossFinderOf(next: readonly Use[], comparison: VolumeComparison): (use: Use) => readonly Risk[] {
  const { orphans = [], sourcePaths = [] } = comparison;
  const workloadNamesOf = (objects: readonly KubeObject[]) =>
    new Set(objects.flatMap((each) => (workloadImagesOf(each).length > 0 ? each.metadata.name : [])));
  const before = workloadNamesOf(comparison.before);
  const after = workloadNamesOf(comparison.after);
  const removed = workloadNamesOf(comparison.removed);
  const anonymous = new Set(
    [...comparison.before, ...comparison.after].flatMap(({ metadata }) =>
      metadata.annotations?.[anonymousVolumeAnnotation] === undefined ? [] : metadata.name,
    ),
  );
  const isAnonymous = ({ claimName }: Use): boolean => anonymous.has(claimName);
  return (use) => {
    const { name, workload, mountPath, location, readOnly } = use;
    // As in Docker, `down` and `up -V` are meant to give a container new anonymous volumes.
    const wasRemoved = comparison.removed.includes(workload);
    if (wasRemoved && (isAnonymous(use) || before.has(name))) return [];

    // A new workload with the same image takes the place of one that is no longer declared.
    const stays = after.has(name) && !orphans.includes(name);
    const isNew = (other: Use) => !before.has(other.name) && !(wasRemoved && removed.has(other.name));
    const isHeir = (other: Use) => (stays ? other.name === name : isNew(other) && other.repository === use.repository);
    const heirs = next.filter(isHeir);
    const successor = heirs.find((each) => each.mountPath === mountPath);
    if (successor === undefined) {
      const keepers = stays ? heirs : next.filter((each) => !each.readOnly);
      const isKept = readOnly || (wasRemoved && !stays) || keepers.some((each) => each.location === location);
      return isKept ? [] : [{ type: "detach", name, items: [mountPath, location] }];
    }

    const isSame = (stays ? [successor] : heirs).some((each) => each.location === location);
    const isRenewed = !comparison.keepsAnonymous && stays && isAnonymous(use) && isAnonymous(successor);
    if (isSame || isRenewed || (readOnly && sourcePaths.includes(successor.location))) return [];
    return [{ type: "replace", name: successor.name, items: [mountPath, location, successor.location] }];
  };
}
