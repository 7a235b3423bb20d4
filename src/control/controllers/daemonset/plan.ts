/** Decides which DaemonSet pods to create and delete on each node, and computes the status. Pure. */
import { type Draft, type Manifest, resolveIntOrPercent } from "#api/index.ts";
import type { ControllerRevision, DaemonSet, DaemonSetStatus } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { hashOfRevision, podRevisionLabel } from "../shared/revision-plan.ts";
import { availableInMs, isPodActive, isPodReady, isPodTerminal } from "../shared/pods.ts";
import { newDaemonPod, daemonPodPlacementOn, targetNodeOf, type DaemonPodPlacement } from "./daemon-pod.ts";

/** Maximum pods created or deleted per reconcile. */
const burst = 250;

export interface DaemonSetInput {
  readonly daemonSet: DaemonSet;
  readonly nodes: readonly Node[];
  /** Pods controlled by the DaemonSet, including terminating pods. */
  readonly pods: readonly Pod[];
  /** The revision of the current template. */
  readonly update: Manifest<ControllerRevision>;
  readonly nowMs: number;
  /** Reports whether the failure backoff for this node has expired. */
  readonly mayReplace: (nodeName: string) => boolean;
}

export interface DaemonSetPlan {
  readonly create: readonly Draft<Pod>[];
  readonly remove: readonly Pod[];
  /** The pods in `remove` that are deleted because they failed or succeeded. */
  readonly ended: readonly Pod[];
  readonly status: DaemonSetStatus;
  /**
   * Time until a ready pod has been ready for `minReadySeconds` and becomes available. No watch event occurs at that
   * moment, so the controller needs a timer.
   */
  readonly requeueAfterMs?: number;
}

interface NodeState extends DaemonPodPlacement {
  readonly nodeName: string;
  /** Bound pods first, then oldest first. Excludes deleted pods that have stopped. */
  readonly pods: readonly Pod[];
}

export function planDaemonSet(input: DaemonSetInput): DaemonSetPlan {
  const { daemonSet, pods, nowMs } = input;
  const states = nodeStatesOf(input);
  const waits = pods.map((pod) => availableInMs(pod, minReadySecondsOf(input), nowMs) ?? 0).filter((each) => each > 0);
  const status = planStatus(input, states);
  const requeue = waits.length > 0 ? { requeueAfterMs: Math.min(...waits) } : {};

  const steps = states.map((state) => ({ state, ...planNode(input, state) }));
  const repair: PodChanges = {
    create: steps.filter(({ create }) => create).map(({ state }) => state),
    remove: [...podsOfMissingNodes(input), ...steps.flatMap(({ remove }) => remove)],
  };
  // The rollout resumes once every node has the right number of pods.
  const { create, remove } = repair.create.length + repair.remove.length > 0 ? repair : planUpdate(input, states);
  return {
    create: create.slice(0, burst).map(({ nodeName }) => newDaemonPod(daemonSet, input.update, nodeName)),
    remove: remove.slice(0, burst),
    ended: repair.remove.slice(0, burst).filter(isPodTerminal),
    status,
    ...requeue,
  };
}

function nodeStatesOf({ daemonSet, nodes, pods }: DaemonSetInput): readonly NodeState[] {
  // A finalizer on a stopped pod must not keep its node without a daemon.
  const present = pods.filter((pod) => !(isTerminating(pod) && isPodTerminal(pod)));
  const byNode = Map.groupBy(present.sort(bySeniority), targetNodeOf);
  return nodes.map((node) => {
    const nodeName = node.metadata.name;
    return { nodeName, pods: byNode.get(nodeName) ?? [], ...daemonPodPlacementOn(node, daemonSet) };
  });
}

/** Returns unbound pods whose target node no longer exists. The pod garbage collector handles bound pods. */
function podsOfMissingNodes({ nodes, pods }: DaemonSetInput): readonly Pod[] {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  const isMissing = (name: string | undefined) => name !== undefined && !names.has(name);
  return pods.filter((pod) => !pod.spec?.nodeName && !isTerminating(pod) && isMissing(targetNodeOf(pod)));
}

function planNode(input: DaemonSetInput, state: NodeState) {
  const { pods, shouldRun, mayStay, nodeName } = state;
  const staying = stayingOn(state);
  if (!mayStay) return { create: false, remove: staying };
  // With `maxSurge`, two pods may share a node, so the replacement need not wait for a terminating pod.
  if (staying.length === 0) return { create: shouldRun && (pods.length === 0 || allowsSurge(input)), remove: [] };
  const ended = staying
    .filter(isPodTerminal)
    .filter((pod) => pod.status?.phase === "Succeeded" || input.mayReplace(nodeName));
  return { create: false, remove: [...ended, ...surplusOf(input, staying.filter(isPodActive))] };
}

const stayingOn = ({ pods }: NodeState): readonly Pod[] => pods.filter((pod) => !isTerminating(pod));

const allowsSurge = (input: DaemonSetInput): boolean =>
  input.daemonSet.spec?.updateStrategy?.type !== "OnDelete" && budgetOf(input, 1).surge > 0;

/** Each node keeps one pod. With `maxSurge`, a ready old pod stays until the new pod is available. */
function surplusOf(input: DaemonSetInput, running: readonly Pod[]): readonly Pod[] {
  if (running.length <= 1) return [];
  if (!allowsSurge(input)) return running.slice(1);
  const fresh = running.find((pod) => isUpdated(input, pod));
  const old = running.find((pod) => !isUpdated(input, pod));
  if (!fresh || !old) return running.slice(1);
  const bothNeeded = !isAvailable(input, fresh) && isPodReady(old);
  return running.filter((pod) => pod !== fresh && !(bothNeeded && pod === old));
}

interface PodChanges {
  readonly create: readonly NodeState[];
  readonly remove: readonly Pod[];
}

function planUpdate(input: DaemonSetInput, states: readonly NodeState[]): PodChanges {
  if (input.daemonSet.spec?.updateStrategy?.type === "OnDelete") return { create: [], remove: [] };
  const { surge, unavailable } = budgetOf(input, states.filter(({ shouldRun }) => shouldRun).length);
  // Include nodes that accept no new pod. The new template may be the reason why such a node is not ready.
  const involved = states.filter(({ shouldRun, pods }) => shouldRun || pods.length > 0);
  return surge > 0 ? planSurge(input, involved, surge) : planReplacement(input, involved, unavailable);
}

/** Replaces unavailable old pods immediately, and available old pods as `maxUnavailable` allows. */
function planReplacement(input: DaemonSetInput, states: readonly NodeState[], unavailableMax: number): PodChanges {
  const sole = states.map(stayingOn).flatMap((pods) => (pods.length === 1 ? pods : []));
  const unavailableNodes = states.length - sole.filter((pod) => isAvailable(input, pod)).length;
  const old = sole.filter((pod) => !isUpdated(input, pod));
  return { create: [], remove: withinBudget(input, old, unavailableMax - unavailableNodes) };
}

/** Returns all unavailable pods, and up to `budget` available pods. */
function withinBudget(input: DaemonSetInput, pods: readonly Pod[], budget: number): readonly Pod[] {
  const available = pods.filter((pod) => isAvailable(input, pod));
  return [...pods.filter((pod) => !isAvailable(input, pod)), ...available.slice(0, Math.max(0, budget))];
}

/**
 * Creates new pods alongside available old pods as `maxSurge` allows, and immediately on nodes whose old pod is
 * unavailable. An old pod on a node that accepts no new pod is deleted once enough other pods are available.
 */
function planSurge(input: DaemonSetInput, states: readonly NodeState[], surge: number): PodChanges {
  const replaceable = new Map<Pod, NodeState>();
  const misplaced: Pod[] = [];
  for (const state of states) {
    const [pod, second] = stayingOn(state);
    if (!pod || second || isUpdated(input, pod)) continue;
    if (state.shouldRun) replaceable.set(pod, state);
    else misplaced.push(pod);
  }
  const surging = states.filter((state) => stayingOn(state).length > 1).length;
  const available = states.filter((state) => stayingOn(state).some((pod) => isAvailable(input, pod))).length;
  return {
    create: withinBudget(input, [...replaceable.keys()], surge - surging).map((pod) => replaceable.get(pod)!),
    remove: withinBudget(input, misplaced, available - states.filter(({ shouldRun }) => shouldRun).length),
  };
}

function budgetOf(
  { daemonSet }: DaemonSetInput,
  nodes: number,
): { readonly surge: number; readonly unavailable: number } {
  const { maxSurge = 0, maxUnavailable = 1 } = daemonSet.spec?.updateStrategy?.rollingUpdate ?? {};
  const surge = resolveIntOrPercent(maxSurge, nodes, "up") ?? 0;
  const unavailable = resolveIntOrPercent(maxUnavailable, nodes, "up") ?? 0;
  // If both are 0, allow one unavailable pod so that the rollout can start.
  return surge === 0 && unavailable === 0 ? { surge, unavailable: 1 } : { surge, unavailable };
}

function planStatus(input: DaemonSetInput, states: readonly NodeState[]): DaemonSetStatus {
  const { daemonSet } = input;
  const wanted = states.filter((state) => state.shouldRun);
  const first = wanted.flatMap(({ pods }) => pods.slice(0, 1));
  const numberAvailable = first.filter((pod) => isAvailable(input, pod)).length;
  const { collisionCount, conditions } = daemonSet.status ?? {};
  return {
    observedGeneration: daemonSet.metadata.generation,
    desiredNumberScheduled: wanted.length,
    currentNumberScheduled: first.length,
    numberMisscheduled: states.filter(({ shouldRun, pods }) => !shouldRun && pods.length > 0).length,
    numberReady: first.filter(isPodReady).length,
    updatedNumberScheduled: first.filter((pod) => isUpdated(input, pod)).length,
    numberAvailable,
    numberUnavailable: wanted.length - numberAvailable,
    ...(collisionCount === undefined ? {} : { collisionCount }),
    ...(conditions ? { conditions } : {}),
  };
}

const isTerminating = (pod: Pod): boolean => pod.metadata.deletionTimestamp !== undefined;

const isUpdated = ({ update }: DaemonSetInput, pod: Pod): boolean =>
  pod.metadata.labels?.[podRevisionLabel] === hashOfRevision(update);

const minReadySecondsOf = ({ daemonSet }: DaemonSetInput): number => daemonSet.spec?.minReadySeconds ?? 0;

function isAvailable(input: DaemonSetInput, pod: Pod): boolean {
  return availableInMs(pod, minReadySecondsOf(input), input.nowMs) === 0;
}

const bySeniority = (a: Pod, b: Pod): number => Number(!a.spec?.nodeName) - Number(!b.spec?.nodeName) || byAge(a, b);

function byAge({ metadata: a }: Pod, { metadata: b }: Pod): number {
  const left = a.creationTimestamp ?? "";
  const right = b.creationTimestamp ?? "";
  if (left !== right) return left < right ? -1 : 1;
  return a.name < b.name ? -1 : 1;
}
