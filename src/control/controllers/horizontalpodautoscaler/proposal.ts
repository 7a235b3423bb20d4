/**
 * Computes the replica count that one metric recommends, following "Algorithm details" in the Kubernetes HPA
 * documentation. All amounts are in milli-units. Pure.
 */
import {
  findCondition,
  formatQuantity,
  isSidecar,
  parseQuantity,
  parseTime,
  quantityFromMilli,
  quantityMilliValue,
} from "#api/index.ts";
import type { MetricSpec, MetricTarget, MetricValueStatus } from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { isPodReady } from "../shared/pods.ts";

export type MetricReading =
  | { readonly type: "pods"; readonly byName: ReadonlyMap<string, PodSample> }
  | { readonly type: "total"; readonly milli: number }
  | MetricFailure;

export interface PodSample {
  readonly milli: number;
  /** Start of the window over which the value is averaged. */
  readonly sinceMs: number;
}

export interface MetricFailure {
  readonly type: "failure";
  readonly message: string;
}

export interface ReplicaProposal {
  readonly type: "proposal";
  readonly replicas: number;
  readonly current: MetricValueStatus;
}

export interface ScaledWorkload {
  readonly wantedReplicas: number;
  readonly presentReplicas: number;
  readonly pods: readonly Pod[];
  /** How far the value-to-target ratio may deviate from 1 without triggering a change. */
  readonly tolerance: { readonly down: number; readonly up: number };
  readonly nowMs: number;
}

/** CPU initialization period. A new pod's CPU usage is unreliable because it may reflect startup work. */
const cpuStartUpMs = 5 * 60_000;
/** A pod that became unready within this time of starting is assumed never to have been ready. */
const firstReadinessMs = 30_000;

export const milliValueOf = (quantity: string): number => Number(quantityMilliValue(parseQuantity(quantity)));

export const metricFailure = (message: string): MetricFailure => ({ type: "failure", message });

export function proposeReplicas(
  metric: MetricSpec,
  reading: MetricReading,
  workload: ScaledWorkload,
): ReplicaProposal | MetricFailure {
  if (reading.type === "failure") return reading;
  if (reading.type === "pods") return fromPods(metric, reading.byName, workload);
  return fromTotal((metric.object ?? metric.external)!.target, reading.milli, workload);
}

/** Proposes replicas from one value for the whole workload, such as the length of a queue. */
function fromTotal(target: MetricTarget, milli: number, workload: ScaledWorkload): ReplicaProposal | MetricFailure {
  const { wantedReplicas, presentReplicas, pods } = workload;
  if (target.averageValue !== undefined && (target.type !== "Value" || target.value === undefined)) {
    const needed = milli / milliValueOf(target.averageValue);
    const replicas = isTolerated(needed / presentReplicas, workload) ? presentReplicas : Math.ceil(needed);
    return proposal(replicas, { averageValue: quantityOf(Math.ceil(milli / Math.max(1, presentReplicas))) });
  }
  const ratio = milli / milliValueOf(target.value!);
  const current = { value: quantityOf(milli) };
  if (wantedReplicas === 0) return proposal(Math.ceil(ratio), current);
  if (isTolerated(ratio, workload)) return proposal(wantedReplicas, current);
  if (pods.length === 0) return metricFailure(noPods);
  return proposal(Math.ceil(ratio * pods.filter(isPodReady).length), current);
}

const noPods = "no pods returned by selector while calculating replica count";

/** One pod's value, and its baseline: the pod's request or the target value. */
interface Share {
  readonly milli: number;
  readonly base: number;
}

/**
 * Proposes replicas from per-pod values. Pods without a usable value only dampen a change: they count as idle for a
 * scale-up and as fully utilized for a scale-down.
 */
function fromPods(
  metric: MetricSpec,
  samples: ReadonlyMap<string, PodSample>,
  workload: ScaledWorkload,
): ReplicaProposal | MetricFailure {
  const { wantedReplicas, nowMs } = workload;
  const { target } = (metric.resource ?? metric.containerResource ?? metric.pods)!;
  const resource = (metric.resource ?? metric.containerResource)?.name;
  const percent = target.averageValue === undefined ? target.averageUtilization : undefined;
  const groups = { measured: [] as Share[], missing: [] as Share[], starting: [] as Share[] };
  for (const pod of workload.pods) {
    if (pod.metadata.deletionTimestamp || pod.status?.phase === "Failed") continue;
    const base =
      percent === undefined
        ? milliValueOf(target.averageValue!)
        : requestOf(pod, resource!, metric.containerResource?.container);
    if (typeof base !== "number") return base;
    const sample = samples.get(pod.metadata.name);
    const isStarting = pod.status?.phase === "Pending" || (resource === "cpu" && isCpuOfStart(pod, sample, nowMs));
    groups[isStarting ? "starting" : sample ? "measured" : "missing"].push({ milli: sample?.milli ?? 0, base });
  }
  const { measured, missing, starting } = groups;
  if (workload.pods.length === 0) return metricFailure(noPods);
  if (total(measured, "base") === 0)
    return metricFailure("did not receive metrics for targeted pods (pods might be unready)");

  const current = {
    ...(percent !== undefined && { averageUtilization: utilizationOf(measured) }),
    averageValue: quantityOf(Math.floor(total(measured, "milli") / measured.length), resource),
  };
  const ratioOf = (shares: readonly Share[]): number =>
    percent === undefined ? total(shares, "milli") / total(shares, "base") : utilizationOf(shares) / percent;
  const isUp = ratioOf(measured) > 1;
  const full = Math.max(100, percent ?? 100) / 100;
  const assumed = isUp
    ? [...missing, ...starting].map(({ base }) => ({ base, milli: 0 }))
    : missing.map(({ base }) => ({ base, milli: base * full }));
  const ratio = ratioOf([...measured, ...assumed]);
  if (isTolerated(ratio, workload) || ratio > 1 !== isUp) return proposal(wantedReplicas, current);
  const replicas = Math.ceil(ratio * (measured.length + assumed.length));
  if (assumed.length === 0) return proposal(replicas, current);
  return proposal((isUp ? Math.max : Math.min)(replicas, wantedReplicas), current);
}

function isCpuOfStart({ status }: Pod, sample: PodSample | undefined, nowMs: number): boolean {
  if (sample === undefined) return false;
  const ready = findCondition(status?.conditions, "Ready");
  const startMs = parseTime(status?.startTime);
  if (ready === undefined || startMs === undefined) return true;
  const changeMs = parseTime(ready.lastTransitionTime) ?? 0;
  const isUnready = ready.status === "False";
  if (nowMs < startMs + cpuStartUpMs) return isUnready || sample.sinceMs < changeMs;
  return isUnready && changeMs < startMs + firstReadinessMs;
}

/**
 * Returns the request of the container `only`, if given. Otherwise returns the pod-level request, or else the sum over
 * regular and sidecar containers.
 */
function requestOf({ metadata, spec }: Pod, resource: string, only: string | undefined): number | MetricFailure {
  const ofPod = only === undefined ? getKey(spec?.resources?.requests, resource) : undefined;
  if (ofPod !== undefined) return milliValueOf(ofPod);
  const running = [...(spec?.containers ?? []), ...(spec?.initContainers ?? []).filter(isSidecar)];
  const containers = running.filter(({ name }) => only === undefined || name === only);
  if (containers.length === 0) return metricFailure(`container ${only} not found in Pod ${metadata.name}`);
  let sum = 0;
  for (const { name, resources } of containers) {
    const request = getKey(resources?.requests, resource);
    if (request === undefined) {
      return metricFailure(`missing request for ${resource} in container ${name} of Pod ${metadata.name}`);
    }
    sum += milliValueOf(request);
  }
  return sum;
}

const total = (shares: readonly Share[], field: keyof Share): number =>
  shares.reduce((sum, each) => sum + each[field], 0);

/** Returns an integer percentage, as reported in the status. */
const utilizationOf = (shares: readonly Share[]): number =>
  Math.min(2 ** 31 - 1, Math.floor((100 * total(shares, "milli")) / total(shares, "base")));

const isTolerated = (ratio: number, { tolerance }: ScaledWorkload): boolean =>
  ratio >= 1 - tolerance.down && ratio <= 1 + tolerance.up;

const proposal = (replicas: number, current: MetricValueStatus): ReplicaProposal => ({
  type: "proposal",
  replicas: Math.max(0, replicas),
  current,
});

const quantityOf = (milli: number, resource?: string): string =>
  formatQuantity(quantityFromMilli(milli, resource === "memory" ? "BinarySI" : "DecimalSI"));
