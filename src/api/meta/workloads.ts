import type { KubeObject } from "./object.ts";
import { controllerOf } from "./owners.ts";

/**
 * Returns a pod's workload, or the pod itself. The Deployment is derived from the owner's name and the
 * pod-template-hash label, so no ReplicaSets are needed.
 */
export function workloadOfPod(pod: KubeObject): { readonly kind: string; readonly name: string } {
  const { kind, name = "" } = controllerOf(pod) ?? {};
  // The owner of a static pod is its node.
  if (kind === undefined || kind === "Node") return { kind: "Pod", name: pod.metadata.name! };
  const suffix = `-${pod.metadata.labels?.["pod-template-hash"]}`;
  return kind === "ReplicaSet" && name.endsWith(suffix)
    ? { kind: "Deployment", name: name.slice(0, -suffix.length) }
    : { kind, name };
}
