/** The entry of the package for Node, Bun and Deno. */
import { startClusterOn } from "../cluster.ts";
import type { Cluster, ClusterOptions } from "../types.ts";
import { nodePlatform } from "./node-platform.ts";

export * from "../public.ts";

/** Starts a cluster in this process, and resolves when all of its nodes take pods. Its containers are simulated. */
export const startCluster = (options: ClusterOptions = {}): Promise<Cluster> => startClusterOn(nodePlatform, options);
