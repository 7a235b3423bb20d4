/** Package entry point for Node.js, Bun and Deno. */
import { startClusterOnPlatform } from "#lab/library/cluster.ts";
import { nodePlatform } from "#lab/library/platforms/node-platform.ts";
import type { Cluster, ClusterOptions } from "#lab/library/types.ts";
import { simulationComposition } from "./composition.ts";

export * from "#lab/library/public.ts";

/** Starts a cluster in this process and waits until all nodes are schedulable. Containers are simulated. */
export const startCluster = (options: ClusterOptions = {}): Promise<Cluster> =>
  startClusterOnPlatform(nodePlatform, simulationComposition, options);
