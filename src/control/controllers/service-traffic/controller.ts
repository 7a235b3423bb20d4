/**
 * Maintains ServiceTraffic objects, in which the proxies report a Service's request counts. A Service has such an
 * object if an autoscaler uses its request rate, or if it selects the pods of a Deployment with a rollout guard (canary
 * analysis).
 */
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import {
  controllerOf,
  findCondition,
  keyOf,
  newControllerRef,
  semanticallyEqual,
  type ServiceTraffic,
  serviceTraffic,
  type ServiceTrafficSpec,
} from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { HorizontalPodAutoscaler } from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { defineController, watch } from "../controller.ts";
import { canaryAnalysisOf, analysisStateOf } from "../deployment/canary-analysis.ts";
import { sortRevisions } from "../deployment/revisions.ts";
import { childrenOf, indexPods } from "../shared/pods.ts";
import { deleteObject } from "../shared/writes.ts";
import { GuardedDeployments } from "./guarded-deployments.ts";
import { byMetricTargetService, indexAutoscalers, metricTargetServices } from "./measured-services.ts";
import { ServiceTrafficHistory } from "./service-traffic-history.ts";

const { group, version, kind, plural } = serviceTraffic;
const cleanUpMs = 60_000;

export const serviceTrafficController = defineController({
  name: "service-traffic-controller",
  for: resourceReferences.services,
  concurrency: 5,
  permissions: [
    { apiGroups: [group], resources: [plural, `${plural}/status`], verbs: ["create", "delete", "patch", "update"] },
    { apiGroups: [""], resources: ["services/finalizers"], verbs: ["update"] },
  ],
  setUp({ client, world, informers }) {
    const autoscalers = indexAutoscalers(informers.informer(resourceReferences.horizontalPodAutoscalers));
    const pods = indexPods(informers.informer(resourceReferences.pods));
    const guarded = new GuardedDeployments(informers);
    const present = informers.informer(serviceTraffic);
    const traffic = new ServiceTrafficHistory(present, world.clock);

    /** Returns undefined if nothing uses this Service's traffic data. */
    function specFor(key: string): ServiceTrafficSpec | undefined {
      const measuring = autoscalers.byIndex(byMetricTargetService, key);
      const deployments = guarded.behind(key);
      if (measuring.length === 0 && deployments.length === 0) return undefined;
      const analysis = deployments
        .map((each) => canaryAnalysisOf(each, sortRevisions(each, guarded.replicaSetsOf(each))))
        .find((each) => each !== undefined);
      const holding = measuring.some(startsFromZero) ? { holdRequests: true } : {};
      if (analysis === undefined) return holding;
      const addresses = childrenOf(pods, analysis.replicaSet.metadata).flatMap(
        ({ status }) => status?.podIPs?.map(({ ip }) => ip) ?? [],
      );
      const percent = analysis.step === "failed" ? 0 : analysis.percent;
      return { ...holding, canary: { addresses: addresses.sort(), ...(percent !== undefined && { percent }) } };
    }

    const keysForReplicaSet = (replicaSet: ReplicaSet): readonly string[] =>
      guarded.ownerOf(replicaSet).flatMap((each) => guarded.servicesOf(each));

    function keysForPod(pod: Pod): readonly string[] {
      const owner = guarded.replicaSets.get(`${pod.metadata.namespace}/${controllerOf(pod)?.name}`);
      return owner && analysisStateOf(owner) ? keysForReplicaSet(owner) : [];
    }

    async function removeStaleReports({ metadata: { name = "", namespace } }: ServiceTraffic): Promise<void> {
      const silent = traffic.staleProxies(`${namespace}/${name}`);
      if (silent.length === 0) return;
      const patch = { status: { reports: Object.fromEntries(silent.map((proxy) => [proxy, null])) } };
      await client.patch(serviceTraffic, { name, namespace }, patch, { type: "merge", subresource: "status" });
    }

    return {
      watches: [
        watch(present, (each) => [keyOf(each)]),
        watch(autoscalers, metricTargetServices),
        watch(guarded.deployments, (each) => guarded.servicesOf(each)),
        watch(guarded.replicaSets, keysForReplicaSet),
        watch(pods, keysForPod),
      ],
      async reconcile(service, key) {
        const spec = specFor(key);
        const known = present.get(key);
        const { name = "", namespace } = service.metadata;
        if (spec === undefined) {
          if (known) await deleteObject(client, serviceTraffic, known);
          return undefined;
        }
        if (known === undefined) {
          const ownerReferences = [newControllerRef(service, { apiVersion: "v1", kind: "Service" })];
          const metadata = { name, namespace, ownerReferences };
          // If it already exists, its watch event triggers another reconcile.
          await ignoreAlreadyExists(
            client.create(serviceTraffic, { apiVersion: `${group}/${version}`, kind, metadata, spec }),
          );
          return undefined;
        }
        // No precondition: only this controller writes the spec, and proxy reports would cause constant conflicts.
        const patch = [{ op: "replace", path: "/spec", value: spec }];
        if (!semanticallyEqual(spec, known.spec))
          await client.patch(serviceTraffic, { name, namespace }, patch, { type: "json" });
        await removeStaleReports(known);
        return Object.keys(known.status?.reports ?? {}).length > 0 ? { requeueAfterMs: cleanUpMs } : undefined;
      },
      stop: () => traffic.stop(),
    };
  },
});

/**
 * Reports whether the autoscaler would scale up from zero. Proxies then hold requests until a pod is ready. A paused
 * autoscaler will not start a pod, so holding requests for it would be pointless.
 */
const startsFromZero = ({ spec, status }: HorizontalPodAutoscaler): boolean =>
  spec?.minReplicas === 0 && findCondition(status?.conditions, "ScalingActive")?.reason !== "ScalingDisabled";
