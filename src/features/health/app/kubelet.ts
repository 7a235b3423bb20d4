import { whileRunning } from "#app/components/index.ts";
import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import type { KubeletExtension } from "#node/kubelet/index.ts";
import { nodeCheckRoute } from "../api/kubelet-routes.ts";
import { podNetworkProbe } from "./pod-network/probe.ts";

/** Serves `agent check` for this node. The checks are loaded on the first request. */
export function healthKubeletExtension({ config, runner, nodes, reachNode }: KubeletEnvironment): KubeletExtension {
  const check = async (ports: Record<string, string>) => {
    const { checkRunningNode } = await import("./checks/index.ts");
    const probe = runner.get(whileRunning(podNetworkProbe)).current();
    return checkRunningNode({ config, nodes: nodes(), query: new URLSearchParams(ports), reachNode, probe });
  };
  return { routes: (_kubelet, router) => router.serve(nodeCheckRoute, check) };
}
