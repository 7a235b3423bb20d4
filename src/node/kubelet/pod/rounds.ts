/**
 * Implements the `RestartAllContainers` rule (KEP-5532): when one container exits, all others are killed, and the pod
 * starts over from its first init container, with the same sandbox and volumes.
 *
 * Each such run of the pod is called a round. Containers are annotated with their round number, so even a restarted
 * kubelet can determine the pod's progress from the runtime's records.
 */
import type { Pod } from "#api/types/core.v1.ts";
import type { ContainerStatus } from "#node/runtime/index.ts";
import { containersOf, findContainer, restartActionOf } from "./pod-spec.ts";

export const restartRoundAnnotation = "kubun.dev/restart-round";

const restartAll = "RestartAllContainers";

export const hasRestartAllRule = (pod: Pod): boolean =>
  containersOf(pod).some(({ container }) => container.restartPolicyRules?.some(({ action }) => action === restartAll));

export const restartRoundOf = ({ annotations }: ContainerStatus): number =>
  Number(annotations[restartRoundAnnotation] ?? 0);

/** Returns the round of the newest containers, or the next round if an exit has ended that round. */
export function currentRestartRound(pod: Pod, instances: readonly ContainerStatus[]): number {
  const newest = Math.max(0, ...instances.map(restartRoundOf));
  const endsRound = (instance: ContainerStatus) => {
    const container = instance.state === "exited" && findContainer(pod, instance.name)?.container;
    return (
      container && restartRoundOf(instance) === newest && restartActionOf(container, instance.exitCode) === restartAll
    );
  };
  return instances.some(endsRound) ? newest + 1 : newest;
}
