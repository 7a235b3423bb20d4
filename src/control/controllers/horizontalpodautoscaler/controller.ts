/**
 * The HorizontalPodAutoscaler controller, which scales workloads based on their metrics.
 *
 * @see k8s.io/kubernetes/pkg/controller/podautoscaler
 */
import { resourceReferences } from "#api/client/index.ts";
import { formatTime, isConditionTrue, keyOf, semanticallyEqual, serviceTraffic } from "#api/index.ts";
import type { HorizontalPodAutoscaler, HorizontalPodAutoscalerStatus } from "#api/types/autoscaling.v2.ts";
import { equalJson } from "#lib/base/index.ts";
import { type ControllerContext, type ControllerDescriptor, eventPermission, watchChanges } from "../controller.ts";
import {
  byMetricTargetService,
  indexAutoscalers,
  metricTargetServices,
  ServiceTrafficHistory,
} from "../service-traffic/index.ts";
import { indexPods } from "../shared/pods.ts";
import { type ScalingHistory, recordScalingHistory } from "./behavior.ts";
import { readMetric } from "./metrics.ts";
import {
  succeededGetScaleCondition,
  type AutoscalerPlan,
  type HpaCondition,
  planAutoscaler,
  planWithoutMetrics,
  succeededRescaleCondition,
  scaledToZeroCondition,
  updatedHpaStatus,
} from "./plan.ts";
import type { MetricReading } from "./proposal.ts";
import { readScaleTarget, HpaSelectorIndex, type ScaleTarget } from "./target.ts";

const { horizontalPodAutoscalers: resource } = resourceReferences;

/**
 * Matches upstream's `--horizontal-pod-autoscaler-sync-period`. Traffic reports from the proxies trigger an earlier
 * sync.
 */
const periodMs = 15_000;
const trafficWaitMs = 500;

export const horizontalPodAutoscalerController: ControllerDescriptor = {
  name: "horizontal-pod-autoscaler",
  concurrency: 20,
  permissions: [
    { apiGroups: ["autoscaling"], resources: ["horizontalpodautoscalers"], verbs: ["get", "list", "watch"] },
    { apiGroups: ["autoscaling"], resources: ["horizontalpodautoscalers/status"], verbs: ["update"] },
    { apiGroups: ["*"], resources: ["*/scale"], verbs: ["get", "patch", "update"] },
    { apiGroups: ["metrics.k8s.io"], resources: ["pods"], verbs: ["list"] },
    { apiGroups: ["custom.metrics.k8s.io", "external.metrics.k8s.io"], resources: ["*"], verbs: ["get", "list"] },
    eventPermission,
  ],
  setUp(context) {
    const { informers, world } = context;
    const autoscalers = indexAutoscalers(informers.informer(resource));
    const pods = indexPods(informers.informer(resourceReferences.pods));
    const reports = informers.informer(serviceTraffic);
    const traffic = new ServiceTrafficHistory(reports, world.clock);
    const waited = new WeakSet<HorizontalPodAutoscaler>();
    const scaler = new Scaler({ ...context, traffic, selected: new HpaSelectorIndex(pods) });
    return {
      watches: [
        // Ignore status updates, or a constantly changing metric would cause a hot loop.
        watchChanges(autoscalers, (change, enqueue) => {
          if (change.type !== "updated" || !equalJson(change.old.spec, change.object.spec))
            enqueue(keyOf(change.object));
        }),
        watchChanges(reports, ({ object }, enqueue) => {
          for (const each of autoscalers.byIndex(byMetricTargetService, keyOf(object))) enqueue(keyOf(each));
        }),
        { synced: pods.synced, start: () => () => undefined },
      ],
      async reconcile(key) {
        const known = autoscalers.get(key);
        if (known === undefined) return scaler.forget(key);
        // A new autoscaler's ServiceTraffic object, which holds the proxies' request counts, is created shortly after
        // the autoscaler and then enqueues the key. Wait briefly for that object, because the metric cannot be read
        // without it.
        const isAwaited = metricTargetServices(known).some((service) => reports.get(service) === undefined);
        if (isAwaited && !waited.has(known)) {
          waited.add(known);
          return { requeueAfterMs: trafficWaitMs };
        }
        await scaler.run(key, known);
        return { requeueAfterMs: periodMs };
      },
      stop: () => traffic.stop(),
    };
  },
};

type ScalerContext = ControllerContext & {
  readonly traffic: ServiceTrafficHistory;
  readonly selected: HpaSelectorIndex;
};
type StatusChanges = Parameters<typeof updatedHpaStatus>[1];

class Scaler {
  readonly #context: ScalerContext;
  readonly #histories = new Map<string, ScalingHistory>();

  constructor(context: ScalerContext) {
    this.#context = context;
  }

  forget(key: string): undefined {
    this.#histories.delete(key);
    this.#context.selected.forget(key);
  }

  async run(key: string, { metadata: { name = "", namespace } }: HorizontalPodAutoscaler): Promise<void> {
    const { client, kinds } = this.#context;
    // Bypass the informer, which may be missing the latest status. The status records whether this autoscaler scaled to
    // zero.
    let autoscaler = await client.get(resource, { name, namespace });
    const target = await readScaleTarget(client, kinds, autoscaler).catch((error: Error) => error);
    if (target instanceof Error) {
      this.#context.selected.forget(key);
      const message = `the HPA controller was unable to get the target's current scale: ${target.message}`;
      await this.#write(autoscaler, { reported: [this.#warn(autoscaler, "AbleToScale", "FailedGetScale", message)] });
      return;
    }
    const replicas = target.scale.spec?.replicas ?? 0;
    const plan = planWithoutMetrics(autoscaler, replicas) ?? (await this.#planByMetrics(key, autoscaler, target));
    const changes: StatusChanges = {
      reported: [succeededGetScaleCondition, ...plan.conditions],
      currentReplicas: replicas,
      currentMetrics: plan.metrics && [...plan.metrics],
      ...(plan.replicas !== undefined && { desiredReplicas: plan.replicas }),
    };
    // Write the condition before scaling. Otherwise, after a crash between the two writes, zero replicas would look
    // like a manual pause.
    if (plan.replicas === 0 && replicas > 0)
      autoscaler = await this.#write(autoscaler, { reported: [scaledToZeroCondition(true)] });
    const { reported, ...more } = await this.#carryOut(key, autoscaler, target, plan);
    await this.#write(autoscaler, { ...changes, ...more, reported: [...changes.reported, ...reported] });
  }

  async #planByMetrics(
    key: string,
    autoscaler: HorizontalPodAutoscaler,
    { scale }: ScaleTarget,
  ): Promise<AutoscalerPlan> {
    const { world, recorder, selected } = this.#context;
    const { namespace = "" } = autoscaler.metadata;
    const { selector = "", replicas: presentReplicas = 0 } = scale.status ?? {};
    const inactive = (reason: string, message: string): AutoscalerPlan => ({
      conditions: [this.#warn(autoscaler, "ScalingActive", reason, message)],
    });
    if (selector === "") return inactive("InvalidSelector", "the HPA target's scale is missing a selector");
    let selection: ReturnType<HpaSelectorIndex["select"]>;
    try {
      selection = selected.select(key, namespace, selector);
    } catch (error) {
      return inactive("InvalidSelector", (error as Error).message);
    }
    const { pods, rival } = selection;
    if (rival)
      return inactive("AmbiguousSelector", `pods by selector ${selector} are also controlled by the HPA ${rival}`);

    const readings: MetricReading[] = [];
    // Read sequentially so that an autoscaler with a thousand metrics cannot flood the metrics servers.
    for (const metric of autoscaler.spec.metrics ?? []) {
      readings.push(await readMetric(this.#context, metric, { namespace, selector }));
    }
    const step = this.#step(key, autoscaler, scale.spec?.replicas ?? 0);
    const plan = planAutoscaler({ ...step, autoscaler, presentReplicas, pods, readings, nowMs: world.clock.now() });
    this.#histories.set(key, recordScalingHistory(step, plan));
    for (const warning of plan.warnings ?? []) recorder.event(autoscaler, { type: "Warning", ...warning });
    return plan;
  }

  async #carryOut(key: string, autoscaler: HorizontalPodAutoscaler, target: ScaleTarget, plan: AutoscalerPlan) {
    const { world, recorder } = this.#context;
    const from = target.scale.spec?.replicas ?? 0;
    const { replicas = from, reason } = plan;
    if (replicas === from) {
      const isOutdated = from > 0 && isConditionTrue(autoscaler.status?.conditions, "ScaledToZero");
      return { reported: isOutdated ? [scaledToZeroCondition(false)] : [] };
    }
    const message = `New size: ${replicas}; reason: ${reason}`;
    try {
      await target.rescale(replicas);
    } catch (error) {
      const why = `${message}; error: ${(error as Error).message}`;
      recorder.event(autoscaler, { type: "Warning", reason: "FailedRescale", message: why });
      const failed: HpaCondition = ["AbleToScale", false, "FailedUpdateScale", why];
      return { reported: [failed], desiredReplicas: autoscaler.status?.desiredReplicas ?? 0 };
    }
    this.#histories.set(key, recordScalingHistory(this.#step(key, autoscaler, from), { change: replicas - from }));
    recorder.event(autoscaler, { type: "Normal", reason: "SuccessfulRescale", message });
    const lastScaleTime = formatTime(world.clock.now());
    return { reported: [succeededRescaleCondition(replicas), scaledToZeroCondition(replicas === 0)], lastScaleTime };
  }

  /**
   * A new leader has no history of recommendations. Seeding the history with the current replica count prevents an
   * immediate scale-down.
   */
  #step(key: string, { spec }: HorizontalPodAutoscaler, replicas: number) {
    const atMs = this.#context.world.clock.monotonicMs();
    const history = this.#histories.get(key) ?? { recommendations: [{ atMs, replicas }], changes: [] };
    return { spec, history, replicas, atMs };
  }

  #warn(autoscaler: HorizontalPodAutoscaler, type: string, reason: string, message: string): HpaCondition {
    this.#context.recorder.event(autoscaler, { type: "Warning", reason, message });
    return [type, false, reason, message];
  }

  async #write(autoscaler: HorizontalPodAutoscaler, changes: StatusChanges): Promise<HorizontalPodAutoscaler> {
    const { client, world } = this.#context;
    const status: HorizontalPodAutoscalerStatus = updatedHpaStatus(autoscaler, changes, world.clock.now());
    if (semanticallyEqual(status, autoscaler.status)) return autoscaler;
    return client.update(resource, { ...autoscaler, status }, { subresource: "status" });
  }
}
