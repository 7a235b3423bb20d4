/** Manifests for scenarios. */
import { apiVersionOf } from "#api/client/index.ts";
import type { DaemonSetSpec, DeploymentSpec, StatefulSetSpec } from "#api/types/apps.v1.ts";
import type { JobSpec, PodFailurePolicyRule } from "#api/types/batch.v1.ts";
import type {
  Container,
  PersistentVolumeClaimSpec,
  PersistentVolumeSpec,
  PodSpec,
  ServiceSpec,
} from "#api/types/core.v1.ts";
import type { ObjectMeta, OwnerReference } from "#api/types/meta.v1.ts";
import { type Kind, kinds } from "./cluster.ts";

export const labels = { app: "w" };
export const selector = { matchLabels: labels };

/** Topology keys that only one scenario's nodes have. Even and odd nodes form two zones. */
export const hostKey = "$NS/host";
export const zoneKey = "$NS/zone";

export function node(number: number) {
  const capacity = { cpu: "2", memory: "2Gi", pods: "4", "example.com/gpu": "1" };
  return {
    metadata: {
      labels: { pool: "$NS", [hostKey]: `${number}`, [zoneKey]: `${number % 2}`, "topology.kubernetes.io/zone": "a" },
    },
    status: { capacity, allocatable: capacity, conditions: [{ type: "Ready", status: "True" }] },
  };
}

/** No scheduler binds such a pod. */
export const podSpec = (image: string): PodSpec => ({ schedulerName: "none", containers: [{ name: "c", image }] });

export const container = (name: string, cpu: string, more: Partial<Container> = {}): Container => ({
  name,
  image: "v1",
  resources: { requests: { cpu } },
  ...more,
});

export const pod = (spec: Partial<PodSpec> = {}, metadata: ObjectMeta = {}) => ({
  metadata: { labels, ...metadata },
  spec: { ...podSpec("v1"), ...spec },
});

/** The scheduler may bind this pod to one node only, so scores do not matter. */
export const podFor = (nodeNumber: number, spec: Partial<PodSpec> = {}, metadata: ObjectMeta = {}) =>
  pod({ schedulerName: "default-scheduler", nodeSelector: { [hostKey]: `${nodeNumber}` }, ...spec }, metadata);

export const workload = (spec: Partial<DeploymentSpec>) => ({ spec: { selector, template: pod(), ...spec } });

export const daemonSet = (spec: Partial<DaemonSetSpec> = {}) => ({
  spec: { selector, template: pod({ nodeSelector: { pool: "$NS" } }), ...spec },
});

export const statefulSet = (spec: Partial<StatefulSetSpec>) => ({
  spec: {
    selector,
    template: pod(),
    serviceName: "w",
    volumeClaimTemplates: [{ metadata: { name: "data" }, ...claim() }],
    ...spec,
  },
});

export const job = (spec: Partial<JobSpec> = {}, ofPod: Partial<PodSpec> = {}) => ({
  spec: { template: pod({ restartPolicy: "Never", ...ofPod }), ...spec },
});

export const indexedJob = (spec: Partial<JobSpec>) => job({ completionMode: "Indexed", ...spec });

export const exitRule = (action: PodFailurePolicyRule["action"], code: number): PodFailurePolicyRule => ({
  action,
  onExitCodes: { operator: "In", values: [code] },
});

export const service = (spec: ServiceSpec = {}) => ({ spec: { selector: labels, ports: [{ port: 80 }], ...spec } });

export const claim = (storage = "1Gi", spec: PersistentVolumeClaimSpec = {}): { spec: PersistentVolumeClaimSpec } => ({
  spec: { accessModes: ["ReadWriteOnce"], storageClassName: "$NS", resources: { requests: { storage } }, ...spec },
});

export const volume = (storage = "1Gi", spec: PersistentVolumeSpec = {}) => ({
  spec: {
    accessModes: ["ReadWriteOnce"],
    storageClassName: "$NS",
    capacity: { storage },
    nfs: { server: "nas", path: "/data" },
    ...spec,
  },
});

export const mounts = (claimName: string) => ({ volumes: [{ name: "data", persistentVolumeClaim: { claimName } }] });

export const owner = (kind: Kind, name: string, more: Partial<OwnerReference> = {}): OwnerReference => ({
  apiVersion: apiVersionOf(kinds[kind]),
  kind,
  name,
  uid: `$UID(${kind}/${name})`,
  ...more,
});

export const ownedBy = (...reference: Parameters<typeof owner>) => ({ ownerReferences: [owner(...reference)] });
