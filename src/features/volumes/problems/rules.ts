/** Rules for local volumes: missing or unreachable files, rewinds, files without a volume, and failed moves. */
import { inventoryDirectoriesMax } from "#api/bundled/index.ts";
import {
  formatAge,
  hostPathId,
  isConditionTrue,
  isNodeReady,
  keyOf,
  localVolumeAnnotations,
  localVolumeDriver,
  rewindsOf,
  unreportedRewindsOf,
  volumeRecordOf,
  isLocalVolume,
} from "#api/index.ts";
import {
  agentCommandFor,
  hasFailedStore,
  withDescribeCommand,
  type ProblemObject,
  problemObjectOf,
  type RuleContext,
} from "#api/problems/index.ts";
import { partialRestoreCommandIn } from "#features/backup/api/index.ts";
import type { BackupState } from "#features/backup/problems/index.ts";
import { formerStandbysOf, hasStandbyCopy } from "#features/replication/api/volume-replication.ts";
import type { VolumeFinding } from "./definitions.ts";
import {
  directoryIdOf,
  type InspectedVolume,
  type UnknownDirectory,
  volumeOverviewOf,
  type VolumeState,
} from "./overview.ts";

const switchMsMax = 10 * 60_000;

const rewindCodes = {
  failover: "VolumeFailedOver",
  "idle-failover": "IdleVolumeFailedOver",
  restore: "VolumeRewound",
} as const;

export function* localVolumeProblems(state: VolumeState, context: RuleContext): Iterable<VolumeFinding> {
  const { volumes, unknown } = volumeOverviewOf(state);
  const command = "agent volume list";
  for (const each of volumes.filter((volume) => isUnavailable(volume, context))) {
    const { volume, nodeName: node, nodeLostAt: since } = each;
    // The files are intact, and a restore would lose their latest changes.
    if (each.state === "NodeLost" && hasFailedStore(state, node)) continue;
    const object = claimOf(each);
    const claim = claimArgumentOf(object);
    const common = { object, node, command, detail: formerStandbyNoteOf(each) };
    if (each.state === "Conflict") {
      const { current, former } = volumeRecordOf(volume);
      const { location: directory = "", dataTime: time = "" } = former.findLast(({ cause }) => cause === "found") ?? {};
      yield { code: "VolumeConflict", object, command, parameters: { claim, current, directory, time } };
    } else if (each.state === "Restoring") {
      // Waiting does not help with a damaged backup, and RestoreDataDamaged says what does.
      const isStuck = state.restores?.some(
        ({ spec, status }) =>
          partialRestoreCommandIn(status?.error) &&
          spec.volumes?.some(({ volumeName }) => volumeName === volume.metadata.name),
      );
      if (!isStuck) yield { code: "VolumeRestoring", object, command: "agent get restores.kubun.dev" };
    } else if (each.replication && hasStandbyCopy(each.replication)) {
      const { standby = "", copyTime = "", message: detail } = each.replication.status!;
      const restore = { ...common, since, detail, command: `agent volume restore ${claim} --standby` };
      yield each.state === "NodeLost"
        ? { code: "VolumeNodeLostWithStandby", ...restore, parameters: { node, claim, standby, copyTime } }
        : { code: "VolumeMissingWithStandby", ...restore, parameters: { node, claim, standby } };
    } else if (each.backupTime !== undefined) {
      const code = each.state === "NodeLost" ? "VolumeNodeLostWithBackup" : "VolumeMissingWithBackup";
      const parameters = { node, claim, age: formatAge(each.backupTime, context.nowMs) };
      yield { code, ...common, since, parameters, command: `agent volume restore ${claim}` };
    } else if (each.state === "NodeLost") {
      yield { code: "VolumeNodeLost", ...common, since, parameters: { node, claim } };
    } else {
      const usedSince = volume.metadata.annotations![localVolumeAnnotations.used]!;
      yield { code: "VolumeMissing", ...common, parameters: { node, claim, directory: each.directory, usedSince } };
    }
  }
  yield* damagedVolumes(volumes, unknown);
  yield* stalledSwitches(volumes, state, context);
  const downNodes = new Set(state.nodes?.filter((node) => !isNodeReady(node)).map(({ metadata }) => metadata.name));
  for (const directory of unknown.filter(({ isSetAside, isDeleted }) => !isSetAside && !isDeleted)) {
    // A node that is down has only its old inventory, and the rewind already says where the files are.
    if (directory.hasNewerFiles && downNodes.has(directory.nodeName)) continue;
    // The volume's own problem names these files, and nobody should be told to delete them.
    if (directory.isNeeded) continue;
    const location = directoryIdOf(directory);
    const common = {
      object: { kind: "Node", name: directory.nodeName },
      part: location,
      command,
    } as const;
    if (directory.kind === "localSnapshots")
      yield { code: "SnapshotUnknown", ...common, parameters: { directory: location } };
    else {
      const code = directory.hasNewerFiles ? "VolumeHasNewerFiles" : "VolumeUnknown";
      const detail = directory.copyTime && `It is a standby copy, with the writes before ${directory.copyTime}.`;
      yield { code, ...common, parameters: { directory: location, claim: directory.claim ?? "-" }, detail };
    }
  }
  for (const { metadata, spec, status } of state.deletedClaims ?? []) {
    const since = metadata.deletionTimestamp;
    if (since === undefined || status?.error === undefined || !context.isOverdue(since)) continue;
    const parameters = { claim: keyOf(spec.claim), directories: spec.directories.join(", ") };
    const described = withDescribeCommand("DeletedClaim", metadata, "kubun.dev");
    yield { code: "DeletedFilesNotErased", ...described, since, parameters, detail: status.error };
  }
  yield* missingSnapshots(state, context);
  for (const { metadata, spec, status } of state.volumeMoves ?? []) {
    if (status?.phase !== "Failed" && status?.phase !== "RollingBack") continue;
    yield {
      code: "VolumeMoveFailed",
      ...withDescribeCommand("VolumeMove", metadata, "kubun.dev"),
      since: status.lastTransitionTime,
      parameters: { volume: spec.volumeName, node: spec.sourceNodeName },
      detail: status.message,
    };
  }
}

/** The status describes only the standby's copy. The controller returns to a former standby once that responds. */
function formerStandbyNoteOf({ replication }: InspectedVolume): string | undefined {
  const names = replication && !hasStandbyCopy(replication) && formerStandbysOf(replication.status).join(" or ");
  return names ? `The former standby ${names} may have a copy; start it first.` : undefined;
}

/** A failover has its own problem. */
function* stalledSwitches(
  volumes: readonly InspectedVolume[],
  { volumeMoves = [] }: VolumeState,
  { nowMs }: RuleContext,
): Iterable<VolumeFinding> {
  for (const each of volumes.filter(({ volume, state }) => volume.status?.phase === "Bound" && state === "Moving")) {
    const { holder, epochs } = volumeRecordOf(each.volume);
    const since = epochs.at(-1);
    if (holder?.kind === "failover" || since === undefined || nowMs - Date.parse(since) < switchMsMax) continue;
    const move = volumeMoves.find(({ metadata }) => holder?.kind === "move" && metadata.name === holder.name);
    const object = claimOf(each);
    const command = agentCommandFor(object, `describe pvc ${object.name}`);
    yield { code: "VolumeSwitchStalled", object, since, detail: move?.status?.message, command };
  }
}

function* damagedVolumes(
  volumes: readonly InspectedVolume[],
  unknown: readonly UnknownDirectory[],
): Iterable<VolumeFinding> {
  const intact = new Set(unknown.filter(({ isNeeded }) => isNeeded).map(directoryIdOf));
  for (const each of volumes.filter(({ volume, state }) => volume.status?.phase === "Bound" && state === "Present")) {
    const { volume, nodeName: node, replication, backupTime, damage } = each;
    if (damage === undefined) continue;
    const detail = `${formerStandbyNoteOf(each) ?? ""} ${damage}`.trim();
    const object = claimOf(each);
    const former = volumeRecordOf(volume).former.findLast(({ location }) => intact.has(location));
    const isFormerNewer = former !== undefined && (former.dataTime ?? "") >= (backupTime ?? "");
    const restore = `agent volume restore ${claimArgumentOf(object)}`;
    const command =
      replication && hasStandbyCopy(replication)
        ? `${restore} --standby`
        : isFormerNewer
          ? `${restore} --directory ${former.location}`
          : backupTime && restore;
    yield command
      ? { code: "VolumeDamagedWithCopy", object, detail, command, parameters: { node, restore: command } }
      : { code: "VolumeDamaged", object, detail, command: "agent volume list", parameters: { node } };
  }
}

/** Reports each rewind until a user acknowledges it. For claims, this needs only what a namespace's users can read. */
export function* rewindProblems(state: BackupState): Iterable<VolumeFinding> {
  const { persistentVolumeClaims = [], persistentVolumes = [], restores = [] } = state;
  const volumes = new Map(persistentVolumes.filter(isLocalVolume).map((each) => [each.metadata.name, each]));
  for (const each of persistentVolumeClaims) {
    const object = problemObjectOf("PersistentVolumeClaim", each.metadata);
    const volume = volumes.get(each.spec?.volumeName ?? "");
    const noted = rewindsOf(each);
    const unreported = (volume ? unreportedRewindsOf(volumeRecordOf(volume)) : []).filter(
      ({ directory }) => !noted.some((other) => other.directory === directory),
    );
    for (const rewind of [...noted, ...unreported]) {
      const { time: since, cause, backupTime, directory } = rewind;
      const code = !backupTime ? "VolumeFilesReplaced" : rewindCodes[cause];
      const parameters = { claim: claimArgumentOf(object), directory, ...(backupTime && { backupTime }) };
      const detail = unreported.includes(rewind)
        ? "The claim has not accepted the annotation yet. If that lasts, shorten its other annotations, or raise its namespace's share of the store."
        : undefined;
      yield { code, object, part: directory, since, parameters, detail };
    }
  }
  for (const { metadata, spec, status } of restores) {
    if (!status?.rewoundToTime || !spec.hostPath) continue;
    yield {
      code: "HostPathRewound",
      ...withDescribeCommand("Restore", metadata, "kubun.dev"),
      since: status.lastTransitionTime,
      parameters: { path: hostPathId(status.node ?? "", spec.hostPath.path), backupTime: status.rewoundToTime },
      detail: status.message,
    };
  }
}

const claimArgumentOf = ({ namespace, name }: ProblemObject): string =>
  namespace === "default" ? name : `${name} -n ${namespace}`;

/** Finds local snapshots that are marked ready but are missing from their running node. */
function* missingSnapshots(state: BackupState, { isOverdue }: RuleContext): Iterable<VolumeFinding> {
  const { volumeSnapshotContents = [], localVolumeInventories, nodes = [] } = state;
  if (localVolumeInventories === undefined) return;
  const inventories = new Map(localVolumeInventories.map(({ metadata, spec }) => [metadata.name, spec.directories]));
  const ready = new Set(
    nodes.filter(({ status }) => isConditionTrue(status?.conditions, "Ready")).map(({ metadata }) => metadata.name),
  );
  const present = new Set(
    [...inventories].flatMap(([nodeName = "", directories]) =>
      directories.flatMap(({ kind, name }) => (kind === "localSnapshots" ? [directoryIdOf({ nodeName, name })] : [])),
    ),
  );
  for (const { metadata, spec, status } of volumeSnapshotContents) {
    const handle = status?.snapshotHandle ?? "";
    const [node = ""] = handle.split("/");
    const isListed = ready.has(node) && (inventories.get(node)?.length ?? 0) < inventoryDirectoriesMax;
    if (spec.driver !== localVolumeDriver || !status?.readyToUse || !isListed || present.has(handle)) continue;
    if (metadata.deletionTimestamp !== undefined || !isOverdue(metadata.creationTimestamp)) continue;
    const { namespace = "", name = "" } = spec.volumeSnapshotRef;
    const object = { kind: "VolumeSnapshot", namespace, name };
    const command = agentCommandFor(object, `delete volumesnapshot ${name}`);
    yield { code: "SnapshotMissing", object, parameters: { node, content: metadata.name }, command };
  }
}

/** Returns the bound volumes whose problem explains why their pods do not start. */
export function unavailableVolumes(state: BackupState, context: RuleContext) {
  return volumeOverviewOf(state)
    .volumes.filter((each) => isUnavailable(each, context))
    .map(({ volume }) => volume);
}

function isUnavailable({ volume, state, nodeLostAt }: InspectedVolume, context: RuleContext): boolean {
  if (volume.status?.phase !== "Bound") return false;
  return (
    state === "Missing" ||
    state === "Restoring" ||
    state === "Conflict" ||
    (state === "NodeLost" && (nodeLostAt === undefined || context.isOverdue(nodeLostAt)))
  );
}

function claimOf({ volume }: InspectedVolume): ProblemObject {
  const { namespace = "", name = "" } = volume.spec?.claimRef ?? {};
  return { kind: "PersistentVolumeClaim", namespace, name };
}
