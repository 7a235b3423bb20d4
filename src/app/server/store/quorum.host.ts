/** Removes leftover Service rules that keep a starting server from reaching its peers. */
import { cidrsOf, type Logger } from "#lib/base/index.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import { clusterPorts } from "../../config/network/cluster-ports.ts";
import type { NodeConfig } from "../../config/node-config.ts";

export const releaseClusterPorts = defineHostFunction(async (config: NodeConfig, log: Logger): Promise<void> => {
  if (config.disabled.has("proxy")) return;
  // Imported lazily, because this process has no other use for the Service proxy's code.
  const { releasePorts } = await import("#node/proxy/io.ts");
  const ports = clusterPorts(config);
  const count = cidrsOf(config.serviceCidr).reduce((sum, serviceCidr) => sum + releasePorts({ ports, serviceCidr }), 0);
  if (count > 0) log.warn(`removed ${count} Service rules that redirected traffic between servers`);
});
