/**
 * Runs the probes of running containers. Each probe has one timer; nothing polls.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/prober
 */
import type { Pod, Container, Probe } from "#api/types/core.v1.ts";
import type { Cancel } from "#lib/base/index.ts";
import type { ProbeResult } from "../pod/plan.ts";
import type { ProbeRun } from "../stats/probe-metrics.ts";
import { type HandlerDependencies, runHandler, runProbe } from "./handlers.ts";
import { type Healthcheck, startupCheckDelayMs } from "./healthcheck.ts";
import {
  probeInitialDelayMsOf,
  initialProbeState,
  probePeriodMsOf,
  type ProbeKind,
  type ProbeState,
  stepProbe,
  probeTimeoutMsOf,
} from "./probe-state.ts";

export interface ProbeTarget {
  readonly pod: Pod;
  readonly containerId: string;
  readonly container: Container;
  /** If set, replaces the readiness probe. */
  readonly healthcheck?: Healthcheck | undefined;
  readonly podIp: string;
  readonly startedAtMs: number;
  /**
   * The last reported state of this instance. A restarted kubelet starts from this state, so that ready pods do not
   * briefly become unready.
   */
  readonly reported: { readonly started: boolean; readonly ready: boolean };
  /** A terminating pod runs only its readiness probes. */
  readonly isTerminating: boolean;
}

export interface ProbeManagerOptions extends HandlerDependencies {
  /** Returns whether the pod was frozen at any point since the monotonic time `sinceMs`. */
  readonly wasFrozen: (podUid: string, sinceMs: number) => boolean;
  /** While this returns true, a new container that is not ready is probed more often during its first period. */
  readonly isEager?: () => boolean;
  /** Called when the result for one of the pod's containers changes. */
  readonly onChange: (podUid: string) => void;
  /** Called after every probe. */
  readonly onRun: (run: ProbeRun) => void;
  /** Called when a probe fails, or succeeds with a warning. */
  readonly onProblem: (problem: ProbeProblem) => void;
}

export interface ProbeProblem {
  readonly podUid: string;
  readonly container: Container;
  readonly kind: ProbeKind;
  readonly ok: boolean;
  readonly output: string;
  /** The probe could not run, and its result was discarded. */
  readonly isUnknown?: true;
}

export interface ProbeManager {
  /** Sets which of the pod's containers are probed. Cheap if nothing has changed. */
  watch(podUid: string, targets: readonly ProbeTarget[]): void;
  resultOf(containerId: string): ProbeResult;
  /** Returns the output of the startup or liveness probe whose failure requires a restart. */
  fatalOutputOf(containerId: string): string | undefined;
  stop(): void;
}

interface Prober {
  readonly podUid: string;
  target: ProbeTarget;
  readonly states: Map<ProbeKind, ProbeState>;
  readonly timers: Map<ProbeKind, Cancel>;
  readonly hasRun: Set<ProbeKind>;
  wasReady: boolean;
  isStopped: boolean;
  /** On the monotonic clock. */
  firstRunMs?: number;
  fatalOutput?: string;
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
      hasRun: new Set(),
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

  /** The other probes do not start until the startup probe has succeeded. */
  function scheduleFirst(prober: Prober): void {
    const startup = prober.states.get("startup");
    for (const kind of kinds) {
      if (!prober.states.has(kind) || prober.timers.has(kind)) continue;
      if (kind === "startup" ? startup!.passing : startup && !startup.passing) continue;
      const probe = probeOf(prober.target, kind)!;
      const delayMs = probeInitialDelayMsOf(probe);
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
    // The first probe runs as soon as the process exists, which is too early to count toward a restart.
    const isPremature = kind !== "readiness" && !probe.initialDelaySeconds && !prober.hasRun.has(kind);
    prober.hasRun.add(kind);
    const isHealthcheck = kind === "readiness" && target.healthcheck !== undefined;
    // Docker expands nothing in a health check, and counts one that cannot run as failed.
    const check = isHealthcheck ? runHandler : runProbe;
    const { ok, output, isDoubtful, isUnknown } = await check(options, probe, {
      ...target,
      timeoutMs: probeTimeoutMsOf(probe),
    });
    if (prober.isStopped) return;
    // Ignore the failure, because the kubelet itself froze the container.
    if (!ok && options.wasFrozen(podUid, beganMs)) return schedule(prober, kind, probePeriodMsOf(probe));
    if (isUnknown && !isHealthcheck) {
      options.onProblem({ podUid, container, kind, ok, output, isUnknown });
      return schedule(prober, kind, probePeriodMsOf(probe));
    }

    options.onRun({ podUid, container: container.name, kind, ok });
    const before = prober.states.get(kind)!;
    const after = !ok && isPremature ? before : stepProbe(before, ok, probe);
    prober.states.set(kind, after);
    const isFatal = after.failed && kind !== "readiness";
    if (isFatal) prober.fatalOutput = output;
    if (isHealthcheck) prober.wasReady ||= ok;
    const ageMs = world.clock.now() - target.startedAtMs;
    const isStarting = isHealthcheck && !prober.wasReady && ageMs < target.healthcheck.startingMsMax;
    // Docker marks a container unhealthy only after all retries.
    const isProblem = isHealthcheck ? after.failed && !isStarting : !ok;
    if (isProblem || isDoubtful) options.onProblem({ podUid, container, kind, ok, output });
    if (before.passing !== after.passing || before.failed !== after.failed) options.onChange(podUid);
    if (kind === "startup" && after.passing) return scheduleFirst(prober);
    // The container will be restarted, and the new instance gets its own probes.
    if (isFatal) return;
    const tookMs = world.clock.monotonicMs() - beganMs;
    const pauseMs = Math.max(0, probePeriodMsOf(probe) - tookMs);
    const watchedMs = beganMs - (prober.firstRunMs ??= beganMs);
    const isAwaited =
      kind === "readiness" && !after.passing && watchedMs < probePeriodMsOf(probe) && options.isEager?.();
    const soonMs = startupCheckDelayMs({ ageMs: isStarting ? ageMs : watchedMs, tookMs });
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
    fatalOutputOf: (containerId) => probers.get(containerId)?.fatalOutput,
    stop() {
      for (const id of [...probers.keys()]) end(id);
    },
  };
}
