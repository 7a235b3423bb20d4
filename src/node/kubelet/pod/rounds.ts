/**
 * The restart rule `RestartAllContainers` (KEP-5532) means that the exit of one container kills all others, and the pod
 * begins again with its first init container, in the same sandbox and with the same volumes.
 *
 * Each such run of the pod is a round. Containers carry the number of their round, so the runtime's records alone say
 * where a pod is, also to a kubelet that has started again.
 */
import type { Pod } from "#api/types/core.v1.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import { containersOf, findContainer, restartActionOf } from "./pod-spec.ts";

export const roundAnnotation = "kubun.dev/round";

const restartAll = "RestartAllContainers";

export const hasRounds = (pod: Pod): boolean =>
  containersOf(pod).some(({ container }) => container.restartPolicyRules?.some(({ action }) => action === restartAll));

export const roundOf = ({ annotations }: ContainerStatus): number => Number(annotations[roundAnnotation] ?? 0);

/** Returns the round of the newest containers, or the next one if an exit has ended it. */
export function currentRound(pod: Pod, instances: readonly ContainerStatus[]): number {
  const newest = Math.max(0, ...instances.map(roundOf));
  const endsRound = (instance: ContainerStatus) => {
    const container = instance.state === "exited" && findContainer(pod, instance.name)?.container;
    return container && roundOf(instance) === newest && restartActionOf(container, instance.exitCode) === restartAll;
  };
  return instances.some(endsRound) ? newest + 1 : newest;
}
