/** What each process of the binary consists of. Everything is imported lazily, so a process loads only its own code. */
import type { ControlPlaneComposition, NodeComposition } from "#app/index.ts";
import type { SubprocessLoaders } from "#app/subprocesses/entry.ts";

export const nodeComposition: NodeComposition = {
  loadServer: async () => (await import("./server.ts")).agentServerComposition,
  loadWorker: async () => (await import("./worker.ts")).workerComponents,
  async checkConfig({ acmeDnsFile }) {
    (await import("#features/ingress/app/certificates/acme-dns-file.ts")).readDnsZones(acmeDnsFile);
  },
  cleanup: {
    async removeMachines(paths) {
      const { agentCommand } = await import("#app/index.ts");
      const { removeLocalMachines } = await import("#features/autoscaler/controllers/providers/index.ts");
      await removeLocalMachines({ directory: paths.providers, agentCommand: agentCommand() });
    },
    removeRules: async (cidr) => (await import("#features/ingress/app/source-address.ts")).unpinSourceAddress(cidr),
  },
};

export const subprocessLoaders: SubprocessLoaders = {
  async kubelet() {
    const { kubeletMethods } = await import("#app/subprocesses/kubelet/methods.ts");
    const { agentKubeletComposition } = await import("./kubelet.ts");
    return (runner) => kubeletMethods(runner, agentKubeletComposition);
  },
  async services() {
    const { servicesMethods } = await import("#app/subprocesses/services/index.ts");
    const { portsOfHttpProxy } = await import("#features/ingress/app/service-proxy.ts");
    return (runner) => servicesMethods(runner, portsOfHttpProxy);
  },
  ingress: async () => (await import("#features/ingress/app/subprocess.ts")).ingressMethods,
};

/** Loads the API server's additions and the controllers, for envtest and benchmarks, which run no node. */
export async function loadControlPlane(): Promise<ControlPlaneComposition> {
  const [{ apiServerAdditions }, { controllerSet }] = await Promise.all([
    import("./api-server.ts"),
    import("./controllers.ts"),
  ]);
  return { additions: apiServerAdditions, controllers: controllerSet };
}

export const loadProblemCatalog = async () => (await import("./problems.ts")).problemCatalog;

export const loadSimulation = async () => (await import("#cmd/library/composition.ts")).simulationComposition;
