/**
 * Stops the containers of one pod: preStop hook, SIGTERM, then SIGKILL at the deadline. The runtime sends both signals.
 * This class tracks the deadlines, because a later stop request may have an earlier deadline.
 */
import { gracePeriodOverrideOf } from "#api/index.ts";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { timerMsMax } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import { type HandlerDependencies, runHook } from "../probes/handlers.ts";
import { graceSecondsMin, type PodAction, type StopReason } from "./plan.ts";
import { findContainer } from "./pod-spec.ts";

export type StopRequest = Pick<
  Extract<PodAction, { type: "stopContainer" }>,
  "containerId" | "name" | "deadlineMs" | "reason"
>;

export interface ContainerStopsOptions extends HandlerDependencies {
  readonly events: KubeletEvents;
  readonly podIp: () => Promise<string>;
}

/** The Killing Event's message for each stop reason. */
const killingMessage: Readonly<Record<Exclude<StopReason, "SandboxGone">, (name: string) => string>> = {
  StartupProbeFailed: (name) => `Container ${name} failed startup probe, will be restarted`,
  LivenessProbeFailed: (name) => `Container ${name} failed liveness probe, will be restarted`,
  SpecChanged: (name) => `Container ${name} definition changed, will be restarted`,
  Resized: (name) => `Container ${name} resize requires restart`,
  RoundEnded: (name) => `Stopping container ${name}, because all containers of the pod are restarted`,
  PodTerminating: (name) => `Stopping container ${name}`,
};

/** A longer grace period would overflow the runtimes' timers, which round it up to whole seconds. */
export const graceMsMax = timerMsMax - 1000;

export class ContainerStops {
  readonly #options: ContainerStopsOptions;
  /** Deadlines of the stops in progress, by container ID. */
  readonly #deadlines = new Map<string, number>();

  constructor(options: ContainerStopsOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the container has stopped. If a stop is already in progress, only makes its deadline earlier and
   * returns undefined.
   */
  stop(pod: Pod, request: StopRequest): Promise<void> | undefined {
    const { containerId, deadlineMs } = request;
    const known = this.#deadlines.get(containerId);
    if (known === undefined) {
      this.#deadlines.set(containerId, deadlineMs);
      return this.#run(pod, request).finally(() => this.#deadlines.delete(containerId));
    }
    if (deadlineMs < known) {
      this.#deadlines.set(containerId, deadlineMs);
      this.#stopNow(containerId).catch(() => undefined);
    }
    return undefined;
  }

  async #run(pod: Pod, { containerId, name, reason }: StopRequest): Promise<void> {
    const { runtime, events } = this.#options;
    if (reason === "SandboxGone") return runtime.stopContainer(containerId, 0);
    const container = findContainer(pod, name)?.container ?? { name };
    events.container(pod, container, "Normal", "Killing", killingMessage[reason](name));
    const isKilled = reason === "RoundEnded" || (reason === "PodTerminating" && gracePeriodOverrideOf(pod) === 0);
    if (isKilled) return runtime.stopContainer(containerId, 0);
    await this.#runPreStop(pod, container, containerId);
    await this.#stopNow(containerId);
  }

  async #runPreStop(pod: Pod, container: Container, containerId: string): Promise<void> {
    const { world, events } = this.#options;
    const preStop = container.lifecycle?.preStop;
    const timeoutMs = this.#remainingMs(containerId);
    if (!preStop || timeoutMs <= 0) return;
    const target = { pod, container, containerId, podIp: await this.#options.podIp(), timeoutMs };
    const { ok, output, isRefused } = await runHook(this.#options, preStop, target);
    if (ok) return;
    events.container(
      pod,
      container,
      "Warning",
      "FailedPreStopHook",
      isRefused ? `PreStopHook failed: ${output}` : "PreStopHook failed",
    );
    world.log.warn("preStop hook failed", { container: container.name, output });
  }

  #stopNow(containerId: string): Promise<void> {
    const remainingSeconds = this.#remainingMs(containerId) / 1000;
    return this.#options.runtime.stopContainer(containerId, Math.max(graceSecondsMin, remainingSeconds));
  }

  #remainingMs(containerId: string): number {
    return Math.min(this.#deadlines.get(containerId)! - this.#options.world.clock.now(), graceMsMax);
  }
}
