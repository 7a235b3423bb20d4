/** Finds out how a project's objects are used. Pure. */
import type { Draft, KubeObject } from "#api/index.ts";
import type { PodTemplateSpec, Service } from "#api/types/core.v1.ts";
import type { NetworkPolicy } from "#api/types/networking.v1.ts";
import type { ProjectSnapshot } from "./observer.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

export const isPublic = (object: KubeObject): boolean =>
  object.kind === "Ingress" || (object as Draft<Service>).spec?.type === "LoadBalancer";

/** Returns true if a pod or a pod template mounts the claim, or is selected by the NetworkPolicy. */
export function isInUse(object: KubeObject, { pods, workloads }: Pick<ProjectSnapshot, "pods" | "workloads">): boolean {
  const users: readonly PodTemplateSpec[] = [
    ...pods.filter(({ metadata }) => !metadata.deletionTimestamp),
    ...workloads.map(serviceTemplateOf),
  ];
  if (object.kind === "PersistentVolumeClaim")
    return users.some(({ spec }) =>
      spec?.volumes?.some((each) => each.persistentVolumeClaim?.claimName === object.metadata.name),
    );
  const selector = Object.entries((object as Draft<NetworkPolicy>).spec?.podSelector?.matchLabels ?? {});
  return users.some(({ metadata }) => selector.every(([key, value]) => metadata?.labels?.[key] === value));
}
