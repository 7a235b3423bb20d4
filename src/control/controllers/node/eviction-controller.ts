/**
 * Deletes pods from nodes with NoExecute taints that they do not tolerate, or no longer tolerate.
 *
 * @see k8s.io/kubernetes/pkg/controller/tainteviction
 */
import type { Pod } from "#api/types/core.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, watch } from "../controller.ts";
import { evictPod } from "../shared/disruption.ts";
import { byNodeName, indexPods, isPodActive } from "../shared/pods.ts";
import { evictingTaints } from "./fence.ts";
import { watchPvcNodeAffinities, withEffectiveTolerations } from "./pinned-pods.ts";
import { evictionTimeMs, effectiveTaints, withEffectiveTaintTimes } from "./taints.ts";

const { nodes: nodeResource, pods: podResource } = resourceReferences;

export const taintEvictionController = defineController({
  name: "taint-eviction-controller",
  identity: "node-controller",
  for: nodeResource,
  concurrency: 4,
  permissions: [
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/status"], verbs: ["patch", "update"] },
  ],
  setUp({ client, world, informers, recorder }, nodes) {
    const pods = indexPods(informers.informer(podResource));
    /** Evictions that the informer may not reflect yet, by node. */
    const evicted = createWriteTracker(pods);
    /** The nodes with NoExecute taints, and when each taint key was first seen there. Every pod change consults this. */
    const tainted = new Map<string, ReadonlyMap<string, number>>();
    nodes.subscribe(({ type, object: { metadata, spec } }) => {
      const name = metadata.name;
      const taints = type === "deleted" ? [] : (spec?.taints ?? []).filter(({ effect }) => effect === "NoExecute");
      if (taints.length === 0) tainted.delete(name);
      else tainted.set(name, new Map(taints.map(({ key }) => [key, tainted.get(name)?.get(key) ?? world.clock.now()])));
    });
    const { affinityOfClaim, watches } = watchPvcNodeAffinities(informers, () => [...tainted.keys()]);

    async function evict(pod: Pod): Promise<void> {
      const { name, namespace } = pod.metadata;
      recorder.event(pod, {
        type: "Normal",
        reason: "TaintManagerEviction",
        message: `Marking for deletion Pod ${namespace}/${name}`,
      });
      const message = "Taint manager: deleting due to NoExecute taint";
      const disruption = { reason: "DeletionByTaintManager", message, nowMs: world.clock.now() };
      evicted.wrote(pod.spec.nodeName!, await evictPod(client, pod, disruption));
    }

    return {
      watches: [
        watch(pods, ({ spec }) => (spec?.nodeName && tainted.has(spec.nodeName) ? [spec.nodeName] : [])),
        ...watches,
      ],
      memories: [evicted],
      async reconcile(node, nodeName) {
        const firstSeen = tainted.get(nodeName);
        if (!firstSeen) return undefined;
        const nowMs = world.clock.now();
        const evictions = pods
          .byIndex(byNodeName, nodeName)
          .filter(isPodActive)
          .flatMap((pod) => {
            const { spec } = withEffectiveTolerations(pod, node, affinityOfClaim);
            const taints = withEffectiveTaintTimes(
              pod,
              effectiveTaints(node),
              ({ key }) => firstSeen.get(key) ?? nowMs,
            );
            const atMs = evictionTimeMs(spec?.tolerations, evictingTaints(pod, taints), nowMs);
            return atMs === undefined ? [] : [{ pod, atMs }];
          });
        const due = evictions.filter(({ atMs }) => atMs <= nowMs);
        const results = await Promise.allSettled(due.map(({ pod }) => evict(pod)));
        const failed = results.find((each) => each.status === "rejected");
        if (failed) throw failed.reason;
        const later = evictions.map(({ atMs }) => atMs).filter((atMs) => atMs > nowMs);
        return later.length > 0 ? { requeueAfterMs: Math.min(...later) - nowMs } : undefined;
      },
    };
  },
});
