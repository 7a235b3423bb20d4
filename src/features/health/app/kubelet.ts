import { whileRunning } from "#app/components/index.ts";
import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import type { KubeletExtension } from "#node/kubelet/index.ts";
import { checkRoutes } from "../node/index.ts";
import { podNetworkProbe } from "./pod-network/probe.ts";

/** Serves `agent check` for this node. The checks are loaded on the first request. */
export function healthKubeletExtension({ config, runner, nodes, reachNode }: KubeletEnvironment): KubeletExtension {
  const check = async (query: URLSearchParams) => {
    const { checkRunningNode } = await import("./checks/index.ts");
    const probe = runner.get(whileRunning(podNetworkProbe)).current();
    return checkRunningNode({ config, nodes: nodes(), query, reachNode, probe });
  };
  return { routes: (_kubelet, needs) => checkRoutes(check, needs) };
}
