/**
 * Lists the persistent storage that pods write to, and whether backups include it
 * (docs/internals/backups.md#what-is-saved). Backups, `agent status`, `agent volume list` and the dashboard all use
 * this list, so they cannot disagree.
 */
import {
  isBeingReclaimed,
  containersOf,
  type Draft,
  fnv1a32,
  hostMountsOf,
  hostPathId,
  hostPathOfVolume,
  isInDirectory,
  isLocalVolume,
  keyOf,
  type LiveObject,
  localVolumeAnnotations,
  localVolumeNodeOf,
  type Manifest,
  normalizeHostPath,
  parseHostPathId,
  pathsOverlap,
  usesVolume,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import {
  finishedBackups,
  excludeFromBackupLabel,
  type LatestVolumeCopy,
  restorableVolumes,
  type VolumeCopy,
} from "./backups.ts";
import type { BackupRule } from "./kinds/backup-rule.ts";
import type { Backup, BackedUpVolume } from "./kinds/backup.ts";

export interface BackupSource {
  /** Name used in commands and BackupRules: `NAMESPACE/CLAIM`, `NODE:/PATH` or `nfs://SERVER/PATH`. */
  readonly id: string;
  /** Name used in a backup: the PersistentVolume name, or `id` for an inline volume. */
  readonly name: string;
  /**
   * - `Local`: a volume in the built-in storage class.
   * - `HostPath`: a directory or file on a node, referenced by a pod or a PersistentVolume.
   * - `Mounted`: NFS, CSI or a device with a file system. A backup reads it through a running pod's mount.
   * - `Block`: a raw block device, which cannot be backed up.
   */
  readonly type: "Local" | "HostPath" | "Mounted" | "Block";
  readonly decision: "Included" | "Excluded" | "Undecided";
  /** Empty if the node is unknown. */
  readonly nodeName: string;
  /** Set if `type` is `HostPath`. */
  readonly path?: string;
  readonly volume?: PersistentVolume;
  /** Non-terminated pods on `nodeName` that use the source. For an inline host path, only pods with write access. */
  readonly pods: readonly Pod[];
  /** For a Compose bind mount, the project. */
  readonly project?: string | undefined;
  /** True if the path need not exist: no pod mounts it, and its rule is for a Compose project or for all nodes. */
  readonly mayBeMissing?: boolean;
}

export interface BackupSourceInput {
  readonly volumes: readonly PersistentVolume[];
  readonly claims: readonly PersistentVolumeClaim[];
  readonly pods: readonly Pod[];
  readonly rules: readonly BackupRule[];
  readonly nodeNames: readonly string[];
}

export function findBackupSources(input: BackupSourceInput): readonly BackupSource[] {
  const ofVolumes = [...volumeSources(input)];
  return [...ofVolumes, ...hostPathSources(input, ofVolumes), ...nfsSources(input)];
}

/** Filters out host paths that the last backup identified as sockets or devices, or as missing without harm. */
export function withoutSpecialFiles(sources: readonly BackupSource[], all: readonly Backup[]): readonly BackupSource[] {
  const skipped = finishedBackups(all).find(({ status }) => status!.phase !== "Failed")?.status!.skipped ?? [];
  const reasons = new Map(skipped.map(({ source, reason }) => [source, reason]));
  return sources.filter(
    ({ id, mayBeMissing }) => reasons.get(id) !== "Special" && !(mayBeMissing && reasons.get(id) === "Missing"),
  );
}

/** Returns a rule whose name is derived from its source, so that a later decision replaces an earlier one. */
export function newBackupRule(spec: Manifest<BackupRule>["spec"]): Manifest<BackupRule> {
  const words = spec.source.toLowerCase().replace(/[^a-z0-9]+/g, "-");
  const name = `${words.slice(-60)}-${fnv1a32(spec.source).toString(16)}`.replace(/^-+/, "");
  return { apiVersion: "kubun.dev/v1alpha1", kind: "BackupRule", metadata: { name }, spec };
}

export const claimOfVolume = ({ spec }: Draft<PersistentVolume>): string =>
  spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : "";

/** Until its first backup, a restored volume inherits the copy that it was restored from, and no newer copy. */
export function latestCopyOf(
  volume: PersistentVolume,
  copies: ReadonlyMap<string, LatestVolumeCopy>,
): VolumeCopy | undefined {
  const { backupUid, name } = restoredFromOf(volume);
  return (
    copies.get(volume.metadata.name) ??
    copies.get(name)?.history.find(({ backup }) => backup.metadata.uid === backupUid && savedVolumeOf(volume, backup))
  );
}

/**
 * Returns the volume's entry in the backup, or else the entry of the volume that it was restored from. A released
 * predecessor no longer receives the claim's writes, so it counts only in the backup that was restored.
 */
export function savedVolumeOf(volume: PersistentVolume, backup: Backup): BackedUpVolume | undefined {
  const { backupUid, name } = restoredFromOf(volume);
  const all = restorableVolumes(backup);
  const isPredecessor = (saved: BackedUpVolume) =>
    saved.name === name &&
    saved.claim === claimOfVolume(volume) &&
    (!saved.released || backup.metadata.uid === backupUid);
  return all.find((saved) => saved.name === volume.metadata.name) ?? all.find(isPredecessor);
}

/**
 * Returns the annotation `BACKUP-UID/VOLUME` if the copy belongs to an earlier volume of the same claim. A Backup keeps
 * its UID in a cluster restore, and its name can be reused.
 */
export const restoredFromAnnotationOf = (
  volume: Draft<PersistentVolume>,
  { backup, saved }: VolumeCopy,
): Readonly<Record<string, string>> =>
  saved.name !== volume.metadata.name && saved.claim === claimOfVolume(volume)
    ? { [localVolumeAnnotations.restoredFrom]: `${backup.metadata.uid}/${saved.name}` }
    : {};

/** Both fields are empty if the volume has no predecessor. */
export function restoredFromOf({ metadata }: Pick<LiveObject, "metadata">) {
  const [backupUid = "", name = ""] = metadata.annotations?.[localVolumeAnnotations.restoredFrom]?.split("/") ?? [];
  return { backupUid, name };
}

/** Reports whether a volume, or its name, has passed to another namespace since the backup. */
export const hasChangedNamespace = ({ claim }: BackedUpVolume, { spec }: Draft<PersistentVolume>): boolean =>
  claim !== "" && spec?.claimRef !== undefined && !claim.startsWith(`${spec.claimRef.namespace}/`);

export const nfsShareId = ({ server, path }: { readonly server?: string; readonly path?: string }): string =>
  `nfs://${server}${normalizeHostPath(path ?? "")}`;

const decisions = { Include: "Included", Exclude: "Excluded" } as const;

const hasEnded = ({ status }: Pod): boolean => status?.phase === "Succeeded" || status?.phase === "Failed";

function decisionsOf(rules: readonly BackupRule[]): ReadonlyMap<string, BackupSource["decision"]> {
  return new Map(rules.map(({ spec }) => [spec.source, decisions[spec.action]]));
}

function* volumeSources({ volumes, claims, pods, rules, nodeNames }: BackupSourceInput): Iterable<BackupSource> {
  const decided = decisionsOf(rules);
  const claimsByKey = new Map(claims.map((claim) => [keyOf(claim), claim]));
  const podsByClaim = new Map<string, Pod[]>();
  for (const pod of pods) {
    for (const name of new Set(pod.spec?.volumes?.flatMap((each) => each.persistentVolumeClaim?.claimName ?? [])))
      podsByClaim.getOrInsert(`${pod.metadata.namespace}/${name}`, []).push(pod);
  }
  for (const volume of volumes) {
    const { metadata, spec, status } = volume;
    const id = claimOfVolume(volume) || metadata.name;
    const claim = claimsByKey.get(id);
    // An ephemeral volume is deleted with its pod.
    if (claim?.metadata.ownerReferences?.some(({ kind, controller }) => controller && kind === "Pod")) continue;
    const isBound = status?.phase === "Bound";
    // An unbound volume may be left over from an earlier claim with the same name. Pods that reference the claim do not
    // use that volume.
    const users = isBound ? (podsByClaim.get(id) ?? []).filter((pod) => usesVolume(pod, volume)) : [];
    const decision = claim?.metadata.labels?.[excludeFromBackupLabel] === "true" ? "Excluded" : decided.get(id);
    const common = { id, name: metadata.name, volume };
    if (isLocalVolume(volume)) {
      const isDoomed = isBeingReclaimed(volume);
      if (isDoomed) continue;
      yield {
        ...common,
        type: "Local",
        decision: decision ?? "Included",
        nodeName: localVolumeNodeOf(volume),
        pods: users,
      };
      continue;
    }
    if (!isBound || spec.accessModes?.every((mode) => mode === "ReadOnlyMany")) continue;
    const path = hostPathOfVolume(volume);
    const type = spec.volumeMode === "Block" ? "Block" : path === undefined ? "Mounted" : "HostPath";
    const ofAffinity =
      nodeNames.length === 1 ? nodeNames[0] : nodeNames.find((name) => name === localVolumeNodeOf(volume));
    const nodeName = nodeOfPods(users) ?? (type === "HostPath" ? ofAffinity : undefined) ?? "";
    yield {
      ...common,
      type,
      decision: decision ?? "Undecided",
      nodeName,
      ...(type === "HostPath" && { path: path! }),
      pods: users.filter((pod) => pod.spec.nodeName === nodeName),
    };
  }
}

const nodeOfPods = (pods: readonly Pod[]): string | undefined =>
  (pods.find(({ status }) => status?.phase === "Running") ?? pods.find(({ spec }) => spec.nodeName))?.spec.nodeName;

/** Only a BackupRule can add a host path to backups. Labels and other fields that a tenant controls have no effect. */
function* hostPathSources(
  { pods, rules, nodeNames }: BackupSourceInput,
  ofVolumes: readonly BackupSource[],
): Iterable<BackupSource> {
  const pathRules = rules.flatMap(({ spec }) => {
    const parsed = parseHostPathId(spec.source);
    return parsed ? [{ ...parsed, ...spec }] : [];
  });
  const mounts = pods.flatMap((pod) =>
    pod.spec?.nodeName
      ? hostMountsOf(pod.spec).flatMap(({ path, isWritable }) => (isWritable ? [{ path, pod }] : []))
      : [],
  );
  // A PersistentVolume is saved from one node. On the others, its path may hold different files.
  for (const { path, decision, nodeName, volume } of ofVolumes) {
    if (path === undefined || decision !== "Included") continue;
    const elsewhere = pods.filter((pod) => usesVolume(pod, volume!) && (pod.spec.nodeName || nodeName) !== nodeName);
    mounts.push(...elsewhere.map((pod) => ({ path, pod })));
  }
  const mountsByNode = Map.groupBy(mounts, ({ pod }) => pod.spec.nodeName!);
  const ruleNodes = pathRules.flatMap(({ nodeName, action }) =>
    nodeName === "*" ? (action === "Include" ? nodeNames : []) : nodeName,
  );
  for (const nodeName of new Set([...mountsByNode.keys(), ...ruleNodes])) {
    const mounted = mountsByNode.get(nodeName) ?? [];
    const own = pathRules.filter((rule) => rule.nodeName === nodeName);
    const common = pathRules.filter((rule) => rule.nodeName === "*" && !own.some(({ path }) => path === rule.path));
    const outermostFirst = [...own, ...common].sort((a, b) => a.path.length - b.path.length);
    const seen = new Set<string>();
    const everywhere = common.filter(({ action }) => action === "Include");
    for (const candidate of new Set([...own, ...mounted, ...everywhere].map(({ path }) => path))) {
      const covering = outermostFirst.filter((rule) => isInDirectory(candidate, rule.path));
      // An included directory is backed up with all of its contents.
      const saved = covering.find(({ action }) => action === "Include");
      const path = saved?.path ?? candidate;
      if (seen.has(path)) continue;
      seen.add(path);
      const writers = mounted.filter((mount) => pathsOverlap(mount.path, path) && !hasEnded(mount.pod));
      yield {
        id: hostPathId(nodeName, path),
        name: hostPathId(nodeName, path),
        type: "HostPath",
        decision: saved ? "Included" : covering.length > 0 ? "Excluded" : "Undecided",
        nodeName,
        path,
        pods: [...new Set(writers.map(({ pod }) => pod))],
        project: saved?.project,
        mayBeMissing: writers.length === 0 && (saved?.project !== undefined || saved?.nodeName === "*"),
      };
    }
  }
}

function* nfsSources({ pods, rules }: BackupSourceInput): Iterable<BackupSource> {
  const decided = decisionsOf(rules);
  const users = new Map<string, Pod[]>(
    [...decided.keys()].filter((id) => id.startsWith("nfs://")).map((id) => [id, []]),
  );
  for (const pod of pods.filter(({ spec }) => spec?.nodeName)) {
    for (const { name, nfs } of pod.spec.volumes ?? []) {
      if (nfs === undefined || nfs.readOnly) continue;
      const mounts = containersOf(pod.spec).flatMap((each) => each.volumeMounts ?? []);
      if (mounts.some((mount) => mount.name === name && !mount.readOnly))
        users.getOrInsert(nfsShareId(nfs), []).push(pod);
    }
  }
  for (const [id, all] of users) {
    const active = all.filter((pod) => !hasEnded(pod));
    const nodeName = nodeOfPods(active) ?? "";
    const here = active.filter(({ spec }) => spec.nodeName === nodeName);
    yield { id, name: id, type: "Mounted", decision: decided.get(id) ?? "Undecided", nodeName, pods: here };
  }
}
