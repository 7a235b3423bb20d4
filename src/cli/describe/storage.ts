import { formatAccessModes, keyOf, pvcKeysOf } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { Describer } from "./describer.ts";
import { genericLines } from "./generic.ts";
import { conditionTable, fieldsBlock } from "./text.ts";

export const describeClaim: Describer<PersistentVolumeClaim> = (claim, { pods = [] }, nowMs) => {
  const { spec = {}, status = {} } = claim;
  const users = pods.filter((pod) => pvcKeysOf(pod).includes(keyOf(claim)));
  return [
    ["StorageClass", spec.storageClassName ?? ""],
    ["Status", status.phase],
    ["Volume", spec.volumeName ?? ""],
    ["Requested", spec.resources?.requests?.["storage"]],
    ["Capacity", status.capacity?.["storage"] ?? ""],
    ["Access Modes", formatAccessModes(status.accessModes ?? spec.accessModes)],
    ["VolumeMode", spec.volumeMode],
    ["DataSource", spec.dataSource && `${spec.dataSource.kind}/${spec.dataSource.name}`],
    ["Used By", users.map(({ metadata }) => metadata.name ?? "")],
    ["Conditions", conditionTable(status.conditions, nowMs)],
  ];
};

export const describeVolume: Describer<PersistentVolume> = ({ spec = {}, status }) => {
  const {
    storageClassName = "",
    claimRef,
    persistentVolumeReclaimPolicy,
    accessModes,
    volumeMode,
    capacity,
    nodeAffinity = {},
    ...source
  } = spec;
  return [
    ["StorageClass", storageClassName],
    ["Status", status?.phase],
    ["Claim", claimRef ? `${claimRef.namespace}/${claimRef.name}` : ""],
    ["Reclaim Policy", persistentVolumeReclaimPolicy],
    ["Access Modes", formatAccessModes(accessModes)],
    ["VolumeMode", volumeMode],
    ["Capacity", capacity?.["storage"]],
    ["Node Affinity", fieldsBlock(...genericLines(nodeAffinity))],
    ["Message", status?.message],
    ["Source", fieldsBlock(...genericLines(source))],
  ];
};
