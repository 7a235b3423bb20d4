/** The container runtime of a node and, where the runtime needs one, the pod network. */
import { cidrsOf, formatCidr, type World } from "#lib/base/index.ts";
import { nodePrefixLength } from "#api/index.ts";
import { createPodNetwork, type NodePodNetwork } from "#node/network/io.ts";
import type { Runtime } from "#node/runtime/index.ts";
import type { EmbeddedImages } from "#node/runtime/io.ts";
import { clusterPorts } from "../config/cluster-ports.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { containerdSocket, type DataPaths } from "../config/paths.ts";
import { readRegistries } from "../config/registries-file.ts";

export interface NodeRuntime {
  readonly runtime: Runtime;
  /** Started. Absent with the simulated runtime. */
  readonly network?: NodePodNetwork;
  /** Only with the embedded runtime. */
  readonly images?: EmbeddedImages;
}

export interface NodeRuntimeOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  /** Of the pods on this node. */
  readonly podCidr: string;
}

/** Prepares the machine. Rejects with what the machine lacks. */
export async function createNodeRuntime(options: NodeRuntimeOptions): Promise<NodeRuntime> {
  const { world, config, paths } = options;
  if (config.runtime === "simulated") {
    const { createSimulatedRuntime } = await import("#node/runtime/index.ts");
    return { runtime: createSimulatedRuntime({ world }) };
  }
  const network = createNetwork(options);
  const common = { world, directory: paths.runtime, network };
  if (config.runtime === "docker") {
    const { createDockerRuntime } = await import("#node/runtime/io.ts");
    return started({ runtime: createDockerRuntime(common), network });
  }
  if (config.runtime === "cri") {
    const { createCriRuntime } = await import("#node/runtime/io.ts");
    const socketPath = config.criSocket ?? containerdSocket;
    const runtime = createCriRuntime({ ...common, socketPath, agentCommand: agentCommand(), ...config.containerLogs });
    return started({ runtime, network });
  }
  const { createEmbeddedRuntime } = await import("#node/runtime/io.ts");
  const runtime = createEmbeddedRuntime({
    ...common,
    agentCommand: agentCommand(),
    ...config.containerLogs,
    registries: () => readRegistries(config),
  });
  return started({ runtime, network, images: runtime.images });
}

/** The runtime starts first, because it checks the machine. */
async function started(parts: NodeRuntime): Promise<NodeRuntime> {
  await parts.runtime.start();
  await parts.network?.start();
  return parts;
}

export function createNetwork({ world, config, paths, podCidr }: NodeRuntimeOptions): NodePodNetwork {
  return createPodNetwork({
    world,
    directory: paths.network,
    podCidr,
    clusterCidr: config.podCidr,
    reserved: { ports: clusterPorts(config), serviceCidr: config.serviceCidr },
  });
}

/** The ranges that the IPAM controller gives the founding node: the first part of each range of the cluster. */
export function firstNodeCidr(clusterCidr: string): string {
  return cidrsOf(clusterCidr)
    .map((range) => formatCidr({ ...range, prefixLength: nodePrefixLength(range) }))
    .join();
}

/** The command that starts this program: the compiled binary, or Bun with the entry file. */
export function agentCommand(): readonly string[] {
  const compiled = process.argv[1]?.startsWith("/$bunfs/") ?? true;
  return compiled ? [process.execPath] : [process.execPath, process.argv[1] ?? "cmd/agent/main.ts"];
}
