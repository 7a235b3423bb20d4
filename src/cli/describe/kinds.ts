/** Describers for the kinds that have their own layout. */
import {
  controllerOf,
  formatAge,
  formatHumanDuration,
  formatLabelSelector,
  type KubeObject,
  parseTime,
  podSummary,
  qosClass,
} from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { ConfigMap, Namespace, Pod, Secret, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { Describer } from "./describer.ts";
import { describeNode } from "./node.ts";
import { podSpecLines, podTemplateLines, tolerationLines } from "./pod-spec.ts";
import {
  annotationLines,
  conditionTable,
  fieldsBlock,
  type DescribeLine,
  keyValueLines,
  formatTimeWithAge,
  fieldNameToTitle,
  type DescribeValue,
} from "./text.ts";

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
    ["Created", formatTimeWithAge(metadata.creationTimestamp, nowMs)],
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
    ["IP", addresses.length > 0 ? addresses : undefined],
    ["Service Account", spec?.serviceAccountName],
    ["Priority", spec?.priority ? String(spec.priority) : undefined],
    ["QoS Class", status?.qosClass ?? (spec ? qosClass(spec) : undefined)],
    ...(spec
      ? podSpecLines(spec, { init: status?.initContainerStatuses, main: status?.containerStatuses, nowMs })
      : []),
    ["Conditions", conditionTable(status?.conditions, nowMs)],
    ["Node-Selectors", keyValueLines(spec?.nodeSelector)],
    ["Tolerations", tolerationLines(spec?.tolerations)],
  ];
};

const describeDeployment: Describer<Deployment> = (deployment, { replicaSets = [] }, nowMs) => {
  const { spec, status = {} } = deployment;
  const rolling = spec?.strategy?.rollingUpdate;
  const revision = deployment.metadata.annotations?.["deployment.kubernetes.io/revision"];
  const rows = replicaSets
    .filter((each) => controllerOf(each)?.uid === deployment.metadata.uid)
    .map((each) => ({ each, revision: each.metadata.annotations?.["deployment.kubernetes.io/revision"] ?? "" }))
    .sort((a, b) => Number(a.revision) - Number(b.revision))
    .map(({ each, revision: own }) => [
      each.metadata.name ?? "",
      `${own}${own === revision ? " (current)" : ""}`,
      `${each.status?.readyReplicas ?? 0}/${each.spec?.replicas ?? 0}`,
      formatAge(each.metadata.creationTimestamp, nowMs),
    ]);
  return [
    [
      "Replicas",
      `${spec?.replicas ?? 1} desired, ${status.updatedReplicas ?? 0} updated, ${status.replicas ?? 0} total, ` +
        `${status.availableReplicas ?? 0} available, ${status.unavailableReplicas ?? 0} unavailable`,
    ],
    ["Selector", formatLabelSelector(spec?.selector)],
    [
      "Strategy",
      `${spec?.strategy?.type ?? "RollingUpdate"}${rolling ? `, ${rolling.maxUnavailable} max unavailable, ${rolling.maxSurge} max surge` : ""}`,
    ],
    ["Min Ready Seconds", spec?.minReadySeconds ? String(spec.minReadySeconds) : undefined],
    ["Paused", spec?.paused ? "yes" : undefined],
    ["Pod Template", fieldsBlock(...podTemplateLines(spec?.template))],
    ["Conditions", conditionTable(status.conditions, nowMs)],
    ["ReplicaSets", { type: "table", head: ["NAME", "REVISION", "READY", "AGE"], rows }],
  ];
};

const describeReplicaSet: Describer<ReplicaSet> = (replicaSet, { pods = [] }, nowMs) => {
  const { spec, status } = replicaSet;
  const own = pods.filter((pod) => controllerOf(pod)?.uid === replicaSet.metadata.uid);
  return [
    [
      "Replicas",
      `${status?.replicas ?? 0} current, ${spec?.replicas ?? 1} desired, ${status?.readyReplicas ?? 0} ready`,
    ],
    ["Selector", formatLabelSelector(spec?.selector)],
    ["Pods", podTable(own, nowMs)],
    ["Pod Template", fieldsBlock(...podTemplateLines(spec?.template))],
    ["Conditions", status?.conditions?.length ? conditionTable(status.conditions, nowMs) : undefined],
  ];
};

function podTable(pods: readonly Pod[], nowMs: number): DescribeValue {
  const rows = pods.map((pod) => {
    const { ready, restarts, status } = podSummary(pod);
    return [pod.metadata.name ?? "", ready, status, String(restarts), formatAge(pod.metadata.creationTimestamp, nowMs)];
  });
  return { type: "table", head: ["NAME", "READY", "STATUS", "RESTARTS", "AGE"], rows };
}

const describeService: Describer<Service> = (service, { endpointSlices = [] }) => {
  const { spec, status } = service;
  const rows = (spec?.ports ?? []).map((port) => [
    port.name ?? "<unset>",
    `${port.port}/${port.protocol ?? "TCP"}`,
    String(port.targetPort ?? port.port),
    port.nodePort ? String(port.nodePort) : "<none>",
  ]);
  const ingress = (status?.loadBalancer?.ingress ?? []).map((each) => each.ip ?? each.hostname ?? "");
  return [
    ["Type", spec?.type ?? "ClusterIP"],
    ["Selector", keyValueLines(spec?.selector)],
    ["Cluster IP", spec?.clusterIPs?.length ? spec.clusterIPs : (spec?.clusterIP ?? "<none>")],
    ["External IPs", spec?.externalIPs],
    ["External Name", spec?.externalName],
    ["Load Balancer", ingress.length > 0 ? ingress : undefined],
    ["Session Affinity", spec?.sessionAffinity],
    ["Traffic Policy", spec?.externalTrafficPolicy && `${spec.externalTrafficPolicy} from outside`],
    ["Ports", { type: "table", head: ["NAME", "PORT", "TARGET", "NODE PORT"], rows }],
    ["Endpoints", endpointTable(endpointSlices)],
  ];
};

function endpointTable(slices: readonly EndpointSlice[]): DescribeValue {
  const rows = slices.flatMap((slice) => {
    const ports = (slice.ports ?? []).map((port) => `${port.port}/${port.protocol ?? "TCP"}`).join(",");
    return (slice.endpoints ?? []).map(({ addresses, conditions, nodeName, targetRef }) => [
      addresses.join(","),
      ports,
      conditions?.ready === false ? (conditions.terminating ? "terminating" : "no") : "yes",
      targetRef ? `${(targetRef.kind ?? "").toLowerCase()}/${targetRef.name}` : "<none>",
      nodeName ?? "<none>",
    ]);
  });
  return { type: "table", head: ["ADDRESS", "PORTS", "READY", "TARGET", "NODE"], rows: rows.sort(byFirstCell) };
}

function byFirstCell(a: readonly string[], b: readonly string[]): number {
  return (a[0] ?? "").localeCompare(b[0] ?? "", "en", { numeric: true });
}

const describeEndpointSlice: Describer<EndpointSlice> = (slice) => [
  ["Address Type", slice.addressType],
  ["Endpoints", endpointTable([slice])],
];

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

function textValue(text: string): DescribeValue {
  return text.includes("\n") ? { type: "text", text } : text;
}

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

const describeNamespace: Describer<Namespace> = ({ status }, _, nowMs) => [
  ["Status", status?.phase ?? "Active"],
  ["Conditions", status?.conditions?.length ? conditionTable(status.conditions, nowMs) : undefined],
];

/** Shows all fields of the object except its metadata. */
export const describeGeneric: Describer<KubeObject> = (object) => {
  const { apiVersion: _, kind: _kind, metadata: _metadata, ...rest } = object as KubeObject & Record<string, unknown>;
  return Object.entries(rest).map(([key, value]): DescribeLine => [fieldNameToTitle(key), genericValue(value)]);
};

function genericValue(value: unknown): DescribeValue | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value !== "object") return textValue(String(value));
  if (!Array.isArray(value)) {
    const entries = Object.entries(value).map(([key, each]): DescribeLine => [
      fieldNameToTitle(key),
      genericValue(each),
    ]);
    return entries.length === 0 ? undefined : fieldsBlock(...entries);
  }
  if (value.every((item) => typeof item !== "object")) return value.map(String);
  return fieldsBlock(...value.map((item, index): DescribeLine => [String(index + 1), genericValue(item)]));
}

/** Keyed by kind. All other kinds use `describeGeneric`. */
export const describers = lookupTable<Describer<never>>({
  ConfigMap: describeConfigMap,
  Deployment: describeDeployment,
  EndpointSlice: describeEndpointSlice,
  Namespace: describeNamespace,
  Node: describeNode,
  Pod: describePod,
  ReplicaSet: describeReplicaSet,
  Secret: describeSecret,
  Service: describeService,
});
