/** Records the kubelet's Events about the node, pods and containers. */
import type { Draft } from "#api/index.ts";
import type { Container, ObjectReference, Pod } from "#api/types/core.v1.ts";
import { type EventRecorder } from "#api/client/index.ts";
import { containersOf } from "./pod/pod-spec.ts";

export interface KubeletEvents {
  node(type: "Normal" | "Warning", reason: string, message: string): void;
  pod(pod: Draft<Pod>, type: "Normal" | "Warning", reason: string, message: string): void;
  container(
    pod: Draft<Pod>,
    container: Pick<Container, "name">,
    type: "Normal" | "Warning",
    reason: string,
    message: string,
  ): void;
}

export function createKubeletEvents(recorder: EventRecorder, nodeName: string): KubeletEvents {
  // Upstream's kubelet also uses the node name as the UID, and `kubectl describe node` searches for Events with that
  // UID.
  const node: ObjectReference = { apiVersion: "v1", kind: "Node", name: nodeName, uid: nodeName };
  const reference = (pod: Draft<Pod>, fieldPath?: string): ObjectReference => ({
    apiVersion: "v1",
    kind: "Pod",
    namespace: pod.metadata.namespace!,
    name: pod.metadata.name!,
    uid: pod.metadata.uid!,
    resourceVersion: pod.metadata.resourceVersion,
    ...(fieldPath ? { fieldPath } : {}),
  });
  return {
    node: (type, reason, message) => recorder.event(node, { type, reason, message }),
    pod: (pod, type, reason, message) => recorder.event(reference(pod), { type, reason, message }),
    container: (pod, { name }, type, reason, message) =>
      recorder.event(reference(pod, fieldPathOf(pod, name)), { type, reason, message }),
  };
}

function fieldPathOf(pod: Draft<Pod>, name: string): string {
  const role = containersOf(pod).find(({ container }) => container.name === name)?.role;
  const list =
    role === "app" || role === undefined
      ? "containers"
      : role === "ephemeral"
        ? "ephemeralContainers"
        : "initContainers";
  return `spec.${list}{${name}}`;
}
