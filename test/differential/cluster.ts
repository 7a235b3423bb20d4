/** What a scenario needs from a control plane, whether it is upstream's or kubun's. */
import { type InformerSet, type ResourceReference, resourceReferences, type Transport } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";

export interface Cluster {
  /** Acts as the administrator. */
  readonly transport: Transport;
  /** Has synced for all `comparedKinds`. */
  readonly informers: InformerSet;
  nowMs(): number;
  /** Lets at least this much time pass, and the control plane finish all work that is due by then. */
  idle(durationMs: number): Promise<void>;
}

export const comparedKinds = {
  ConfigMap: resourceReferences.configMaps,
  ControllerRevision: resourceReferences.controllerRevisions,
  CronJob: resourceReferences.cronJobs,
  DaemonSet: resourceReferences.daemonSets,
  Deployment: resourceReferences.deployments,
  EndpointSlice: resourceReferences.endpointSlices,
  Endpoints: resourceReferences.endpoints,
  Job: resourceReferences.jobs,
  PersistentVolume: resourceReferences.persistentVolumes,
  PersistentVolumeClaim: resourceReferences.persistentVolumeClaims,
  Pod: resourceReferences.pods,
  PodDisruptionBudget: resourceReferences.podDisruptionBudgets,
  ReplicaSet: resourceReferences.replicaSets,
  ReplicationController: resourceReferences.replicationControllers,
  ResourceQuota: resourceReferences.resourceQuotas,
  Service: resourceReferences.services,
  StatefulSet: resourceReferences.statefulSets,
};

export const comparedResources: readonly ResourceReference<KubeObject>[] = Object.values(comparedKinds);

export const kinds = {
  ...comparedKinds,
  Database: { group: "example.com", version: "v1", kind: "Database", plural: "databases", namespaced: true },
  Namespace: resourceReferences.namespaces,
  Node: resourceReferences.nodes,
  StorageClass: resourceReferences.storageClasses,
};

export type Kind = keyof typeof kinds;

/** Both clusters disable these, because no kubelet runs. */
export const disabledAdmissionPlugins = ["ServiceAccount", "DefaultTolerationSeconds", "TaintNodesByCondition"];

/** A custom resource with a scale subresource, which both clusters serve. */
export const databaseCrd = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "databases.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Database", plural: "databases" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } },
        subresources: { scale: { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" } },
      },
    ],
  },
};
