/** In offline mode, reports to the agent the state of the local pods and which other nodes are reachable. */
import { kubeletEndpointOf } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Cancel, type Clock, equalJson, repeat } from "#lib/base/index.ts";
import type { LocalPod, LocalNodeView } from "#node/offline-mode/index.ts";
import { tryConnect } from "../../checks/try-connect.ts";
import { defineComponent, startedWithCleanup } from "../../components/component.ts";
import { agentIpcChannel } from "../agent-ipc-channel.ts";
import { offlineCache } from "../offline-cache.ts";
import { kubelet } from "./kubelet.ts";
import { allNodes } from "./network.ts";

const reportMs = 250;
const probeMs = 5_000;
/** Nodes probed per round. Larger clusters take several rounds. */
const probesMax = 64;

export const localView = defineComponent({
  name: "local-endpoints",
  runsIn: "kubelet",
  needs: { cache: offlineCache, agent: agentIpcChannel, nodes: allNodes, kubelet },
  start({ world, config, cache, agent, nodes, kubelet }) {
    const sources: Sources = {
      pods: kubelet.localPods,
      others: () => [...(nodes?.list() ?? [])].filter(({ metadata }) => metadata.name !== config.nodeName),
      report: (view) => agent.call("reportLocalView", view),
    };
    let cancel: Cancel | undefined;
    const unsubscribe = cache.subscribe(() => {
      if (cache.isOffline) {
        cancel ??= keepReporting(world.clock, sources);
        return;
      }
      cancel?.();
      cancel = undefined;
    });
    return startedWithCleanup(() => {
      unsubscribe();
      cancel?.();
    });
  },
});

interface Sources {
  readonly pods: () => readonly LocalPod[];
  readonly others: () => readonly Node[];
  readonly report: (view: LocalNodeView) => Promise<void>;
}

function keepReporting(clock: Clock, { pods, others, report }: Sources): Cancel {
  const reachable = new Set<string>();
  const probe = async (node: Node): Promise<void> => {
    const kubelet = kubeletEndpointOf(node);
    const answer = kubelet ? await tryConnect(kubelet) : "none";
    // A refused connection does not count, because a router without an uplink may send the reset.
    if (answer === "accepted") reachable.add(node.metadata.name);
    else reachable.delete(node.metadata.name);
  };
  let queue: Node[] = [];
  const probeNext = (): void => {
    if (queue.length === 0) queue = [...others()];
    for (const node of queue.splice(0, probesMax)) void probe(node);
  };
  let reported: LocalNodeView | undefined;
  const reportChange = async (): Promise<void> => {
    const view = { pods: pods(), reachable: [...reachable].sort() };
    if (!equalJson(view, reported)) await report((reported = view));
  };
  probeNext();
  const cancels = [repeat(clock, probeMs, probeNext), repeat(clock, reportMs, reportChange)];
  return () => cancels.forEach((cancel) => cancel());
}
