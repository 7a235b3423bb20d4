/** Describers for the kinds that have their own layout. Fields have kubectl's names, which courses search for with grep. */
import { controllerOf, formatHumanDuration, type KubeObject, parseTime, podSummary, qosClass } from "#api/index.ts";
import type { ConfigMap, Pod, Secret } from "#api/types/core.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { Describer } from "./describer.ts";
import { describeEndpointSlice, describeIngress, describeService } from "./network.ts";
import { describeNode } from "./node.ts";
import { podSpecLines, tolerationLines } from "./pod-spec.ts";
import { describeLimitRange, describeNamespace, describeQuota, describeRole, describeRoleBinding } from "./policies.ts";
import { describeClaim, describeVolume } from "./storage.ts";
import {
  annotationLines,
  conditionTable,
  fieldsBlock,
  type DescribeLine,
  keyValueLines,
  formatTimeWithAge,
  textValue,
} from "./text.ts";
import { describeCronJob, describeDeployment, describeJob, describeReplicaSet } from "./workloads.ts";

/** Returns name, labels and annotations: the first lines of every description. */
export function metadataLines(object: KubeObject, nowMs: number): readonly DescribeLine[] {
  const { metadata } = object;
  const owner = controllerOf(object);
  const deleting = parseTime(metadata.deletionTimestamp);
  return [
    ["Name", metadata.name ?? ""],
    ["Namespace", metadata.namespace],
    ["Labels", keyValueLines(metadata.labels)],
    ["Annotations", annotationLines(metadata.annotations)],
    ["CreationTimestamp", formatTimeWithAge(metadata.creationTimestamp, nowMs)],
    ["Controlled By", owner && `${owner.kind}/${owner.name}`],
    ["Finalizers", metadata.finalizers?.length ? metadata.finalizers : undefined],
    ["Terminating", deleting === undefined ? undefined : `since ${formatHumanDuration(nowMs - deleting)}`],
  ];
}

const describePod: Describer<Pod> = (pod, _, nowMs) => {
  const { spec, status } = pod;
  const { ready, restarts, status: state } = podSummary(pod);
  const addresses = (status?.podIPs ?? []).map((each) => each.ip ?? "");
  return [
    ["Status", `${state} (${ready} ready, ${restarts} restart${restarts === 1 ? "" : "s"})`],
    ["Reason", status?.reason],
    ["Message", status?.message],
    ["Node", spec?.nodeName ? `${spec.nodeName}${status?.hostIP ? ` (${status.hostIP})` : ""}` : "<none>"],
    ["Start Time", formatTimeWithAge(status?.startTime, nowMs)],
    ["IP", addresses[0]],
    ["IPs", addresses.length > 1 ? addresses : undefined],
    ["Service Account", spec?.serviceAccountName],
    ["Priority", spec?.priority?.toString()],
    ["Priority Class Name", spec?.priorityClassName],
    ["QoS Class", status?.qosClass ?? (spec ? qosClass(spec) : undefined)],
    ...(spec
      ? podSpecLines(spec, {
          init: status?.initContainerStatuses,
          main: status?.containerStatuses,
          ephemeral: status?.ephemeralContainerStatuses,
          nowMs,
        })
      : []),
    ["Conditions", conditionTable(status?.conditions, nowMs)],
    ["Node-Selectors", keyValueLines(spec?.nodeSelector)],
    ["Tolerations", tolerationLines(spec?.tolerations)],
  ];
};

const describeConfigMap: Describer<ConfigMap> = ({ binaryData = {}, data = {}, immutable }) => [
  ["Immutable", immutable ? "yes" : undefined],
  ["Data", fieldsBlock(...Object.entries(data).map(([key, value]): DescribeLine => [key, textValue(value)]))],
  [
    "Binary Data",
    Object.keys(binaryData).length === 0
      ? undefined
      : fieldsBlock(...Object.entries(binaryData).map(([key, value]): DescribeLine => [key, byteCount(value)])),
  ],
];

/** Shows the length of each value of a Secret, never the value. */
const describeSecret: Describer<Secret> = ({ data = {}, immutable, type }) => [
  ["Type", type ?? "Opaque"],
  ["Immutable", immutable ? "yes" : undefined],
  ["Data", fieldsBlock(...Object.entries(data).map(([key, value]): DescribeLine => [key, byteCount(value)]))],
];

function byteCount(base64: string): string {
  const bytes = Math.floor((base64.replace(/=+$/, "").length * 3) / 4);
  return `${bytes} byte${bytes === 1 ? "" : "s"}`;
}

/** Keyed by kind. All other kinds use `describeGeneric`. */
export const describers = lookupTable<Describer<never>>({
  ClusterRole: describeRole,
  ClusterRoleBinding: describeRoleBinding,
  ConfigMap: describeConfigMap,
  CronJob: describeCronJob,
  Deployment: describeDeployment,
  EndpointSlice: describeEndpointSlice,
  Ingress: describeIngress,
  Job: describeJob,
  LimitRange: describeLimitRange,
  Namespace: describeNamespace,
  Node: describeNode,
  PersistentVolume: describeVolume,
  PersistentVolumeClaim: describeClaim,
  Pod: describePod,
  ReplicaSet: describeReplicaSet,
  ResourceQuota: describeQuota,
  Role: describeRole,
  RoleBinding: describeRoleBinding,
  Secret: describeSecret,
  Service: describeService,
});
