/** Runs the probes of running containers. Each probe has one timer; nothing polls. */
import type { Pod, Container, Probe } from "#api/types/core.v1.ts";
import type { Cancel } from "#lib/base/index.ts";
import type { ProbeResult } from "../pod/plan.ts";
import type { ProbeRun } from "../stats/probe-metrics.ts";
import { type HandlerDependencies, runHandler } from "./handlers.ts";
import { type Healthcheck, startingPauseMs } from "./healthcheck.ts";
import {
  initialDelayMsOf,
  initialProbeState,
  periodMsOf,
  type ProbeKind,
  type ProbeState,
  stepProbe,
  timeoutMsOf,
} from "./probe-state.ts";

export interface ProbeTarget {
  readonly pod: Pod;
  readonly containerId: string;
  readonly container: Container;
  /** A health check takes the place of the readiness probe. */
  readonly healthcheck?: Healthcheck | undefined;
  readonly podIp: string;
  readonly startedAtMs: number;
  /**
   * `reported` has what was last reported of this instance. A restarted kubelet begins with it, or ready pods would be
   * unready for a moment.
   */
  readonly reported: { readonly started: boolean; readonly ready: boolean };
  /** A terminating pod gets only its readiness probes. */
  readonly isTerminating: boolean;
}

export interface ProbeManagerOptions extends HandlerDependencies {
  /** Says whether the pod was frozen at some moment since a time on the monotonic clock. */
  readonly wasFrozen: (podUid: string, sinceMs: number) => boolean;
  /** While this returns true, a new container that is not ready is asked again before its first period has passed. */
  readonly isEager?: () => boolean;
  /** The result for a container of this pod changed. */
  readonly onChange: (podUid: string) => void;
  /** A probe has run. */
  readonly onRun: (run: ProbeRun) => void;
  /** A probe has failed, or is doubtful. */
  readonly onProblem: (problem: ProbeProblem) => void;
}

export interface ProbeProblem {
  readonly podUid: string;
  readonly container: Container;
  readonly kind: ProbeKind;
  readonly ok: boolean;
  readonly output: string;
}

export interface ProbeManager {
  /** Probes exactly these containers of the pod. The call is cheap when nothing changed. */
  watch(podUid: string, targets: readonly ProbeTarget[]): void;
  resultOf(containerId: string): ProbeResult;
  stop(): void;
}

interface Prober {
  readonly podUid: string;
  target: ProbeTarget;
  readonly states: Map<ProbeKind, ProbeState>;
  readonly timers: Map<ProbeKind, Cancel>;
  wasReady: boolean;
  isStopped: boolean;
  /** `firstRunMs` is a monotonic time. */
  firstRunMs?: number;
}

const kinds: readonly ProbeKind[] = ["startup", "liveness", "readiness"];

const probeOf = ({ container, healthcheck }: ProbeTarget, kind: ProbeKind): Probe | undefined =>
  (kind === "readiness" && healthcheck?.probe) || container[`${kind}Probe`];

export function createProbeManager(options: ProbeManagerOptions): ProbeManager {
  const { world } = options;
  const probers = new Map<string, Prober>();
  const containersOfPods = new Map<string, readonly string[]>();

  function start(podUid: string, target: ProbeTarget): void {
    const prober: Prober = {
      podUid,
      target,
      states: new Map(),
      timers: new Map(),
      wasReady: target.reported.ready,
      isStopped: false,
    };
    for (const kind of kinds) {
      if (!probeOf(target, kind)) continue;
      const { started, ready } = target.reported;
      prober.states.set(kind, initialProbeState(kind, kind === "startup" ? started : kind === "readiness" && ready));
    }
    probers.set(target.containerId, prober);
    scheduleFirst(prober);
  }

  /** The startup probe runs alone until it succeeds. */
  function scheduleFirst(prober: Prober): void {
    const startup = prober.states.get("startup");
    for (const kind of kinds) {
      if (!prober.states.has(kind) || prober.timers.has(kind)) continue;
      if (kind === "startup" ? startup!.passing : startup && !startup.passing) continue;
      const probe = probeOf(prober.target, kind)!;
      const delayMs = initialDelayMsOf(probe);
      const dueInMs = prober.target.startedAtMs + delayMs - world.clock.now();
      // The clock may have been set back since the start of the container.
      schedule(prober, kind, Math.min(Math.max(0, dueInMs), delayMs));
    }
  }

  function schedule(prober: Prober, kind: ProbeKind, delayMs: number): void {
    const cancel = world.clock.after(delayMs, () => void run(prober, kind));
    prober.timers.set(kind, cancel);
  }

  async function run(prober: Prober, kind: ProbeKind): Promise<void> {
    const { target, podUid } = prober;
    const { container } = target;
    const probe = probeOf(target, kind)!;
    if (prober.isStopped || (target.isTerminating && kind !== "readiness")) return;
    const beganMs = world.clock.monotonicMs();
    const { ok, output, isDoubtful } = await runHandler(options, probe, { ...target, timeoutMs: timeoutMsOf(probe) });
    if (prober.isStopped) return;
    // The kubelet itself has kept the container from answering.
    if (!ok && options.wasFrozen(podUid, beganMs)) return schedule(prober, kind, periodMsOf(probe));

    options.onRun({ podUid, container: container.name!, kind, ok });
    const before = prober.states.get(kind)!;
    const after = stepProbe(before, ok, probe);
    prober.states.set(kind, after);
    const isHealthcheck = kind === "readiness" && target.healthcheck !== undefined;
    if (isHealthcheck) prober.wasReady ||= ok;
    const ageMs = world.clock.now() - target.startedAtMs;
    const isStarting = isHealthcheck && !prober.wasReady && ageMs < target.healthcheck.startingMsMax;
    // Docker calls a container unhealthy only after all retries.
    const isProblem = isHealthcheck ? after.failed && !isStarting : !ok;
    if (isProblem || isDoubtful) options.onProblem({ podUid, container, kind, ok, output });
    if (before.passing !== after.passing || before.failed !== after.failed) options.onChange(podUid);
    if (kind === "startup" && after.passing) return scheduleFirst(prober);
    // The container is restarted now, and the new instance gets probes of its own.
    if (after.failed && kind !== "readiness") return;
    const tookMs = world.clock.monotonicMs() - beganMs;
    const pauseMs = Math.max(0, periodMsOf(probe) - tookMs);
    const watchedMs = beganMs - (prober.firstRunMs ??= beganMs);
    const isAwaited = kind === "readiness" && !after.passing && watchedMs < periodMsOf(probe) && options.isEager?.();
    const soonMs = startingPauseMs({ ageMs: isStarting ? ageMs : watchedMs, tookMs });
    schedule(prober, kind, isStarting || isAwaited ? Math.min(pauseMs, soonMs) : pauseMs);
  }

  function end(containerId: string): void {
    const prober = probers.get(containerId);
    if (!prober) return;
    prober.isStopped = true;
    for (const cancel of prober.timers.values()) cancel();
    probers.delete(containerId);
  }

  return {
    watch(podUid, targets) {
      const ids = targets.map(({ containerId }) => containerId);
      for (const id of containersOfPods.get(podUid) ?? []) if (!ids.includes(id)) end(id);
      if (ids.length > 0) containersOfPods.set(podUid, ids);
      else containersOfPods.delete(podUid);
      for (const target of targets) {
        const prober = probers.get(target.containerId);
        if (prober) prober.target = target;
        else if (kinds.some((kind) => probeOf(target, kind))) start(podUid, target);
      }
    },
    resultOf(containerId) {
      const states = probers.get(containerId)?.states;
      const isPassing = (kind: ProbeKind) => states?.get(kind)?.passing ?? true;
      const failed = (["startup", "liveness"] as const).find((kind) => states?.get(kind)?.failed);
      const started = isPassing("startup");
      return { started, ready: started && isPassing("readiness"), ...(failed ? { failed } : {}) };
    },
    stop() {
      for (const id of [...probers.keys()]) end(id);
    },
  };
}
