/** A backup directory whose node has left the cluster. Every other problem of that target would name the node in vain. */
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import {
  nodeBackupTarget,
  peerNodesBackupTarget,
  repositoryHostOf,
  suspendedByRestoreAnnotation,
} from "../api/backups.ts";
import type { BackupFinding } from "./definitions.ts";
import type { BackupState } from "./state.ts";
import { type BackupTargetSummary, isReliedOn } from "./summary.ts";

export function* removedHostProblems(state: BackupState, all: readonly BackupTargetSummary[]): Iterable<BackupFinding> {
  const { nodes = [], backupSchedules = [] } = state;
  const reachable = all.filter((each) => !hasHostLeft(each, state));
  const working = reachable.find(
    ({ location, newest, failed, lost }) =>
      newest && !failed && lost.length === 0 && (location !== peerNodesBackupTarget || nodes.length > 1),
  );
  for (const target of all.filter((each) => hasHostLeft(each, state))) {
    const { location } = target;
    const schedule = backupSchedules.find(
      ({ metadata, spec }) =>
        spec.target.location === location && (!spec.suspend || metadata.annotations?.[suspendedByRestoreAnnotation]),
    );
    if (schedule === undefined && !isReliedOn(target, reachable)) continue;
    const { nodeName: node, directory } = repositoryHostOf(location)!;
    const to =
      working?.location ??
      (nodes.length > 1 ? peerNodesBackupTarget : nodeBackupTarget(nodes[0]!.metadata.name, directory));
    const verb = schedule ? `schedule --name ${schedule.metadata.name}` : "create";
    const command = `agent backup ${verb} --to ${shellQuoteIfNeeded(to)}`;
    const object = { kind: "Cluster", name: "backups" };
    yield { code: "BackupHostRemoved", object, part: location, parameters: { location, node, command }, command };
  }
}

/** False if the nodes are unknown. */
export function hasHostLeft({ location }: { readonly location: string }, { nodes = [] }: BackupState): boolean {
  const host = repositoryHostOf(location);
  return host !== undefined && nodes.length > 0 && nodes.every(({ metadata }) => metadata.name !== host.nodeName);
}
