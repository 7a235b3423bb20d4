/** Plans what a backup contains and where each part is stored. Pure. */
import {
  type ClusterImage,
  fnv1a32,
  isLocalVolumeUsed,
  isNodeReady,
  localDirectoryOf,
  localVolumeAnnotations,
  nodeHasImage,
  serverLabel,
  withoutTaggedDigests,
} from "#api/index.ts";
import { nodePoolLabel } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { fairOrder, shellQuoteIfNeeded } from "#lib/base/index.ts";
import {
  type BackupSource,
  claimOfVolume,
  findBackupSources,
  nfsShareId,
  type BackupSourceInput,
} from "../../api/backup-sources.ts";
import {
  clusterRepository,
  compareBackups,
  finishedBackups,
  isRestoreFinished,
  peerNodesBackupTarget,
  snapshotCopiesByPart,
  nodeBackupTarget,
  type StoredSnapshot,
  type VolumeToBackUp,
} from "../../api/backups.ts";
import type {
  BackedUpVolume,
  SkippedSource,
  Backup,
  BackupTarget,
  PinnedRepository,
  RepositoryName,
} from "../../api/kinds/backup.ts";
import type { Restore } from "../../api/kinds/restore.ts";

export interface BackupInput extends Omit<BackupSourceInput, "nodeNames"> {
  readonly target: BackupTarget;
  /** Name of the node that saves the store. */
  readonly leader: string;
  readonly nodes: readonly Node[];
  /** The other backups in the same location. */
  readonly earlier: readonly Backup[];
  readonly restores: readonly Restore[];
  /** Nodes to treat as ready even if they are not, because they are probably restarting. */
  readonly awaited?: ReadonlySet<string>;
}

export interface BackupPlan {
  readonly cluster: readonly RepositoryName[];
  readonly nodes: readonly NodeBackupPlan[];
  /** The sources that the user has not included. */
  readonly skipped: readonly BackupSource[];
  /** What cannot be backed up, and why. */
  readonly errors: readonly string[];
}

export interface NodeBackupPlan {
  readonly nodeName: string;
  readonly isServer: boolean;
  readonly repositories: readonly RepositoryName[];
  readonly sources: readonly BackupSource[];
}

/** Sources that share pods, and are therefore captured at the same point in time. */
export interface BackupSourceGroup {
  readonly sources: readonly BackupSource[];
  readonly pods: readonly Pod[];
}

const copiesDefault = 2;

export function planBackup(input: BackupInput): BackupPlan {
  const nodesByName = new Map(input.nodes.map((node) => [node.metadata.name, node]));
  // A local volume that no pod has used is empty.
  const all = findBackupSources({ ...input, nodeNames: [...nodesByName.keys()] }).filter(
    ({ type, volume }) => type !== "Local" || isLocalVolumeUsed(volume!),
  );
  const errors: string[] = [];
  const nodes: NodeBackupPlan[] = [];
  const included = all.filter(({ decision }) => decision === "Included");
  for (const [nodeName, sources] of Map.groupBy(included, (source) => source.nodeName)) {
    const node = nodesByName.get(nodeName);
    const repositories = repositoriesOf({ name: nodeName, writer: nodeName }, input);
    const ofNode =
      node === undefined || !isAvailable(node, input)
        ? `its node ${nodeName} is ${node ? "not ready" : "no longer in the cluster"}`
        : repositories.length === 0 && "no other node is ready";
    const savable: BackupSource[] = [];
    for (const group of groupBackupSources(sources)) {
      const isMoving = group.sources.some(
        ({ volume }) => volume?.metadata.annotations?.[localVolumeAnnotations.moving],
      );
      for (const source of group.sources) {
        const reason = skipReasonOf(source, input) || ofNode || (isMoving && "it is being moved");
        if (reason) errors.push(describeSourceBackupFailure(source, reason));
        else savable.push(source);
      }
    }
    const isServer = node?.metadata.labels?.[serverLabel] !== undefined;
    if (savable.length > 0) nodes.push({ nodeName, isServer, repositories, sources: savable });
  }
  return {
    cluster: repositoriesOf({ name: clusterRepository, writer: input.leader }, input),
    nodes,
    skipped: all.filter(({ decision }) => decision !== "Included"),
    errors,
  };
}

function skipReasonOf({ type, nodeName, path, pods }: BackupSource, { restores }: BackupInput): string | undefined {
  if (type === "Block") return "it is a raw block device";
  if (type === "Mounted" && !pods.some(isRunning)) return "no running pod mounts it";
  if (type !== "HostPath") return undefined;
  if (nodeName === "") return "no pod uses it, so its node is unknown";
  const isRestoring = restores.some(
    (each) =>
      !isRestoreFinished(each) && each.spec.hostPath?.path === path && (each.status?.node ?? nodeName) === nodeName,
  );
  return isRestoring ? "it is being restored" : undefined;
}

/** For any source but a local volume, the cause may be permanent, so the message explains how to exclude the source. */
export function describeSourceBackupFailure({ id, type }: BackupSource, reason: string): string {
  const advice = type === "Local" ? "" : `. To exclude it, run "agent volume exclude ${shellQuoteIfNeeded(id)}"`;
  return `${id} was not saved: ${reason}${advice}`;
}

const isRunning = ({ status }: Pod): boolean => status?.phase === "Running";

const isAvailable = (node: Node, { awaited }: BackupInput): boolean =>
  awaited?.has(node.metadata.name) === true || isNodeReady(node);

/**
 * Groups the sources on one node. Externally mounted volumes and those that are `isAlone`, such as single files, each
 * get their own group: they are copied differently, or can fail for reasons that must not affect the pod's other volumes.
 */
export function groupBackupSources(
  sources: readonly BackupSource[],
  isAlone: (source: BackupSource) => boolean = () => false,
): readonly BackupSourceGroup[] {
  const needsOwnGroup = (source: BackupSource) => source.type === "Mounted" || isAlone(source);
  const sourcesByPod = new Map<Pod, BackupSource[]>();
  for (const source of sources.filter((each) => !needsOwnGroup(each)))
    for (const pod of source.pods) sourcesByPod.getOrInsert(pod, []).push(source);
  const groups: BackupSourceGroup[] = [];
  const grouped = new Set<BackupSource>();
  for (const first of sources) {
    if (grouped.has(first)) continue;
    const members = new Set([first]);
    // Iterating a Set also visits the elements added during the iteration.
    for (const member of members) {
      grouped.add(member);
      if (!needsOwnGroup(member))
        for (const other of member.pods.flatMap((pod) => sourcesByPod.get(pod)!)) members.add(other);
    }
    groups.push({ sources: [...members], pods: [...new Set([...members].flatMap(({ pods }) => pods))] });
  }
  // Groups with hooks go last, so that slow hooks cannot use up a namespace's timeout before its other volumes.
  return groups.sort((a, b) => Number(hasHooks(a)) - Number(hasHooks(b)));
}

const hasHooks = ({ pods }: BackupSourceGroup): boolean =>
  pods.some(({ metadata }) =>
    Object.keys(metadata.annotations ?? {}).some((name) => name.endsWith("hook.backup.velero.io/command")),
  );

/** Returns where the kubelet finds the source, and the tags that identify its snapshots. */
export function volumeToBackUp({ id, name, type, path, volume, pods }: BackupSource, isFile: boolean): VolumeToBackUp {
  const tags = volume ? [`claim=${claimOfVolume(volume)}`, `volume=${name}`] : [`source=${id.replaceAll(",", "%2C")}`];
  if (type === "Local") return { directory: localDirectoryOf(volume!), tags };
  const directory = `source.${fnv1a32(name).toString(16)}`;
  if (type === "HostPath") return { directory, tags, hostPath: { path: path!, isFile } };
  const { metadata, spec } = pods.find(isRunning)!;
  const mounted = spec.volumes!.find(({ nfs, persistentVolumeClaim: claim }) =>
    volume ? claim?.claimName === volume.spec.claimRef!.name : nfs !== undefined && nfsShareId(nfs) === id,
  );
  return { directory, tags, mount: { podUid: metadata.uid, volumeName: mounted!.name } };
}

/**
 * Chooses where a repository is stored. With the location `nodes`, an existing repository stays on its host, so that
 * the next backup is incremental.
 *
 * For a new repository, servers are preferred, because a compromised worker could wipe its disk. Next come the nodes
 * that follow in name order, which spreads the load. NodePool nodes come last, because the autoscaler cannot remove a
 * repository host.
 */
function repositoriesOf(
  { name, writer }: { readonly name: string; readonly writer: string },
  input: BackupInput,
): readonly RepositoryName[] {
  const { target, nodes, earlier } = input;
  if (target.location !== peerNodesBackupTarget) return [{ location: target.location, name }];
  const used = finishedBackups(earlier)
    .flatMap(copiedRepositories)
    .filter((each) => each.name === name);
  const candidates = nodes
    .filter((node) => node.metadata.name !== writer && isAvailable(node, input))
    .map(({ metadata, spec }) => {
      const location = nodeBackupTarget(metadata.name);
      const age = used.findIndex((each) => each.location === location);
      const rank = [
        Number(spec?.unschedulable === true && age < 0),
        Number(metadata.labels?.[nodePoolLabel] !== undefined),
        age < 0 ? used.length : age,
        Number(metadata.labels?.[serverLabel] === undefined),
        Number(metadata.name < writer),
      ];
      return { location, rank };
    })
    .sort(
      (a, b) => a.rank.map((each, index) => each - b.rank[index]!).find(Boolean) ?? (a.location < b.location ? -1 : 1),
    );
  return candidates.slice(0, target.copies ?? copiesDefault).map(({ location }) => ({ location, name }));
}

/** Returns all snapshots that make up the backup. */
export const snapshotsOf = (backup: Backup): readonly StoredSnapshot[] => snapshotCopiesByPart(backup).flat();

/**
 * Returns true if a missing repository in this location is certainly lost. A directory, including one on an SFTP or
 * REST server, may just be on an unmounted disk, so its repositories are recreated only at the user's request.
 */
export const mayRecreateTarget = (location: string): boolean =>
  location === peerNodesBackupTarget || /^(s3|b2|gs|azure|swift):/.test(location);

export const repositoryKeyOf = ({ location, name }: RepositoryName): string => `${location} ${name}`;

export const distinctRepositories = (all: readonly RepositoryName[]): readonly RepositoryName[] => [
  ...new Map(all.map(({ location, name }) => [repositoryKeyOf({ location, name }), { location, name }])).values(),
];

/** Returns the repositories that contain a snapshot of the backup. */
export const copiedRepositories = (backup: Backup): readonly RepositoryName[] =>
  distinctRepositories(snapshotsOf(backup));

export interface RepositoryHistory {
  /** Snapshots that known backups stored in the repository. */
  readonly snapshotIds: readonly string[];
  /** The pinned digest of the master key. Absent if no backup has data here. */
  readonly keyDigest: string | undefined;
}

/** Returns what the Backups record about a repository since it was last recreated. The latest pinned key digest wins. */
export function repositoryHistoryOf(name: RepositoryName, all: readonly Backup[]): RepositoryHistory {
  const isSame = (other: RepositoryName) => repositoryKeyOf(other) === repositoryKeyOf(name);
  const current = all.filter(({ status }) => !status?.repositories?.some((each) => isSame(each) && each.recreated));
  const snapshots = finishedBackups(current).flatMap(snapshotsOf).filter(isSame);
  const pinned: PinnedRepository | undefined = current
    .toSorted(compareBackups)
    .flatMap(({ status }) => status?.repositories ?? [])
    .findLast((each) => isSame(each) && each.keyDigest !== undefined);
  return {
    snapshotIds: snapshots.map(({ snapshotId }) => snapshotId),
    keyDigest: snapshots.length === 0 ? undefined : pinned?.keyDigest,
  };
}

/** Returns the images that the leader can fetch, and an error for each image that it cannot. */
export function planImageBackup(
  images: readonly ClusterImage[],
  { nodes, architecture }: { readonly nodes: readonly Node[]; readonly architecture: string | undefined },
): { readonly saved: readonly ClusterImage[]; readonly errors: readonly string[] } {
  const saved: ClusterImage[] = [];
  const errors: string[] = [];
  const reported = new Set(withoutTaggedDigests(images));
  for (const image of images) {
    const reason =
      image.spec.architecture !== architecture
        ? `the leader cannot handle ${image.spec.architecture} images; export it with "agent image save"`
        : !nodes.some((node) => isNodeReady(node) && mayHaveImage(node, image)) && "no ready node has it";
    if (!reason) saved.push(image);
    else if (reported.has(image)) errors.push(describeImageBackupFailure(image, reason));
  }
  return { saved, errors };
}

/** A node reports an image shortly after it has loaded it. If it has lost the image instead, the fetch fails. */
const mayHaveImage = (node: Node, image: ClusterImage): boolean =>
  node.metadata.name === image.spec.nodeName || nodeHasImage(node, image);

export const describeImageBackupFailure = ({ metadata, spec }: ClusterImage, reason: string): string =>
  `the image ${spec.reference} was not saved: ${reason}. If you no longer need it, run "agent delete clusterimage ${metadata.name}"`;

/** About 2,500 volumes. The store accepts 1.5 MiB for the whole Backup. */
const volumesLengthMax = 2 ** 20;

/** Leaves out volumes of the namespaces that have the most, so that they cannot make the whole backup fail. */
export function fitVolumesInStatus(saved: readonly BackedUpVolume[]) {
  const lengthOf = (volume: BackedUpVolume) => JSON.stringify(volume).length;
  const ordered = fairOrder(saved, ({ claim }) => claim.split("/")[0], lengthOf);
  let length = 0;
  const volumes = ordered.filter((each) => (length += lengthOf(each)) <= volumesLengthMax);
  const errors = ordered
    .slice(volumes.length)
    .map(
      ({ claim, name }) =>
        `${claim || name} was not saved: the backup has too many volumes; use "agent volume exclude"`,
    );
  return { volumes, errors };
}

const skippedMax = { count: 500, length: 100_000, sourceLength: 1_000 };

/** Returns each owner's share of the skipped sources, sorted. A tenant chooses the names of its NFS shares. */
export function fitSkippedInStatus(
  skipped: readonly SkippedSource[],
  ownerOf: (source: string) => unknown,
): SkippedSource[] {
  const lengthOf = (each: SkippedSource) => JSON.stringify(each).length;
  const bySource = (a: SkippedSource, b: SkippedSource) => a.source.localeCompare(b.source);
  const cut = skipped
    .map((each) => ({ ...each, source: each.source.slice(0, skippedMax.sourceLength) }))
    .sort(bySource);
  let length = 0;
  return fairOrder(cut, ({ source }) => ownerOf(source), lengthOf)
    .slice(0, skippedMax.count)
    .filter((each) => (length += lengthOf(each)) <= skippedMax.length)
    .sort(bySource);
}
