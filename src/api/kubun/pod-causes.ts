/**
 * Causes that the kubelet records in a pod's status, and from which problems are diagnosed
 * (docs/internals/diagnostics.md#recorded-causes).
 */
import { allPortsAnnotation } from "../kinds/core/v1/service/annotations.ts";
import type { ContainerPort, ContainerStateTerminated, Pod, Service } from "../types/core.v1.ts";

const killCauses = ["livenessProbe", "startupProbe", "postStart hook"] as const;

export type KillCause = (typeof killCauses)[number];

const outputLengthMax = 256;

/** Returns the beginning of the termination message of a container that the kubelet stopped. */
export function formatKillMessage(cause: KillCause, output = ""): string {
  const excerpt = output.trim().slice(0, outputLengthMax).toWellFormed();
  return `The kubelet stopped the container because its ${cause} failed${excerpt && `: ${excerpt}`}`;
}

export const killCauseOf = ({ message }: Pick<ContainerStateTerminated, "message">): KillCause | undefined =>
  killCauses.find((cause) => message?.startsWith(formatKillMessage(cause)));

/** A pod has this condition only while it refuses connections on a port that a Service targets. */
export const closedPortsCondition = "kubun.dev/ServicePortsClosed";

export const formatClosedPorts = (ports: readonly number[], listeners: readonly string[]): string =>
  `The pod refuses connections on port ${ports.join(", ")}. It listens on ${listeners.join(", ") || "no TCP port"}.`;

export function closedPortsOf({ status }: Pod) {
  const condition = status?.conditions?.find(({ type }) => type === closedPortsCondition);
  if (condition === undefined) return undefined;

  const { message = "", lastTransitionTime: since } = condition;
  const ports = /on port ([\d, ]+)/.exec(message)?.[1]?.split(", ").map(Number) ?? [];
  const loopbackPorts = Array.from(message.matchAll(/(?:127\.0\.0\.1|\[::1)\]?:(\d+)/g), ([, port]) => Number(port));
  return { ports, loopbackPorts, message, since };
}

/** Returns the pod's TCP ports to which the Service forwards connections. A headless Service forwards none. */
export function tcpTargetPortsOf({ metadata, spec }: Service, pod: Pod): readonly number[] {
  if (spec?.clusterIP === "None" || spec?.type === "ExternalName" || metadata.annotations?.[allPortsAnnotation])
    return [];

  return (spec?.ports ?? []).flatMap(({ protocol = "TCP", port, targetPort = port }) => {
    if (protocol !== "TCP") return [];
    if (typeof targetPort === "number") return targetPort;
    return portNumbersByNameOf(pod).get(targetPort) ?? [];
  });
}

export const declaredPortsOf = ({ spec }: Pod): readonly ContainerPort[] =>
  [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].flatMap(({ ports = [] }) => ports);

const portsOfPods = new WeakMap<Pod, ReadonlyMap<string | undefined, number>>();

/** If a name appears twice, the first port counts. Cached, because every Service that selects the pod asks. */
export const portNumbersByNameOf = (pod: Pod): ReadonlyMap<string | undefined, number> =>
  portsOfPods.getOrInsertComputed(
    pod,
    () =>
      new Map(
        declaredPortsOf(pod)
          .map(({ name, containerPort }) => [name, containerPort] as const)
          .reverse(),
      ),
  );
