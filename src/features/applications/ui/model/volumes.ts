/** Lists an application's persistent data, with the newest backup of each volume. */
import { hostMountsOf, isInDirectory, isLocalVolume, localVolumeNodeOf, podTemplateOf } from "#api/index.ts";
import type { Node, PersistentVolume, PersistentVolumeClaim, PodSpec } from "#api/types/core.v1.ts";
import { type BackupSource, latestCopyOf } from "#features/backup/api/backup-sources.ts";
import { latestVolumeCopies, backupTimeOf } from "#features/backup/api/backups.ts";
import type { Backup, BackupRule } from "#features/backup/api/index.ts";
import { backupSourcesOf } from "#features/backup/problems/summary.ts";
import type { VolumeReplication } from "#features/replication/api/volume-replication.ts";
import { type Application, belongsToApplication, type ApplicationService } from "./applications.ts";

/** Each list is undefined if the user may not read it, or if it is still loading. */
export interface ClusterInfrastructure {
  readonly nodes: readonly Node[] | undefined;
  /** Those in the application's namespace. */
  readonly persistentVolumeClaims: readonly PersistentVolumeClaim[] | undefined;
  readonly persistentVolumes: readonly PersistentVolume[] | undefined;
  readonly backups: readonly Backup[] | undefined;
  readonly backupRules: readonly BackupRule[] | undefined;
  readonly volumeReplications: readonly VolumeReplication[] | undefined;
}

export interface DataVolume {
  readonly type: "claim" | "hostPath";
  /** The claim's name, or the path on the node. */
  readonly name: string;
  /** The names of the services that mount it. */
  readonly users: readonly string[];
  readonly capacity?: string | undefined;
  readonly node?: string | undefined;
  readonly backup: LastBackup;
}

/** `time` is in RFC 3339 format. `undecided` means that backups skip the volume until an administrator includes it. */
export type LastBackup = { readonly time: string } | "none" | "excluded" | "undecided" | "unknown";

export function applicationVolumesOf(
  application: Application,
  infrastructure: ClusterInfrastructure,
): readonly DataVolume[] {
  const { namespace, parts } = application;
  const { persistentVolumeClaims: claims = [], backups = [] } = infrastructure;
  const isKnown = Object.values(infrastructure).every((list) => list !== undefined);
  const sources = backupSourcesOf({ ...infrastructure, pods: parts.flatMap(({ pods }) => pods) });
  const copies = latestVolumeCopies(backups);
  const lastBackupOf = (source: BackupSource | undefined): LastBackup => {
    if (!isKnown) return "unknown";
    if (source?.decision === "Excluded") return "excluded";
    if (source?.decision === "Undecided") return "undecided";
    const copy = source?.volume ? latestCopyOf(source.volume, copies) : source && copies.get(source.name);
    return copy ? { time: backupTimeOf(copy.backup) } : "none";
  };
  const labelled = claims
    .filter((claim) => belongsToApplication(claim, application))
    .map(({ metadata }) => metadata.name);
  const ofClaims = [...new Set([...parts.flatMap(claimNamesOf), ...labelled])].map((name): DataVolume => {
    const { claim, volume } = findClaim(name, infrastructure);
    return {
      type: "claim",
      name,
      users: parts.filter((part) => claimNamesOf(part).includes(name)).map((part) => part.name),
      capacity: (claim?.status?.capacity ?? claim?.spec?.resources?.requests)?.["storage"]?.toString(),
      node: volume && isLocalVolume(volume) ? localVolumeNodeOf(volume) : undefined,
      backup: lastBackupOf(sources.find((each) => each.id === `${namespace}/${name}` && each.volume === volume)),
    };
  });
  const mounts = parts.flatMap((part) => {
    const nodes = new Set(part.pods.flatMap(({ spec }) => spec?.nodeName ?? []));
    return hostPathsOf(part).flatMap((path) =>
      (nodes.size > 0 ? [...nodes] : [undefined]).map((node) => ({ part, path, node })),
    );
  });
  const ofPaths = [...Map.groupBy(mounts, ({ path, node }) => `${node}:${path}`).values()].map((same): DataVolume => {
    const { path, node } = same[0]!;
    const source = sources.find((each) => each.nodeName === node && each.path && isInDirectory(path, each.path));
    // Each node has its own files at a path, and without a pod it is unknown which node is meant.
    const backup = node === undefined ? "unknown" : lastBackupOf(source);
    return { type: "hostPath", name: path, users: same.map(({ part }) => part.name), node, backup };
  });
  return [...ofClaims, ...ofPaths];
}

export function findClaim(name: string, { persistentVolumeClaims, persistentVolumes }: ClusterInfrastructure) {
  const claim = persistentVolumeClaims?.find(({ metadata }) => metadata.name === name);
  return { claim, volume: persistentVolumes?.find(({ metadata }) => metadata.name === claim?.spec?.volumeName) };
}

export const pvcNamesOf = (spec: PodSpec | undefined): readonly string[] =>
  (spec?.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);

/** A StatefulSet's claims appear only in its pods. */
export const claimNamesOf = ({ workload, pods }: ApplicationService): readonly string[] =>
  [podTemplateOf(workload), ...pods].flatMap((each) => pvcNamesOf(each?.spec));

/** Returns the paths on the node that the service writes to. */
export const hostPathsOf = ({ workload }: ApplicationService): readonly string[] => [
  ...new Set(hostMountsOf(podTemplateOf(workload)?.spec).flatMap(({ path, isWritable }) => (isWritable ? [path] : []))),
];
