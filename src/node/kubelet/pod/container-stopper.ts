/**
 * Stops the containers of one pod: preStop hook, SIGTERM, then SIGKILL at the deadline. The runtime sends both signals.
 * This class tracks the deadlines, because a later stop request may have an earlier deadline.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/kuberuntime
 */
import { gracePeriodOverrideOf } from "#api/index.ts";
import { formatKillMessage, type KillCause } from "#api/kubun/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, exactBackoffMs, sleep, timerMsMax } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import { type HandlerDependencies, runHook } from "../probes/handlers.ts";
import { graceSecondsMin, type StopReason, type StopRequest } from "./plan.ts";
import { findContainer } from "./pod-spec.ts";
import { failedCallBackoff } from "./restart-backoff.ts";

export interface ContainerStopperOptions extends HandlerDependencies {
  readonly events: KubeletEvents;
  readonly podIp: () => Promise<string>;
  readonly probeOutputOf: (containerId: string) => string | undefined;
}

/** The Killing Event's message for each stop reason. */
const killingMessage: Readonly<Record<StopReason, (name: string) => string>> = {
  SandboxGone: (name) => `Stopping container ${name}, because its sandbox has exited`,
  StateUnknown: (name) => `Stopping container ${name}, because the runtime does not know its state`,
  PostStartHookFailed: () => "FailedPostStartHook",
  StartupProbeFailed: (name) => `Container ${name} failed startup probe, will be restarted`,
  LivenessProbeFailed: (name) => `Container ${name} failed liveness probe, will be restarted`,
  SpecChanged: (name) => `Container ${name} definition changed, will be restarted`,
  Resized: (name) => `Container ${name} resize requires restart`,
  RoundEnded: (name) => `Stopping container ${name}, because all containers of the pod are restarted`,
  PodTerminating: (name) => `Stopping container ${name}`,
};

const killCauses: Readonly<Partial<Record<StopReason, KillCause>>> = {
  PostStartHookFailed: "postStart hook",
  StartupProbeFailed: "startupProbe",
  LivenessProbeFailed: "livenessProbe",
};

/** A longer grace period would overflow the runtimes' timers, which round it up to whole seconds. */
export const graceMsMax = timerMsMax - 1000;

interface Stop {
  deadlineMs: number;
  /** Resolves when the preStop hook has ended or timed out. */
  readonly hook: Promise<void>;
  readonly killMessage: string | undefined;
  isInProgress: boolean;
  attempts: number;
}

export class ContainerStopper {
  readonly #options: ContainerStopperOptions;
  /** Keyed by container ID. Kept until the container is removed, so that a retry repeats neither hook nor grace period. */
  readonly #stops = new Map<string, Stop>();

  constructor(options: ContainerStopperOptions) {
    this.#options = options;
  }

  /** Starts the container's preStop hook, unless it has been started before. Sends no signal. */
  prepare(pod: Pod, request: StopRequest): void {
    const { containerId, name, reason, deadlineMs } = request;
    if (this.#stops.has(containerId)) return;
    const { world, events } = this.#options;
    events.container(pod, { name }, "Normal", "Killing", killingMessage[reason](name));
    const hook = this.#runPreStop(pod, request).catch((error: unknown) =>
      world.log.warn("failed to run a preStop hook", { container: name, error }),
    );
    const cause = killCauses[reason];
    const killMessage = cause && formatKillMessage(cause, this.#options.probeOutputOf(containerId));
    this.#stops.set(containerId, { deadlineMs, hook, killMessage, isInProgress: false, attempts: 0 });
  }

  /** Returns undefined unless the container was stopped because a probe or hook failed. */
  killMessageOf(containerId: string): string | undefined {
    return this.#stops.get(containerId)?.killMessage;
  }

  /**
   * Resolves when the container has stopped. If a stop is already in progress, only makes its deadline earlier and
   * returns undefined.
   */
  stop(pod: Pod, request: StopRequest): Promise<void> | undefined {
    this.prepare(pod, request);
    const stop = this.#stops.get(request.containerId)!;
    if (request.deadlineMs < stop.deadlineMs) {
      stop.deadlineMs = request.deadlineMs;
      // The hook may run until the former deadline, so do not wait for it.
      this.#signal(pod, request, stop).catch(() => undefined);
    }
    if (stop.isInProgress) return undefined;
    stop.isInProgress = true;
    return this.#run(pod, request, stop).finally(() => (stop.isInProgress = false));
  }

  forget(containerId: string): void {
    this.#stops.delete(containerId);
  }

  async #run(pod: Pod, request: StopRequest, stop: Stop): Promise<void> {
    const { world, events } = this.#options;
    await stop.hook;
    if (stop.attempts > 0) await sleep(world.clock, exactBackoffMs(failedCallBackoff, stop.attempts - 1));
    stop.attempts++;
    try {
      await this.#signal(pod, request, stop);
    } catch (error) {
      events.pod(pod, "Warning", "FailedKillPod", `Failed to stop container ${request.name}: ${errorMessage(error)}`);
      throw error;
    }
  }

  async #runPreStop(pod: Pod, request: StopRequest): Promise<void> {
    const { world, events } = this.#options;
    const { name, containerId } = request;
    const container = findContainer(pod, name)?.container;
    const preStop = container?.lifecycle?.preStop;
    const timeoutMs = this.#remainingMs(request);
    if (!preStop || timeoutMs <= 0 || isKilled(pod, request)) return;
    const target = { pod, container, containerId, podIp: await this.#options.podIp(), timeoutMs };
    const { ok, output, isRefused } = await runHook(this.#options, preStop, target);
    if (ok) return;
    const message = isRefused ? `PreStopHook failed: ${output}` : "PreStopHook failed";
    events.container(pod, container, "Warning", "FailedPreStopHook", message);
    world.log.warn("preStop hook failed", { container: name, output });
  }

  #signal(pod: Pod, request: StopRequest, stop: Stop): Promise<void> {
    const graceSeconds = isKilled(pod, request) ? 0 : Math.max(graceSecondsMin, this.#remainingMs(stop) / 1000);
    return this.#options.runtime.stopContainer(request.containerId, graceSeconds);
  }

  #remainingMs({ deadlineMs }: Pick<Stop, "deadlineMs">): number {
    return Math.min(deadlineMs - this.#options.world.clock.now(), graceMsMax);
  }
}

const isKilled = (pod: Pod, { reason }: StopRequest): boolean =>
  reason === "RoundEnded" || (reason === "PodTerminating" && gracePeriodOverrideOf(pod) === 0);
