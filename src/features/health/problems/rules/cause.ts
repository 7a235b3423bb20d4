/** What the rules for pods, containers and scheduling share. */
import { containersOf, findCondition } from "#api/index.ts";
import type { Container, ContainerStatus, Pod } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";

/** `next` is the suggested command, without the leading `agent`. It defaults to describing the pod. */
export type Cause = Pick<HealthFinding, "code" | "since" | "parameters" | "detail" | "part" | "node" | "severity"> & {
  readonly next?: string;
};

/** The first match wins, and its named groups become the problem's parameters. */
export type MessagePatterns = readonly (readonly [RegExp, Cause["code"]])[];

/** Tenants can influence messages, so this bounds the time that matching takes. */
const messageLengthMax = 2048;

export function classify(
  message: string | undefined,
  patterns: MessagePatterns,
): Pick<Cause, "code" | "parameters"> | undefined {
  for (const [pattern, code] of patterns) {
    const match = message?.slice(0, messageLengthMax).match(pattern);
    if (match) return { code, parameters: { ...match.groups } };
  }
  return undefined;
}

export const unreadySince = ({ metadata, status }: Pod): string | undefined =>
  findCondition(status?.conditions, "Ready")?.lastTransitionTime ?? metadata.creationTimestamp;

export const statusesOf = ({ status }: Pod): readonly ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
];

export const specOf = (pod: Pod, { name }: ContainerStatus): Container | undefined =>
  containersOf(pod.spec).find((each) => each.name === name);

/** Explains a failing probe that is not aimed at its own pod. With `hostNetwork`, a host such as localhost is right. */
export function probeHostCause(
  pod: Pod,
  status: ContainerStatus,
  probe: `${"startup" | "liveness" | "readiness"}Probe`,
): Cause | undefined {
  const { httpGet, tcpSocket } = specOf(pod, status)?.[probe] ?? {};
  if (!(httpGet ?? tcpSocket)?.host || pod.spec?.hostNetwork) return undefined;
  return { code: "ProbeHostSet", parameters: { container: status.name, probe } };
}
