/**
 * Decides which claim backs an anonymous volume (docs/internals/applications.md#anonymous-volumes). As in Docker, a new
 * container inherits the volumes of the container that it replaces, and otherwise gets new ones. Pure.
 */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { DaemonSet, Deployment } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { composeAnnotations, toDnsLabel, composeServiceOf, shortHash } from "../names.ts";
import { serviceTemplateOf } from "./pod-template.ts";

type Workload = Manifest<Deployment | Job | DaemonSet | CronJob>;

/** What the cluster already has of a project. */
export interface DeployedObjects {
  readonly workloads: readonly Workload[];
  /** The last recorded workload of each service that has none now, as after `down`. */
  readonly removed?: readonly Workload[];
  readonly claims: readonly Manifest<PersistentVolumeClaim>[];
}

/** What a node has read from an image's configuration. */
export interface ImageInfo {
  /** The image that the facts describe. */
  readonly image: string;
  /** The `VOLUME` paths. */
  readonly volumes: readonly string[];
  readonly hasHealthcheck: boolean;
  /** The TCP port of `EXPOSE`, if there is exactly one. */
  readonly port?: number | undefined;
}

/** The name of the first claim for an anonymous volume. Later claims add `-2`, `-3` and so on. */
export const anonymousClaimName = (service: string, path: string): string =>
  `${toDnsLabel(service)}-${shortHash(path)}`;

export const isAnonymousClaim = (name: string, service: string, path: string): boolean =>
  `${name}-`.startsWith(`${anonymousClaimName(service, path)}-`);

/** Returns the claim that the service has at `path`, or the name for a new claim if it has none or `isRenewed`. */
export function anonymousClaimNameAt(
  deployed: DeployedObjects,
  { service, path, isRenewed }: { service: string; path: string; isRenewed: boolean },
): string {
  const workload = deployed.workloads.find((each) => composeServiceOf(each) === service);
  const inherited = workload && claimsByPath(workload).get(path);
  if (inherited !== undefined && !isRenewed) return inherited;
  const nameOf = (number: number): string => anonymousClaimName(service, path) + (number > 1 ? `-${number}` : "");
  const exists = (name: string): boolean => deployed.claims.some(({ metadata }) => metadata.name === name);
  for (let number = 1; ; number++) {
    const name = nameOf(number);
    const isSuperseded = exists(name) && exists(nameOf(number + 1));
    if (name !== inherited && !isSuperseded && !isTaken(deployed, name)) return name;
  }
}

/**
 * An unbound claim was left by a failed `up`, and has no data. Nor has one that the owner of a network holds for another
 * service, which has not mounted it yet.
 */
function isTaken({ workloads, removed = [], claims }: DeployedObjects, name: string): boolean {
  const claim = claims.find(({ metadata }) => metadata.name === name);
  if (claim?.metadata.deletionTimestamp) return true;
  if (!claim?.spec?.volumeName) return false;
  const holds = (workload: Workload): boolean =>
    (serviceTemplateOf(workload).spec!.volumes ?? []).some((each) => each.persistentVolumeClaim?.claimName === name);
  const mounts = (workload: Workload): boolean => [...claimsByPath(workload).values()].includes(name);
  return !workloads.some(holds) || [...workloads, ...removed].some(mounts);
}

/**
 * Returns the paths whose anonymous claims were chosen for a state that has changed since. Such a claim is neither the
 * one that the service has now, nor a new one that it is due.
 *
 * @param objects what the conversion has made for the workload
 */
export function outdatedAnonymousPathsOf(
  deployed: DeployedObjects,
  { workload, objects }: { readonly workload: Workload; readonly objects: readonly KubeObject[] },
  mayRenew: boolean,
): readonly string[] {
  const live = deployed.workloads.find((each) => composeServiceOf(each) === composeServiceOf(workload));
  return [...claimsByPath(workload)].flatMap(([path, name]) => {
    const isAnonymous = objects.some(
      ({ metadata }) =>
        metadata.name === name &&
        metadata.annotations?.[composeAnnotations.anonymousVolumeOf] === composeServiceOf(workload),
    );
    const inherited = live && claimsByPath(live).get(path);
    const isNew = !isTaken(deployed, name);
    return !isAnonymous || name === inherited || (isNew && (inherited === undefined || mayRenew)) ? [] : path;
  });
}

/** Returns the names of the claims for the workload's own anonymous volumes. */
export const anonymousClaimsOf = (workload: Workload): readonly string[] =>
  [...claimsByPath(workload)]
    .filter(([path, name]) => isAnonymousClaim(name, composeServiceOf(workload)!, path))
    .map(([, name]) => name);

function claimsByPath(workload: Workload): ReadonlyMap<string, string> {
  const { volumes = [], containers } = serviceTemplateOf(workload).spec!;
  return new Map(
    (containers[0]!.volumeMounts ?? []).flatMap(({ name, mountPath, subPath }) => {
      const claim = volumes.find((each) => each.name === name)?.persistentVolumeClaim;
      return claim && !subPath ? [[mountPath, claim.claimName]] : [];
    }),
  );
}

/** Returns the facts that `up` recorded on a workload. They may describe an earlier image. */
export const imageInfoOf = ({ metadata }: Workload): ImageInfo | undefined =>
  parseImageInfo(metadata.annotations?.[composeAnnotations.image]);

/** An image is untrusted, and each path becomes a claim. */
const imageVolumesMax = 20;

/** Returns undefined unless `text` is valid. Normalizes the paths, and omits those that cannot be volumes. */
export function parseImageInfo(text: string | undefined): ImageInfo | undefined {
  try {
    const { image, volumes, hasHealthcheck, port } = JSON.parse(text ?? "") as ImageInfo;
    const paths = volumes
      .map((path) => `/${path.split("/").filter(Boolean).join("/")}`)
      .filter((path) => !/^\/((proc|sys|dev)(\/|$)|$)|\/\.\.?(\/|$)/.test(path));
    return {
      image,
      volumes: [...new Set(paths)].slice(0, imageVolumesMax),
      hasHealthcheck: hasHealthcheck === true,
      port: Number.isInteger(port) ? port : undefined,
    };
  } catch {
    return undefined;
  }
}
