/**
 * The kubelet process serves the metrics of all the node's components. It fetches other processes' metrics through the
 * agent.
 */
import type { MetricsComponent } from "#api/kubun/index.ts";
import { type Clock, raceTimeout, type World } from "#lib/base/index.ts";
import { hasDns } from "../../config/features.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import type { AgentIpcChannel } from "../agent-ipc-channel.ts";
import type { KubeletSetup, MetricsSource } from "../protocol.ts";

/**
 * Prometheus times out after 10 s. Certificate metrics are a small part of the kubelet's response, and must not delay
 * it.
 */
const answerMsMax = (source: MetricsSource): number => (source === "certificates" ? 1_000 : 9_000);

export function metricsComponentsOf(config: NodeConfig, role: KubeletSetup["role"]): readonly MetricsComponent[] {
  const isServer = role === "server";
  const runs: Readonly<Record<MetricsComponent, boolean>> = {
    "kube-scheduler": isServer && !config.disabled.has("scheduler"),
    "kube-controller-manager": isServer && !config.disabled.has("controllers"),
    etcd: isServer && config.datastore === undefined,
    "kube-proxy": !config.disabled.has("proxy"),
    "kube-dns": hasDns(config),
  };
  return (Object.keys(runs) as MetricsComponent[]).filter((component) => runs[component]);
}

/** Rejects if the component is not running or does not respond in time. */
export async function fetchAgentMetrics(clock: Clock, agent: AgentIpcChannel, source: MetricsSource): Promise<string> {
  const text = await raceTimeout(clock, answerMsMax(source), {
    result: agent.call("readMetrics", source),
    late: undefined,
  });
  if (text === undefined) throw new Error(`timed out reading the metrics of ${source}`);
  return text;
}

/** Returns an empty string on failure, so that the kubelet's own metrics do not depend on the agent. */
export const readCertificateMetrics = ({ clock, log }: World, agent: AgentIpcChannel): Promise<string> =>
  fetchAgentMetrics(clock, agent, "certificates").catch((error: unknown) => {
    log.warn("failed to read certificate metrics", { error });
    return "";
  });
