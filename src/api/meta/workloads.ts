import type { Container, PodSpec, PodTemplateSpec } from "../types/core.v1.ts";
import type { KubeObject } from "./object.ts";
import { controllerOf } from "./owners.ts";

interface Workload extends KubeObject {
  readonly spec?: {
    readonly template?: PodTemplateSpec;
    readonly jobTemplate?: { readonly spec?: { readonly template?: PodTemplateSpec } };
  };
}

/** Returns undefined unless the object is a workload. It does not read `kind`, which the items of a list lack. */
export function podTemplateOf(object: KubeObject): PodTemplateSpec | undefined {
  const { spec }: Workload = object;
  return (spec?.jobTemplate?.spec ?? spec)?.template;
}

/** Returns the spec of a workload's pod template, or of an object whose `kind` is Pod. */
export function podSpecOf(object: KubeObject): PodSpec | undefined {
  const pod: PodTemplateSpec | undefined = object.kind === "Pod" ? object : podTemplateOf(object);
  return pod?.spec;
}

/** Returns a patch that sets these fields of `podSpecOf(object)`. */
export function podSpecPatch(object: KubeObject, fields: Partial<PodSpec>): object {
  const { kind, spec }: Workload = object;
  if (kind === "Pod") return { spec: fields };

  const patch = { spec: { template: { spec: fields } } };
  return spec?.jobTemplate ? { spec: { jobTemplate: patch } } : patch;
}

/** Returns the init containers, then the regular containers. */
export function containersOf(spec: PodSpec | undefined): readonly Container[] {
  return [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])];
}

/** Like `containersOf`, followed by the ephemeral containers. */
export function allContainersOf(spec: PodSpec | undefined): readonly Container[] {
  return [...containersOf(spec), ...(spec?.ephemeralContainers ?? [])];
}

/**
 * Returns a pod's workload, or the pod itself. The Deployment is derived from the owner's name and the
 * pod-template-hash label, so no ReplicaSets are needed.
 */
export function workloadOfPod(pod: KubeObject): { readonly kind: string; readonly name: string } {
  const { kind, name = "" } = controllerOf(pod) ?? {};
  // The owner of a static pod is its node. A tenant can write any text into an owner reference.
  if (kind === undefined || kind === "Node" || !/^\w[\w-]{0,62}\/[\w.-]{1,253}$/.test(`${kind}/${name}`))
    return { kind: "Pod", name: pod.metadata.name! };
  const suffix = `-${pod.metadata.labels?.["pod-template-hash"]}`;
  return kind === "ReplicaSet" && name.endsWith(suffix)
    ? { kind: "Deployment", name: name.slice(0, -suffix.length) }
    : { kind, name };
}
