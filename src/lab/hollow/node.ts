/** The API objects of a hollow node. */
import { type Draft, kubernetesTag } from "#api/index.ts";
import { formatMicroTime, formatTime } from "#api/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node, NodeCondition, Taint } from "#api/types/core.v1.ts";

export interface HollowNode {
  readonly name: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly taints?: readonly Taint[];
  /** Used as both capacity and allocatable. */
  readonly resources: Readonly<Record<string, string>>;
}

export const leaseNamespace = "kube-node-lease";

/** Maximum heartbeat rate, summed over all nodes. */
const heartbeatsPerSecond = 500;

/**
 * Returns one second for up to 200 nodes. For larger clusters, returns the period that limits the total rate to
 * `heartbeatsPerSecond`.
 */
export function heartbeatPeriodMs(nodes: number): number {
  return nodes <= 200 ? 1_000 : Math.ceil((nodes / heartbeatsPerSecond) * 1_000);
}

export function nodeObject({ name, labels, taints, resources }: HollowNode, nowMs: number): Draft<Node> {
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name,
      labels: {
        "kubernetes.io/arch": "amd64",
        "kubernetes.io/hostname": name,
        "kubernetes.io/os": "linux",
        ...labels,
      },
    },
    spec: taints ? { taints: [...taints] } : {},
    status: {
      capacity: { ...resources },
      allocatable: { ...resources },
      conditions: [readyCondition(nowMs)],
      nodeInfo: {
        machineID: "",
        systemUUID: "",
        bootID: "",
        kernelVersion: "",
        osImage: "",
        kubeProxyVersion: "",
        containerRuntimeVersion: "hollow://1",
        kubeletVersion: kubernetesTag,
        operatingSystem: "linux",
        architecture: "amd64",
      },
    },
  };
}

export function readyCondition(nowMs: number): NodeCondition {
  return {
    type: "Ready",
    status: "True",
    reason: "KubeletReady",
    message: "kubelet is posting ready status",
    lastHeartbeatTime: formatTime(nowMs),
    lastTransitionTime: formatTime(nowMs),
  };
}

/** The Node owns the Lease, so deleting the Node deletes both. */
export function leaseObject(of: {
  readonly name: string;
  readonly uid: string;
  readonly periodMs: number;
  readonly nowMs: number;
}): Draft<Lease> {
  const { name, uid, periodMs, nowMs } = of;
  return {
    apiVersion: "coordination.k8s.io/v1",
    kind: "Lease",
    metadata: { name, namespace: leaseNamespace, ownerReferences: [{ apiVersion: "v1", kind: "Node", name, uid }] },
    spec: {
      holderIdentity: name,
      // Tolerate three missed heartbeats, as a real kubelet does.
      leaseDurationSeconds: Math.ceil((periodMs * 4) / 1_000),
      renewTime: formatMicroTime(nowMs),
    },
  };
}
