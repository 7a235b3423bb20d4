/**
 * Detects nodes that have stopped sending heartbeats, sets their conditions to Unknown, taints them, and marks their
 * pods as not ready.
 *
 * @see k8s.io/kubernetes/pkg/controller/nodelifecycle
 */
import { resourceReferences } from "#api/client/index.ts";
import { isNodeReady, isNodeSilent, semanticallyEqual } from "#api/index.ts";
import { isShutDown, nodeLeaseNamespace } from "#api/kubun/index.ts";
import type { Node, NodeCondition, Taint } from "#api/types/core.v1.ts";
import { staleCacheRequeueMs, defineController, eventPermission, watch } from "../controller.ts";
import { indexPods } from "../shared/pods.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";
import { ClusterDisruption } from "./cluster-disruption.ts";
import { planNodeHealth } from "./health.ts";
import { HeartbeatTracker } from "./heartbeats.ts";
import { KubeletProbes } from "./kubelet-probes.ts";
import { shouldMarkPodsNotReady, isAwaitingReconnect, isNodeDeclaredLost } from "./node-loss.ts";
import { watchPvcNodeAffinities } from "./pinned-pods.ts";
import { plannedTaints } from "./taints.ts";
import { UnresponsiveNodePods } from "./unresponsive-node-pods.ts";

/** Interval for rechecking an unresponsive node. */
const recheckMs = 5_000;

const { nodes: nodeResource, pods: podResource, leases: leaseResource } = resourceReferences;

export const nodeLifecycleController = defineController({
  name: "node-lifecycle-controller",
  identity: "node-controller",
  for: nodeResource,
  concurrency: 4,
  permissions: [
    { apiGroups: [""], resources: ["nodes"], verbs: ["get", "list", "patch", "update", "watch"] },
    { apiGroups: [""], resources: ["nodes/status", "pods/status"], verbs: ["patch", "update"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "get", "list", "watch"] },
    { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["get", "list", "watch"] },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder, options }, nodes) {
    const { clock } = world;
    const pods = indexPods(informers.informer(podResource));
    // Only node Leases are needed, but watching all namespaces lets the garbage collector share this informer.
    const leases = informers.informer(leaseResource);
    const heartbeats = new HeartbeatTracker({
      client,
      clock,
      leases,
      live: options.liveNodes,
      graceMs: options.nodeMonitorGraceMs,
    });
    // Unresponsive nodes are polled, so PVC changes do not need to enqueue them.
    const { affinityOfClaim, storage, watches } = watchPvcNodeAffinities(informers, () => []);
    const unresponsiveNodePods = new UnresponsiveNodePods({
      client,
      clock,
      recorder,
      pods,
      heartbeats,
      affinityOfClaim,
      storage,
    });
    const probes = new KubeletProbes(world, options.probeNodes);
    const disruption = new ClusterDisruption({ clock, nodes, probes });

    async function writeConditions(node: Node, conditions: NodeCondition[]): Promise<Node | undefined> {
      const next = { ...node, status: { ...node.status, conditions } };
      const written = await ignoreConflictOrNotFound(client.update(nodeResource, next, { subresource: "status" }));
      if (written && isNodeReady(node)) {
        const { name } = node.metadata;
        world.log.warn("node stopped sending heartbeats", { node: name });
        const message = `Node ${name} status is now: NodeNotReady`;
        recorder.event(node, { type: "Normal", reason: "NodeNotReady", message });
      }
      return written;
    }

    async function writeTaints(node: Node, taints: Taint[]): Promise<Node> {
      return (
        (await ignoreConflictOrNotFound(client.update(nodeResource, { ...node, spec: { ...node.spec, taints } }))) ??
        node
      );
    }

    return {
      watches: [
        watch(leases, ({ metadata }) => (metadata.namespace === nodeLeaseNamespace ? [metadata.name] : [])),
        heartbeats.watch(),
        probes.watch(),
        ...watches,
      ],
      memories: [heartbeats, probes, { forget: unresponsiveNodePods.written.forget }],
      async reconcile(node, name) {
        const silence = heartbeats.silenceOf(node);
        const { silentForMs, graceMs } = silence;
        const silent = probes.observe(node, silence);
        const { conditions, checkAfterMs } = planNodeHealth({ node, silentForMs, graceMs, nowMs: clock.now() });
        if (conditions && !(await heartbeats.isStillSilent(node))) return { requeueAfterMs: graceMs };
        const current = conditions ? await writeConditions(node, conditions) : node;
        if (!current) return undefined;

        const nowMs = clock.now();
        const isUnknown = isNodeSilent(current);
        const isDisrupted = !isNodeReady(current) && (isAwaitingReconnect(current, silence) || disruption.isPresent());
        const declaredLost = isNodeDeclaredLost({ node: current, silent, isDisrupted, nowMs });
        const taints = plannedTaints(current, { isDeclaredLost: declaredLost, nowMs });
        const isSame = semanticallyEqual(taints, current.spec?.taints, "taints");
        if (!isSame && declaredLost && isUnknown) {
          // The Lease informer may be stale if this server is overloaded.
          if (!(await heartbeats.isStillSilent(node))) return { requeueAfterMs: graceMs };
          world.log.warn("declared an unresponsive node lost", { node: name, port: silent.probe?.answer });
        }
        const tainted = isSame ? current : await writeTaints(current, taints);

        if (isNodeReady(current) && heartbeats.isLive(name)) return undefined;
        if (!isUnknown) return { requeueAfterMs: checkAfterMs };
        if (!unresponsiveNodePods.written.isCaughtUp(name)) return { requeueAfterMs: staleCacheRequeueMs };
        if (shouldMarkPodsNotReady(silent) || isShutDown(current)) await unresponsiveNodePods.markNotReady(current);
        // Once the node is declared lost, the taint eviction controller evicts all its pods.
        const replacesUnstarted = !declaredLost && silentForMs >= graceMs;
        const nextMs = await unresponsiveNodePods.replaceIdle(tainted, { silentForMs, isDisrupted, replacesUnstarted });
        return { requeueAfterMs: Math.min(nextMs ?? recheckMs, checkAfterMs ?? recheckMs) };
      },
    };
  },
});
