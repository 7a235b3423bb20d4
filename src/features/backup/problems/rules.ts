/** Rules that detect problems with backups, restores, and claims that request failover but could not fail over. */
import { hostPathId, keyOf } from "#api/index.ts";

import { withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import type { BackupSource } from "../api/backup-sources.ts";
import {
  backupSecretNamespace,
  finishedBackups,
  isBackupDamaged,
  hasUnacknowledgedWarnings,
  isBackupLost,
  isVerificationPending,
  repositoryHostOf,
  partialRestoreCommandIn,
  peerNodesBackupTarget,
  restoredBackupAnnotation,
  suspendedByRestoreAnnotation,
  backupTimeOf,
  hasBackupSucceeded,
} from "../api/backups.ts";
import { describeEmptiedVolume, emptiedVolumesOf, mayBeEmpty } from "../api/emptied-volumes.ts";
import type { Backup } from "../api/kinds/backup.ts";
import type { BackupFinding } from "./definitions.ts";
import { hasHostLeft, removedHostProblems } from "./removed-hosts.ts";
import type { BackupState } from "./state.ts";
import { type BackupTargetSummary, isReliedOn, summarizeBackupTargets, backupSourcesOf } from "./summary.ts";

export function* backupProblems(state: BackupState, { nowMs }: RuleContext): Iterable<BackupFinding> {
  const { backups = [], backupSchedules = [], restores = [] } = state;
  if (state.backups === undefined || state.backupSchedules === undefined) return;
  const all = summarizeBackupTargets(state, nowMs);
  const surveys = all.filter((each) => !hasHostLeft(each, state));
  yield* removedHostProblems(state, all);
  yield* repositoryProblems(state);
  yield* emptiedVolumeProblems(state);
  for (const survey of surveys) {
    const { location, newest, failed, damaged, late, lastVerificationTime } = survey;
    // A missing peer replaces the problems whose remedy is a new backup, because that has nowhere to go.
    const lacksPeer = location === peerNodesBackupTarget && state.nodes?.length === 1;
    if (lacksPeer && isReliedOn(survey, surveys)) {
      const object = { kind: "Node", name: state.nodes[0]!.metadata.name };
      yield { code: "BackupPeerMissing", object, command: "agent backup list" };
    }
    yield* copyProblems(lacksPeer ? { ...survey, lost: [] } : survey);
    const parameters = { location };
    const substituted = failed?.status!.keyMismatchError ? failed : damaged;
    const keyMismatchError = failed?.status!.keyMismatchError ?? damaged?.status!.verification!.keyMismatchError;
    if (substituted && keyMismatchError) {
      yield {
        code: "BackupRepositoryMismatch",
        ...withDescribeCommand("Backup", substituted.metadata, "kubun.dev"),
        parameters,
        detail: keyMismatchError,
      };
    }
    if (failed && !failed.status!.keyMismatchError && !lacksPeer) {
      const { phase, completionTime: since, errors = [] } = failed.status!;
      const code = phase === "Failed" ? "BackupFailed" : "BackupIncomplete";
      yield {
        code,
        ...withDescribeCommand("Backup", failed.metadata, "kubun.dev"),
        since,
        parameters,
        detail: errors[0],
      };
    }
    for (const { metadata, status } of lacksPeer ? [] : late) {
      yield {
        code: "BackupOverdue",
        ...withDescribeCommand("BackupSchedule", metadata, "kubun.dev"),
        since: status!.overdueTime,
        parameters,
      };
    }
    yield* inconclusiveVerificationProblems(survey);
    const isVerifying =
      survey.inconclusive !== undefined ||
      backups.some((each) => each.spec.target.location === location && isVerificationPending(each));
    const verification = damaged?.status?.verification;
    const isReported =
      state.damagedRepositories?.some(({ spec }) => spec.error === verification?.error) ||
      (lacksPeer && verification?.error && verification.failedRepositories?.every((each) => hasHostLeft(each, state)));
    if (damaged && !isReported && !damaged.status!.verification!.keyMismatchError) {
      const { time: since, error: detail } = damaged.status!.verification!;
      yield {
        code: "BackupVerificationFailed",
        ...withDescribeCommand("Backup", damaged.metadata, "kubun.dev"),
        since,
        parameters,
        detail,
      };
    } else if (newest && !damaged && lastVerificationTime === undefined && !isVerifying && !wasRestored(newest)) {
      const { object } = withDescribeCommand("Backup", newest.metadata, "kubun.dev");
      yield {
        code: "BackupNotVerified",
        object,
        parameters,
        command: `agent backup verify ${object.name}`,
      };
    }
  }
  const undeleted = backups.find(({ status }) => status?.discardError);
  if (undeleted) {
    yield {
      code: "BackupNotDeleted",
      ...withDescribeCommand("Backup", undeleted.metadata, "kubun.dev"),
      detail: undeleted.status!.discardError,
    };
  }
  for (const { metadata, spec, status } of backupSchedules) {
    const common = withDescribeCommand("BackupSchedule", metadata, "kubun.dev");
    if (status?.message) yield { code: "BackupScheduleInvalid", ...common, detail: status.message };
    if (spec.suspend && metadata.annotations?.[suspendedByRestoreAnnotation] && !hasHostLeft(spec.target, state))
      yield { code: "BackupScheduleSuspended", ...common };
  }
  for (const { metadata, spec, status } of restores.filter(hasUnacknowledgedWarnings)) {
    const parameters = { backup: spec.backupName };
    const detail = status!.warnings!.join("; ");
    yield { code: "RestoreSkippedData", ...withDescribeCommand("Restore", metadata, "kubun.dev"), parameters, detail };
  }
  for (const { metadata, spec, status } of restores) {
    if (status?.error === undefined) continue;
    const code = status.phase === "Failed" ? "RestoreFailed" : "RestoreFailing";
    const command = partialRestoreCommandIn(status.error);
    yield {
      code: command === undefined ? code : "RestoreDataDamaged",
      ...withDescribeCommand("Restore", metadata, "kubun.dev"),
      ...(command && { command }),
      parameters: { backup: spec.backupName, ...(command && { command }) },
      detail: status.error,
    };
  }
}

function* repositoryProblems(state: BackupState): Iterable<BackupFinding> {
  const { backups = [], damagedRepositories = [] } = state;
  for (const { metadata, spec } of damagedRepositories) {
    if (hasHostLeft(spec.target, state)) continue;
    const { target, location, name: repository, error, incompleteSnapshots = [] } = spec;
    const { object } = withDescribeCommand("DamagedRepository", metadata, "kubun.dev");
    const common = {
      object,
      since: metadata.creationTimestamp,
      parameters: { location, repository },
      command: `agent backup create --to ${shellQuoteIfNeeded(target.location)}`,
    };
    const affected = new Set(
      incompleteSnapshots.map(({ id, backupName }) => backupName || `snapshot ${id.slice(0, 8)}`),
    );
    const usable = finishedBackups(backups).filter(
      (each) => each.spec.target.location === target.location && each.status?.phase !== "Failed",
    );
    const newest = [usable[0], usable.find(hasBackupSucceeded)];
    const severity = newest.some((each) => each && isBackupDamaged(each)) ? "critical" : "warning";
    if (error === undefined)
      yield { code: "BackupDataLost", severity, ...common, detail: `affected: ${[...affected].join(", ")}` };
    else yield { code: "BackupRepositoryDamaged", ...common, detail: error };
  }
}

function* inconclusiveVerificationProblems({ location, inconclusive }: BackupTargetSummary): Iterable<BackupFinding> {
  const [unchecked] = inconclusive?.status?.verification?.uncheckedRepositories ?? [];
  if (inconclusive === undefined || unchecked === undefined) return;
  const { object } = withDescribeCommand("Backup", inconclusive.metadata, "kubun.dev");
  yield {
    code: "BackupVerificationIncomplete",
    object,
    node: repositoryHostOf(unchecked.location)?.nodeName,
    parameters: { location },
    detail: unchecked.error,
    command: `agent backup verify ${object.name}`,
  };
}

/** Reports lost copies and future dates once per location, and check failures once per backup target. */
function* copyProblems({ location, lost, unchecked, datedInFuture }: BackupTargetSummary): Iterable<BackupFinding> {
  const objectOf = (backup: Backup) => withDescribeCommand("Backup", backup.metadata, "kubun.dev");
  if (lost[0] !== undefined) {
    const locations = [...new Set(lost.flatMap(({ status }) => status!.lostCopies!.map(({ location }) => location)))];
    const flags = `--to ${shellQuoteIfNeeded(location)}${location === peerNodesBackupTarget ? "" : " --recreate"}`;
    yield {
      code: "BackupCopyLost",
      severity: isBackupLost(lost[0]) ? "critical" : "warning",
      ...objectOf(lost[0]),
      parameters: { location, locations: locations.join(", "), count: lost.length },
      command: `agent backup create ${flags}`,
    };
  }
  const repositories = unchecked.flatMap((backup) =>
    backup.status!.uncheckedRepositories!.map((each) => ({ ...each, backup })),
  );
  for (const [location, [first]] of Map.groupBy(repositories, (each) => each.location)) {
    const { backup, error: detail } = first;
    const node = repositoryHostOf(location)?.nodeName;
    yield { code: "BackupCopyUnchecked", ...objectOf(backup), part: location, node, parameters: { location }, detail };
  }
  if (datedInFuture[0] !== undefined) {
    const parameters = { location, time: backupTimeOf(datedInFuture[0]) };
    const { object } = objectOf(datedInFuture[0]);
    yield { code: "BackupDatedInFuture", object, parameters, command: `agent backup delete ${object.name}` };
  }
}

/** Reports each source that is neither included nor excluded. The same host path on several nodes is one problem. */
export function* missingVolumeBackupProblems(state: BackupState): Iterable<BackupFinding> {
  if (!state.backups?.length && !state.backupSchedules?.length) return;
  // If only one namespace was listed, the labels of claims in other namespaces are unknown.
  const claims = new Set(state.persistentVolumeClaims?.map(keyOf));
  const undecided = backupSourcesOf(state).filter(
    ({ id, decision, volume }) => decision === "Undecided" && (volume === undefined || claims.has(id)),
  );
  for (const sources of Map.groupBy(undecided, ({ id, volume, path }) => (volume ? id : (path ?? id))).values()) {
    const { id, type, path } = sources[0];
    const source = sources.length > 1 ? hostPathId("*", path!) : id;
    const pod = sources.flatMap(({ pods }) => pods)[0];
    const isBlock = type === "Block";
    yield {
      code: isBlock ? "BlockVolumeNotInBackup" : "VolumeNotInBackup",
      object: objectOfSource(sources[0]),
      part: source,
      parameters: { source: shellQuoteIfNeeded(source) },
      detail: pod && `used by the pod ${keyOf(pod)}`,
      command: `agent volume ${isBlock ? "exclude" : "include"} ${shellQuoteIfNeeded(source)}`,
    };
  }
}

function* emptiedVolumeProblems(state: BackupState): Iterable<BackupFinding> {
  const emptied = emptiedVolumesOf(state.backups ?? []);
  const sources = emptied.length === 0 ? [] : backupSourcesOf(state);
  for (const each of emptied) {
    const { saved } = each;
    const source = sources.find(
      ({ name, volume }) => name === saved.name && volume?.spec.claimRef?.uid === saved.claimUid,
    );
    if (source?.decision !== "Included" || source.volume?.status?.phase === "Released") continue;
    if (mayBeEmpty(saved, state.backupRules ?? [])) continue;

    const parameters = describeEmptiedVolume(each);
    // A host path stays a source for as long as its rule exists.
    if (source.type === "HostPath" && state.nodes!.every(({ metadata }) => metadata.name !== source.nodeName))
      parameters.command += " --node NODE";
    yield {
      code: "BackupVolumeEmptied",
      object: objectOfSource(source),
      part: source.id,
      since: saved.emptiedTime,
      parameters,
      command: parameters.command,
    };
  }
}

function objectOfSource({ id, volume, nodeName }: BackupSource) {
  const { namespace = "", name = "" } = volume?.spec.claimRef ?? {};
  if (volume) return { kind: "PersistentVolumeClaim", namespace, name };
  return { kind: nodeName === "" ? "Volume" : "Node", name: nodeName || id };
}

export function* backupPasswordProblems(state: BackupState, context: RuleContext): Iterable<BackupFinding> {
  const { backups = [], backupSchedules = [], secrets } = state;
  if (secrets === undefined || !context.hasNamespace(backupSecretNamespace)) return;
  const present = new Set(secrets.map(keyOf));
  const usable = backups.filter(({ spec, status }) => !spec.discard && status?.phase !== "Failed");
  for (const { metadata, spec } of [...usable, ...backupSchedules]) {
    if (hasHostLeft(spec.target, state)) continue;
    const { location, secretName: secret } = spec.target;
    // The lists are read at different times, so a new backup's Secret may not be listed yet.
    if (present.has(`${backupSecretNamespace}/${secret}`) || !context.isOverdue(metadata.creationTimestamp)) continue;
    const object = { kind: "Secret", namespace: backupSecretNamespace, name: secret };
    yield { code: "BackupPasswordMissing", object, parameters: { location, secret } };
  }
}

/** A cluster restore has read the backup, which counts as a verification. */
const wasRestored = ({ metadata }: Backup): boolean =>
  metadata.annotations?.[restoredBackupAnnotation] === metadata.name;
