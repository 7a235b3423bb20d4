/** Decides which sandbox a pod that shares or joins a network may keep. Pure. */
import { joinNetworkAnnotation, sharedNetworkAnnotation } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { SandboxStatus } from "#node/runtime/index.ts";
import type { RuntimePod } from "./runtime-cache.ts";

/** On a sandbox, the ID of the sandbox whose network it has joined. */
const joinedAnnotation = "kubun.dev/joined-sandbox";

export const hasJoined = (sandbox: SandboxStatus | undefined): boolean =>
  sandbox?.annotations[joinedAnnotation] !== undefined;

export const joinedNetworkOf = ({ metadata, spec }: Pod): string | undefined =>
  spec.hostNetwork ? undefined : metadata.annotations?.[joinNetworkAnnotation];

/** The host's network is never offered, because Pod Security would not know of the pods that join it. */
export const sharedNetworkOf = ({ metadata, spec }: Pod): string | undefined =>
  spec.hostNetwork || metadata.annotations?.[joinNetworkAnnotation]
    ? undefined
    : metadata.annotations?.[sharedNetworkAnnotation];

export function sharedNetworkAnnotationsOf(
  pod: Pod,
  joined: SandboxStatus | undefined,
): Readonly<Record<string, string>> {
  const name = sharedNetworkOf(pod);
  return { ...(name && { [sharedNetworkAnnotation]: name }), ...(joined && { [joinedAnnotation]: joined.id }) };
}

/** Returns the sandboxes that the pod can join, oldest first. One without a running container has no tunnel yet. */
export function offeredNetworksOf(pod: Pod, all: Iterable<RuntimePod>): readonly SandboxStatus[] {
  const isOffered = ({ id, state, podNamespace, annotations }: SandboxStatus, { containers }: RuntimePod) =>
    state === "ready" &&
    podNamespace === pod.metadata.namespace &&
    annotations[sharedNetworkAnnotation] === joinedNetworkOf(pod) &&
    containers.some((each) => each.sandboxId === id && each.state === "running");
  return [...all]
    .flatMap((other) => other.sandboxes.filter((each) => isOffered(each, other)))
    .sort((a, b) => a.createdAtMs - b.createdAtMs);
}

/**
 * Returns whether the pod's newest sandbox must be replaced:
 *
 * - A shared network ends with the pod's first container. The pods that have joined it then have no way out, and the
 *   next container finds no rules or devices of the last one.
 * - A sandbox from a kubelet that could not share networks is never offered.
 * - A pod leaves a network that has ended once another is offered. Until then it keeps running, as in Docker.
 */
export function isSandboxOutdated(
  pod: Pod,
  { sandboxes: [sandbox], containers }: RuntimePod,
  offered: readonly SandboxStatus[],
): boolean {
  if (sandbox?.annotations[sharedNetworkAnnotation]) {
    const first = pod.spec.containers[0]?.name;
    return containers.some(
      ({ sandboxId, name, state }) => sandboxId === sandbox.id && name === first && state === "exited",
    );
  }
  if (sharedNetworkOf(pod)) return sandbox !== undefined;
  return offered.length > 0 && !offered.some(({ id }) => id === sandbox?.annotations[joinedAnnotation]);
}
