/** Tracks the containers of one pod that the kubelet stops in order to restart them. */
import type { ContainerStatus } from "#node/runtime/index.ts";
import { containerInstancesOf, type PodView, type StopReason, type StopRequest } from "./plan.ts";
import { findContainer, shouldRestart } from "./pod-spec.ts";

/** How long the API may still show a replaced container as running after it has exited. */
const gapHiddenMs = 2000;

const faults: ReadonlySet<StopReason> = new Set([
  "LivenessProbeFailed",
  "StartupProbeFailed",
  "SandboxGone",
  "StateUnknown",
]);

export class ContainerReplacements {
  readonly #reasons = new Map<string, StopReason>();

  get byContainer(): ReadonlyMap<string, StopReason> {
    return this.#reasons;
  }

  /** A container stopped for one of the `faults` counts as failed, even if it exits with 0. */
  noteStop({ pod }: PodView, { containerId, name, reason }: StopRequest): void {
    const target = findContainer(pod, name);
    const isReplaced = faults.has(reason) ? target && shouldRestart(pod, target, 1) : isChange(reason);
    if (isReplaced) this.#reasons.set(containerId, reason);
  }

  forget(containerId: string): void {
    this.#reasons.delete(containerId);
  }

  /**
   * Returns the time until which status updates are held back, because a container is about to restart with a new image
   * or size. Upstream's kubelet does not expose this gap either. Returns undefined if there is no gap.
   */
  gapEndMs({ containers, lastStarts, nowMs, termination }: PodView): number | undefined {
    if (termination || this.#reasons.size === 0) return undefined;
    const isInGap = ({ id, name, state, finishedAtMs }: ContainerStatus) =>
      state === "exited" &&
      isChange(this.#reasons.get(id)) &&
      nowMs < finishedAtMs + gapHiddenMs &&
      !lastStarts.get(name)?.failure &&
      containerInstancesOf(containers, name).find((each) => each.state !== "created")?.id === id;
    const first = containers.find(isInGap);
    return first && Math.min(first.finishedAtMs, nowMs) + gapHiddenMs;
  }
}

const isChange = (reason: StopReason | undefined): boolean => reason === "SpecChanged" || reason === "Resized";
