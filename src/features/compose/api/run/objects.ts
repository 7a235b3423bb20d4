/** Lists, applies and deletes a project's objects. */
import { undefinedIfNotFound, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import type { Draft, KubeObject } from "#api/index.ts";
import type { PodTemplateSpec, Service } from "#api/types/core.v1.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
import { projectSelector } from "../names.ts";
import type { ProjectHandle, ProjectSnapshot } from "./observer.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

const {
  deployments,
  jobs,
  cronJobs,
  daemonSets,
  ingresses,
  services,
  networkPolicies,
  secrets,
  configMaps,
  persistentVolumeClaims,
} = resourceReferences;

const resources: readonly ResourceReference<KubeObject>[] = [
  ...[deployments, jobs, cronJobs, daemonSets],
  ...[ingresses, services, networkPolicies, secrets, configMaps, persistentVolumeClaims],
];

export const resourceOf = ({ kind }: Pick<KubeObject, "kind">): ResourceReference<KubeObject> =>
  [...resources, resourceReferences.pods].find((each) => each.kind === kind)!;

export const isWorkload = ({ kind }: KubeObject): boolean =>
  kind === "Deployment" || kind === "Job" || kind === "CronJob" || kind === "DaemonSet";
export const isClaim = ({ kind }: KubeObject): boolean => kind === "PersistentVolumeClaim";

export const isProjectKind = ({ kind }: KubeObject): boolean => resources.some((each) => each.kind === kind);

export const isPublic = (object: KubeObject): boolean =>
  object.kind === "Ingress" || (object as Draft<Service>).spec?.type === "LoadBalancer";

/** Does not include pods. */
export async function listObjects({ client, project, namespace }: ProjectHandle): Promise<readonly KubeObject[]> {
  const selection = { namespace, labelSelector: projectSelector(project) };
  const lists = await Promise.all(resources.map((resource) => client.list(resource, selection)));
  return lists.flatMap(({ items }) => items);
}

/** Does not delete a newer object with the same name. */
export async function deleteObject({ client, namespace }: ProjectHandle, object: KubeObject): Promise<void> {
  const { name = "", uid } = object.metadata;
  await undefinedIfNotFound(
    client.delete(resourceOf(object), { namespace, name }, { propagationPolicy: "Background", preconditions: { uid } }),
  );
}

export function applyObject(
  { client, namespace }: ProjectHandle,
  object: KubeObject,
  dryRun = false,
): Promise<KubeObject> {
  const options = {
    type: "apply",
    force: true,
    fieldManager: "agent-compose",
    fieldValidation: "Strict",
    dryRun,
  } as const;
  return client.patch(resourceOf(object), { namespace, name: object.metadata.name! }, object, options);
}

/** Returns true if a pod or a pod template mounts or reads the object, or is selected by it if it is a NetworkPolicy. */
export function isInUse(object: KubeObject, { pods, workloads }: Pick<ProjectSnapshot, "pods" | "workloads">): boolean {
  const users: readonly PodTemplateSpec[] = [
    ...pods.filter(({ metadata }) => !metadata.deletionTimestamp),
    ...workloads.map(serviceTemplateOf),
  ];
  if (object.kind !== "NetworkPolicy")
    return users.some((user) => referencesOf(user, object.kind).includes(object.metadata.name));
  const selector = Object.entries((object as Draft<NetworkPolicy>).spec?.podSelector?.matchLabels ?? {});
  return users.some(({ metadata }) => selector.every(([key, value]) => metadata?.labels?.[key] === value));
}

/** Returns the names of the objects of one kind that a pod mounts or reads. */
function referencesOf({ spec }: PodTemplateSpec, kind: string | undefined): readonly (string | undefined)[] {
  const { volumes = [], containers = [] } = spec ?? {};
  if (kind === "PersistentVolumeClaim") return volumes.map((each) => each.persistentVolumeClaim?.claimName);
  if (kind === "ConfigMap") return volumes.map((each) => each.configMap?.name);
  return [
    ...volumes.map((each) => each.secret?.secretName),
    ...containers.flatMap(({ envFrom = [] }) => envFrom.map((each) => each.secretRef?.name)),
  ];
}
