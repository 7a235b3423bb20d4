/**
 * Replays a case, and compares the engine with the reference implementation after every step. Each has its own cluster
 * state: the reference implementation moves pods while it looks for victims, which would make the engine refresh its
 * tables and hide bugs in them.
 */
import { selectorFromLabels, type Selector } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { ClusterState } from "#control/scheduler/state/cluster-state.ts";
import { testDevices } from "#control/scheduler/devices/test-devices.ts";
import type { SchedulingDecision } from "#control/scheduler/decision/decision.ts";
import { asEvictedPod } from "#control/scheduler/preemption/evict.ts";
import type { SchedulerProfile } from "#control/scheduler/configuration/profile.ts";
import { schedulerPlugins } from "#control/scheduler/plugins/index.ts";
import type { Plugin } from "#control/scheduler/plugins/plugin.ts";
import { planScheduling } from "#control/scheduler/plain/plan.ts";
import type { PodTemplate } from "#control/scheduler/state/pod-template.ts";
import { testState } from "#control/scheduler/test-objects.ts";
import type { SchedulerTestCase, ClusterChangeStep } from "./random-cluster.ts";
import { pluginOf } from "./random-plugin.ts";
import { storageWith } from "./random-storage.ts";

export interface SchedulingDifference {
  readonly asked: Pod;
  readonly expected: Comparable;
  readonly actual: Comparable;
}

type Comparable = Readonly<Record<string, unknown>>;

const selectors = new Map<string, Selector>();

/** As if there were a Service for each value of the label `app`. */
function spreadSelector({ labels }: PodTemplate): Selector | undefined {
  const app = labels?.app;
  if (app === undefined) return undefined;
  const selector = selectors.get(app) ?? selectorFromLabels({ app });
  selectors.set(app, selector);
  return selector;
}

export function compareWithReference(example: SchedulerTestCase): SchedulingDifference | undefined {
  const { devices, nodes, budgets, limits, templates, turns } = example;
  const labels = new Map<string, Record<string, string>>();
  const { lister, pools, cache: claimCache } = testDevices(devices[0].slices, undefined, devices[0].claims);
  const slices = new Map(devices[0].slices.map((each) => [each.metadata.name, each]));
  const listers = {
    namespaceLabels: (name: string) => labels.get(name),
    budgets: () => budgets,
    spreadSelector,
    storage: storageWith(limits),
    devices: lister,
  };
  const fast = testState(nodes, [], { ...withPlugin(example), listers });
  const plain = { ...fast.snapshot, cluster: new ClusterState() };
  for (const node of nodes) plain.cluster.putNode(node);
  const placed: string[] = [];

  function inBoth(change: (cluster: ClusterState) => unknown): void {
    for (const { cluster } of [fast, plain]) change(cluster);
  }

  function podOf(template: number, uid: string): Pod {
    const pod = templates[template % templates.length]!;
    return { ...pod, metadata: { ...pod.metadata, name: uid, uid } };
  }

  function place(pod: Pod, nodeName: string): void {
    placed.push(pod.metadata.uid);
    inBoth((cluster) => cluster.putPod({ ...pod, spec: { ...pod.spec, nodeName } }));
  }

  function nominate(pod: Pod, nodeName: string): void {
    inBoth((cluster) => cluster.nominate(cluster.podInfo(pod), nodeName));
  }

  function take(step: ClusterChangeStep, uid: string): void {
    switch (step.type) {
      case "node":
        return inBoth((cluster) => cluster.putNode(step.node));
      case "nodeGone":
        return inBoth((cluster) => cluster.deleteNode(step.name));
      case "pod": {
        const { metadata, spec } = podOf(step.template, uid);
        const { isTerminating, startTime } = step;
        const gone = isTerminating ? { deletionTimestamp: "2026-01-01T00:00:00Z" } : {};
        return place({ metadata: { ...metadata, ...gone }, spec, status: { startTime } }, step.name);
      }
      case "podGone": {
        const [gone] = placed.splice(step.at % Math.max(1, placed.length), 1);
        return inBoth((cluster) => gone && cluster.deletePod(gone));
      }
      case "nominate":
        return nominate(podOf(step.template, uid), step.name);
      case "namespace":
        labels.set(step.name, step.labels);
        return fast.index.forgetMatches();
      case "devices": {
        const from = devices[step.from]!;
        const slice = from.slices[step.slice % from.slices.length]!;
        pools.delete(slices.get(slice.metadata.name)!);
        pools.put(slice);
        slices.set(slice.metadata.name, slice);
        return claimCache.put(from.claims[step.claim % from.claims.length]!);
      }
    }
  }

  /** Applies the decision as the scheduler would. */
  function follow(asked: Pod, decision: SchedulingDecision): void {
    if (decision.type === "bind") return place(asked, decision.nodeName);
    if (!decision.preemption) return;
    nominate(asked, decision.preemption.nodeName);
    for (const { pod } of decision.preemption.victims) {
      inBoth((cluster) => cluster.assumeUpdate(asEvictedPod(pod, { scheduler: "", nowMs: 0 })));
    }
  }

  function ask(
    asked: Pod,
    seed: number,
  ): { readonly decision: SchedulingDecision; readonly difference?: SchedulingDifference } {
    // Some pods have preempted others before, and are nominated.
    if (seed % 8 === 0) nominate(asked, `n${(seed % 6) + 1}`);
    const decision = fast.engine.decide(fast.cluster.podInfo(asked), { seed });
    const planned = planScheduling(plain.cluster.podInfo(asked), plain, { seed });
    inBoth((cluster) => cluster.unnominate(asked.metadata.uid));
    const expected = comparable(planned);
    const actual = comparable(decision);
    const isSame = JSON.stringify(expected) === JSON.stringify(actual);
    return isSame ? { decision } : { decision, difference: { asked, expected, actual } };
  }

  for (const [at, { step, asks, seed, isFollowed }] of turns.entries()) {
    take(step, `t${at}`);
    for (const [order, template] of asks.entries()) {
      const asked = podOf(template, `a${at}-${order}`);
      const { decision, difference } = ask(asked, (seed + order) >>> 0);
      if (difference) return difference;
      if (isFollowed && order === asks.length - 1) follow(asked, decision);
    }
  }
  return undefined;
}

function withPlugin({ profile, plugin: drawn }: SchedulerTestCase): {
  readonly profile: SchedulerProfile;
  readonly plugins: readonly Plugin[];
} {
  if (!drawn) return { profile, plugins: schedulerPlugins };
  const plugin = pluginOf(drawn);
  const filters = new Set([...profile.filters, plugin.name]);
  return {
    profile: { ...profile, filters, weights: new Map([...profile.weights, [plugin.name, plugin.weight!]]) },
    plugins: [...schedulerPlugins, plugin],
  };
}

function comparable(decision: SchedulingDecision): Comparable {
  if (decision.type === "bind") return { nodeName: decision.nodeName };
  const { type, message, refusedBy, preemption, idleClaim } = { idleClaim: undefined, ...decision };
  const victims = preemption?.victims.map((each) => each.uid);
  return {
    type,
    message,
    refusedBy: [...refusedBy].sort(),
    preemptedOn: preemption?.nodeName,
    victims,
    frees: idleClaim?.metadata.name,
  };
}
