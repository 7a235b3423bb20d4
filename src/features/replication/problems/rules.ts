/** Reports replicated volumes that would not survive the loss of their node. */
import type { RuleContext } from "#api/problems/index.ts";
import { isLocalVolumeUsed, localVolumeNodeOf, volumeHolderOf } from "#api/index.ts";
import { awaitsStandby } from "../api/awaits-standby.ts";
import { lostDirectoriesOn } from "../api/lost-files.ts";
import {
  replicationFor,
  replicationNameOfVolume,
  standbysOf,
  type VolumeReplication,
} from "../api/volume-replication.ts";
import type { ReplicationFinding } from "./definitions.ts";
import type { ReplicationState } from "./state.ts";

export function* replicationProblems(state: ReplicationState, context: RuleContext): Iterable<ReplicationFinding> {
  if (state.volumeReplications === undefined) return;
  yield* copiesNotSetAside(state, context);
  const replications = new Map(state.volumeReplications.map((each) => [each.metadata.name, each]));
  yield* waitingDeletions(state, replications, context);
  for (const volume of state.persistentVolumes ?? []) {
    const name = replicationNameOfVolume(volume);
    if (name === undefined || volume.status?.phase !== "Bound" || !isLocalVolumeUsed(volume)) continue;
    // A volume that has just moved gets its VolumeReplication within moments.
    const replication = replications.get(name);
    if (replication === undefined) continue;

    const { status } = replicationFor(replication, volume.metadata.name);
    const { phase, message: detail, standby = "", copyTime = "", lastTransitionTime, promotion } = status ?? {};
    const since = lastTransitionTime ?? replication.metadata.creationTimestamp;
    const node = localVolumeNodeOf(volume);
    const { namespace = "", name: claimName = "" } = volume.spec.claimRef!;
    const object = { kind: "PersistentVolumeClaim", namespace, name: claimName };
    const common = { object, since, detail, command: `agent describe volumereplication ${name}` };
    if (promotion?.volumes.some((each) => each.name === volume.metadata.name) && context.isOverdue(since))
      yield { code: "FailoverStalled", ...common, parameters: { standby, node } };
    else if (volumeHolderOf(volume)) continue;
    else if (phase === "Unprotected" || (phase === undefined && context.isOverdue(since)))
      yield { code: "VolumeUnprotected", ...common, parameters: { node } };
    else if (phase === "Behind" && context.isOverdue(since))
      yield { code: "StandbyBehind", ...common, node: standby, parameters: { standby, copyTime } };
    else if (phase === "Current" && detail !== undefined && context.isOverdue(since))
      yield { code: "FailoverManual", ...common, node: standby, parameters: { standby, node } };
  }
}

function* waitingDeletions(
  state: ReplicationState,
  replications: ReadonlyMap<string, VolumeReplication>,
  context: RuleContext,
): Iterable<ReplicationFinding> {
  for (const volume of state.persistentVolumes?.filter((each) => awaitsStandby(each, state)) ?? []) {
    const replication = replications.get(replicationNameOfVolume(volume) ?? "");
    const since = volume.status?.lastPhaseTransitionTime;
    if (replication === undefined || !context.isOverdue(since)) continue;
    const node = replication.spec.nodeName;
    const { namespace, name } = volume.spec.claimRef!;
    yield {
      code: "DeletedVolumeAwaitsStandby",
      object: { kind: "PersistentVolume", name: volume.metadata.name },
      since,
      parameters: { claim: `${namespace}/${name}`, node, standby: standbysOf(replication).join(", ") },
      command: `agent describe volumereplication ${replication.metadata.name}`,
    };
  }
}

function* copiesNotSetAside(state: ReplicationState, context: RuleContext): Iterable<ReplicationFinding> {
  const { persistentVolumes = [], volumeReplications = [] } = state;
  for (const replication of volumeReplications) {
    const { phase, message, uncheckedStandbys: [node] = [], lastTransitionTime: since } = replication.status ?? {};
    if (node === undefined || !context.isOverdue(since)) continue;
    const detail = phase === "Current" ? undefined : message;
    const command = `agent describe volumereplication ${replication.metadata.name}`;
    for (const volume of new Set(lostDirectoriesOn(replication, persistentVolumes).map((each) => each.volume))) {
      const { namespace = "", name = "" } = volume.spec.claimRef!;
      const object = { kind: "PersistentVolumeClaim", namespace, name };
      yield { code: "StandbyCopyNotSetAside", object, node, since, detail, command };
    }
  }
}
