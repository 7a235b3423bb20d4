/** The resources that pages reference directly. All others come from discovery. */
import { objectPath, type ResourceReference } from "#api/client/index.ts";
import { groupVersion, type KubeObject } from "#api/index.ts";
import type { ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet } from "#api/types/apps.v1.ts";
import type { CronJob, Job } from "#api/types/batch.v1.ts";
import type { ConfigMap, Event, Namespace, Node, PersistentVolumeClaim, Pod, Service } from "#api/types/core.v1.ts";
import type { Ingress, NetworkPolicy } from "#api/types/networking.v1.ts";

export type Resource<T extends KubeObject = KubeObject> = ResourceReference<T>;

function v1<T extends KubeObject>(group: string, kind: string, plural: string, namespaced = true): Resource<T> {
  return { group, version: "v1", kind, plural, namespaced };
}

/** Duplicates `resourceReferences`, because importing that would add all kind definitions to the initial bundle. */
export const wellKnownResources = {
  pods: v1<Pod>("", "Pod", "pods"),
  nodes: v1<Node>("", "Node", "nodes", false),
  namespaces: v1<Namespace>("", "Namespace", "namespaces", false),
  events: v1<Event>("", "Event", "events"),
  services: v1<Service>("", "Service", "services"),
  configMaps: v1<ConfigMap>("", "ConfigMap", "configmaps"),
  secrets: v1("", "Secret", "secrets"),
  persistentVolumeClaims: v1<PersistentVolumeClaim>("", "PersistentVolumeClaim", "persistentvolumeclaims"),
  deployments: v1<Deployment>("apps", "Deployment", "deployments"),
  statefulSets: v1<StatefulSet>("apps", "StatefulSet", "statefulsets"),
  daemonSets: v1<DaemonSet>("apps", "DaemonSet", "daemonsets"),
  replicaSets: v1<ReplicaSet>("apps", "ReplicaSet", "replicasets"),
  controllerRevisions: v1<ControllerRevision>("apps", "ControllerRevision", "controllerrevisions"),
  jobs: v1<Job>("batch", "Job", "jobs"),
  cronJobs: v1<CronJob>("batch", "CronJob", "cronjobs"),
  ingresses: v1<Ingress>("networking.k8s.io", "Ingress", "ingresses"),
  networkPolicies: v1<NetworkPolicy>("networking.k8s.io", "NetworkPolicy", "networkpolicies"),
} as const;

/** Returns the name that kubectl uses: `pods`, `deployments.apps`. */
export const resourceName = ({ plural, group }: Resource): string => (group === "" ? plural : `${plural}.${group}`);

export interface KindName {
  readonly kind?: string | undefined;
  /** If absent, the first resource of this kind is used. */
  readonly apiVersion?: string | undefined;
}

/** Prefers the given version, and falls back to the first version in the group. */
export function resourceOfKind(resources: readonly Resource[], { kind, apiVersion }: KindName): Resource | undefined {
  const ofKind = resources.filter((each) => each.kind === kind);
  if (!apiVersion) return ofKind[0];
  const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
  return ofKind.find((each) => groupVersion(each) === apiVersion) ?? ofKind.find((each) => each.group === group);
}

export function objectApiPath(
  resource: Resource,
  { metadata: { name = "", namespace } }: KubeObject,
  subresource?: string,
): string {
  return objectPath(resource, { name, namespace }, subresource);
}
