/** Says what a node runs, where that follows from more than `--disable`. */
import type { NodeConfig } from "./node-config.ts";

/** Simulated pods ask no name server. */
export const hasDns = ({ disabled, runtime }: NodeConfig): boolean => !disabled.has("dns") && runtime !== "simulated";

export const hasKubelet = ({ disabled }: NodeConfig): boolean => !disabled.has("kubelet");

/** The Service proxy and DNS share a subprocess. */
export const hasServices = (config: NodeConfig): boolean => !config.disabled.has("proxy") || hasDns(config);

export const hasRealPods = (config: NodeConfig): boolean => hasKubelet(config) && config.runtime !== "simulated";

export const hasIngress = ({ disabled, runtime }: NodeConfig): boolean =>
  !disabled.has("ingress") && runtime !== "simulated";
