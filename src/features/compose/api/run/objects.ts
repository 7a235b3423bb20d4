/** Finds out how a project's objects are used. Pure. */
import type { Draft, KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { ProjectSnapshot } from "./observer.ts";
import { serviceTemplateOf } from "../convert/pod-template.ts";

export const isPublic = (object: KubeObject): boolean =>
  object.kind === "Ingress" || (object as Draft<Service>).spec?.type === "LoadBalancer";

/** Returns true if a pod or a pod template mounts the claim. */
export function isInUse(claim: KubeObject, { pods, workloads }: Pick<ProjectSnapshot, "pods" | "workloads">): boolean {
  const users = [...pods.filter(({ metadata }) => !metadata.deletionTimestamp), ...workloads.map(serviceTemplateOf)];
  return users.some(({ spec }) =>
    spec?.volumes?.some((each) => each.persistentVolumeClaim?.claimName === claim.metadata.name),
  );
}
