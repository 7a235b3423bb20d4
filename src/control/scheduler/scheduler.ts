/**
 * Assembles the scheduler. Informers feed the cluster state and the queue, and the loop schedules queued pods one at a
 * time.
 */
import { createInformerSet, resourceReferences, type Client } from "#api/client/index.ts";
import { resourceClaimKeys } from "#api/index.ts";
import { assert, type Backoff, type World } from "#lib/base/index.ts";
import { defaultProfile } from "./configuration/default-profile.ts";
import type { SchedulerProfile } from "./configuration/profile.ts";
import { BindingCycle } from "./cycle/binding-cycle.ts";
import type { SchedulerContext, SchedulerCounts } from "./cycle/context.ts";
import { FailureHandler } from "./cycle/failure-handler.ts";
import { SchedulingCycle } from "./cycle/scheduling-cycle.ts";
import { SchedulingLoop } from "./cycle/scheduling-loop.ts";
import { StatusReporter } from "./cycle/status-reporter.ts";
import { DeviceBinder } from "./devices/device-binder.ts";
import { ClusterIndex } from "./engine/index/cluster-index.ts";
import { ProfileEngines } from "./engine/profile-engines.ts";
import { ExtenderClients, type CallExtender, type Extender } from "./extenders/extender-clients.ts";
import { ExtenderCycle } from "./extenders/extender-cycle.ts";
import { GangCycle } from "./gangs/gang-cycle.ts";
import { podGroupKeysOf, type PodGroupLister } from "./gangs/pod-groups.ts";
import { schedulerPlugins } from "./plugins/index.ts";
import { EventHandlers } from "./queue/event-handlers.ts";
import { SchedulingQueue } from "./queue/scheduling-queue.ts";
import { ClusterState } from "./state/cluster-state.ts";
import { createListers } from "./state/listers.ts";
import { VolumeBinder } from "./storage/volume-binder.ts";
import { SchedulerMetrics } from "./metrics.ts";

export interface SchedulerOptions {
  /** Pods select a profile with `spec.schedulerName`. Pods that match none are ignored. */
  readonly profiles?: readonly SchedulerProfile[];
  readonly extenders?: readonly Extender[];
  /** Delay after a failed attempt. */
  readonly backoff?: Backoff;
  /** Maximum in-flight bindings and status writes. Scheduling pauses at the limit. */
  readonly writesMax?: number;
}

export interface Scheduler {
  /**
   * Resolves once the informers have synced and scheduling starts. Never resolves if the scheduler is stopped first.
   */
  readonly started: Promise<void>;
  /** Resolves when the in-flight writes have finished. */
  stop(): Promise<void>;
  readonly stats: SchedulerStats;
}

export interface SchedulerStats extends Readonly<SchedulerCounts> {
  readonly waiting: number;
}

export function startScheduler(start: {
  readonly client: Client;
  readonly world: World;
  readonly options?: SchedulerOptions;
  /** Required if there are extenders. */
  readonly callExtender?: CallExtender;
  readonly metrics?: SchedulerMetrics;
}): Scheduler {
  const { client, callExtender, metrics = new SchedulerMetrics() } = start;
  const { profiles = [defaultProfile], extenders = [], backoff, writesMax = 2_000 } = start.options ?? {};
  assert(extenders.length === 0 || callExtender !== undefined, "extenders need callExtender");
  const { world } = start;
  const { clock } = world;

  const cluster = new ClusterState();
  const index = new ClusterIndex();
  cluster.observe(index);
  const queue = new SchedulingQueue(schedulerPlugins, backoff);
  metrics.queue = queue;
  const loop = new SchedulingLoop({ clock, queue, writesMax });
  const onEvents: SchedulerContext["onEvents"] = (events) => {
    for (const event of events) {
      queue.onEvent(event, clock.monotonicMs(), (info, refusedBy) => engines.mayFitAfterEvent(info, event, refusedBy));
    }
    if (events.length > 0) loop.wake();
  };

  const informers = createInformerSet({ client, world });
  const nodes = informers.informer(resourceReferences.nodes);
  // Terminated pods use no resources, so this informer reports them as deleted.
  const fieldSelector = "status.phase!=Succeeded,status.phase!=Failed";
  const pods = informers.informer(resourceReferences.pods, { fieldSelector });
  pods.addIndex("resourceClaim", resourceClaimKeys);
  pods.addIndex("group", podGroupKeysOf);
  const podGroups = informers.informer(resourceReferences.podGroups);
  podGroups.subscribe(() => onEvents([{ type: "podGroup" }]));
  const groups: PodGroupLister = {
    group: (key) => podGroups.get(key),
    members: (key) => pods.byIndex("group", key),
    isPlaced: ({ metadata, spec }) => Boolean(spec?.nodeName) || cluster.isAssumed(metadata.uid),
  };
  const listers = createListers(informers, {
    onLabels: () => index.forgetMatches(),
    onBudgets: () => engines.forgetBudgets(),
  });
  const volumes = new VolumeBinder({ client, world, informers, onChange: () => onEvents([{ type: "storage" }]) });
  const devices = new DeviceBinder({
    client,
    world,
    informers,
    isCounted: (resource) => cluster.nodesWithResource(resource).size > 0,
    onDevices: () => onEvents([{ type: "devices" }]),
    onClaim: (key) => pods.byIndex("resourceClaim", key).forEach((pod) => handlers.retry(pod)),
  });
  const snapshot = { ...listers, storage: volumes.lister, devices: devices.lister, cluster, plugins: schedulerPlugins };
  const engines = new ProfileEngines(profiles, snapshot, index);

  const reporter = new StatusReporter({ client, world, schedulers: engines.names });
  const counts = { bound: 0, unschedulable: 0, errors: 0 };
  const currentPod: SchedulerContext["currentPod"] = ({ uid, pod: { metadata } }) => {
    const pod = pods.get(`${metadata.namespace}/${metadata.name}`);
    return pod?.metadata.uid === uid ? pod : undefined;
  };
  const common = { client, world, cluster, queue, loop, engines, groups, volumes, devices, reporter, counts };
  const context: SchedulerContext = { ...common, metrics, currentPod, onEvents };
  const extenderClients = new ExtenderClients(extenders, callExtender!);
  const failures = new FailureHandler(context);
  const binding = new BindingCycle({ ...context, extenders: extenderClients });
  const gangs = new GangCycle({ ...context, binding, failures });
  const extenderCycle = new ExtenderCycle({ ...context, clients: extenderClients, binding, failures });
  const scheduling = new SchedulingCycle({ ...context, binding, failures, gangs, extenders: extenderCycle });
  const handlers = new EventHandlers({ ...context, isWithExtenders: (uid) => extenderCycle.has(uid) });

  const started = informers.synced().then(() => {
    if (loop.isStopped) return;
    nodes.subscribe((change) => handlers.onNode(change));
    pods.subscribe((change) => handlers.onPod(change));
    loop.start((next) => scheduling.run(next));
  });

  return {
    started,
    async stop() {
      const written = loop.stop();
      metrics.queue = undefined;
      informers.stop();
      volumes.stop();
      devices.stop();
      reporter.stop();
      await written;
    },
    get stats() {
      return { waiting: queue.size, ...counts };
    },
  };
}
