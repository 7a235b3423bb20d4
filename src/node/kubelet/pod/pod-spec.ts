/** Helpers that derive facts from a pod spec: container roles, restart policy, QoS class and requests. */
import {
  type Draft,
  fnv1a32,
  parseQuantity,
  podResourceAmounts,
  qosClass,
  type Quantity,
  quantityMilliValue,
  quantityValue,
} from "#api/index.ts";
import type { Container, Pod, PodSpec, Volume } from "#api/types/core.v1.ts";

export type ContainerRole = "init" | "sidecar" | "app" | "ephemeral";

export interface ContainerWithRole {
  readonly container: Container;
  readonly role: ContainerRole;
}

export const specOf = (pod: Draft<Pod>): PodSpec => pod.spec ?? { containers: [], initContainers: [] };

/** Returns all containers: init containers and sidecars in their order, then app containers, then ephemeral ones. */
export function containersOf(pod: Draft<Pod>): readonly ContainerWithRole[] {
  const spec = specOf(pod);
  return [
    ...(spec.initContainers ?? []).map((container) => ({ container, role: initRole(container) })),
    ...spec.containers.map((container) => ({ container, role: "app" as const })),
    ...(spec.ephemeralContainers ?? []).map((container) => ({ container, role: "ephemeral" as const })),
  ];
}

export const findContainer = (pod: Pod, name: string): ContainerWithRole | undefined =>
  containersOf(pod).find(({ container }) => container.name === name);

/** An init container with `restartPolicy: Always` is a sidecar (KEP-753). */
const initRole = (container: Container): ContainerRole => (container.restartPolicy === "Always" ? "sidecar" : "init");

/** Returns `name_namespace(uid)`, the format in upstream's messages. */
export const describePod = (pod: Pod): string => `${pod.metadata.name}_${pod.metadata.namespace}(${pod.metadata.uid})`;

export const configSourceAnnotation = "kubernetes.io/config.source";

/**
 * Any client can set the annotation, so a static pod must also lack a resource version. Every pod from the API has a
 * resource version.
 */
export const isStaticPod = ({ metadata }: Pod): boolean =>
  metadata.resourceVersion === undefined && metadata.annotations?.[configSourceAnnotation] === "file";

export const isTerminalPhase = (phase: string | undefined): boolean => phase === "Succeeded" || phase === "Failed";

export const graceSecondsOf = (pod: Pod): number =>
  Number(pod.metadata.deletionGracePeriodSeconds ?? specOf(pod).terminationGracePeriodSeconds ?? 30);

/**
 * Returns whether a container that exited with `exitCode` is restarted. Container restart rules (KEP-5307) take
 * precedence over the restart policy.
 */
export function shouldRestart(pod: Pod, { container, role }: ContainerWithRole, exitCode: number): boolean {
  if (role === "ephemeral") return false;
  if (role === "sidecar") return true;
  // An init container that succeeded is never restarted.
  if (role === "init" && exitCode === 0) return false;
  if (restartActionOf(container, exitCode) !== undefined) return true;
  const policy = container.restartPolicy ?? specOf(pod).restartPolicy ?? "Always";
  return policy === "Always" || (policy === "OnFailure" && exitCode !== 0);
}

/** Returns the action of the first restart rule that matches the exit code. */
export function restartActionOf({ restartPolicyRules }: Container, exitCode: number): string | undefined {
  return restartPolicyRules?.find(({ exitCodes }) => {
    if (!exitCodes) return false;
    const contained = exitCodes.values?.includes(exitCode) ?? false;
    return exitCodes.operator === "In" ? contained : !contained;
  })?.action;
}

/**
 * A running container is replaced when this hash changes. Apart from resources, the image is the only mutable field.
 */
export const containerHash = (container: Container): string =>
  fnv1a32(JSON.stringify([container.name, container.image ?? ""])).toString(16);

export const qosClassOf = (pod: Pod) => qosClass(specOf(pod));

/**
 * Returns the pod's effective requests by resource name: the larger of its init and running phases, plus overhead
 * (KEP-753). CPU is in millicores.
 */
export function podRequests(pod: Pod): ReadonlyMap<string, number> {
  const amounts = [...podResourceAmounts(pod, "requests")];
  return new Map(amounts.map(([name, quantity]) => [name, resourceAmountOf(name, quantity)]));
}

export const resourceAmountOf = (name: string, quantity: Quantity): number =>
  Number(name === "cpu" ? quantityMilliValue(quantity) : quantityValue(quantity));

export const parseMilliValue = (text: string | undefined): number =>
  text === undefined ? 0 : Number(quantityMilliValue(parseQuantity(text)));

export const parseQuantityValue = (text: string | undefined): number =>
  text === undefined ? 0 : Number(quantityValue(parseQuantity(text)));

/** Returns the name of the PersistentVolumeClaim behind a volume, or undefined for volumes of other types. */
export const claimNameOf = (pod: Pod, { name, persistentVolumeClaim, ephemeral }: Volume): string | undefined =>
  ephemeral ? `${pod.metadata.name}-${name}` : persistentVolumeClaim?.claimName;

/**
 * Returns the volumes that some container uses. As upstream, only these volumes are set up, so the sources of unused
 * volumes need not exist.
 */
export function usedVolumesOf(pod: Pod): readonly Volume[] {
  const names = containersOf(pod).flatMap(({ container: { volumeMounts = [], volumeDevices = [], env = [] } }) => [
    ...[...volumeMounts, ...volumeDevices].map(({ name }) => name),
    ...env.map(({ valueFrom }) => valueFrom?.fileKeyRef?.volumeName),
  ]);
  return (specOf(pod).volumes ?? []).filter(({ name }) => names.includes(name));
}
