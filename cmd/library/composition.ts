/** Simulated machines run the same component lists as the binary. */
import { agentServerComposition } from "#cmd/agent/server.ts";
import { workerComponents } from "#cmd/agent/worker.ts";
import { simulatedHttpProxy } from "#features/ingress/lab/simulated-proxy.ts";
import type { SimulationComposition } from "#lab/library/index.ts";

export const simulationComposition: SimulationComposition = {
  server: agentServerComposition,
  workerComponents,
  listeners: [simulatedHttpProxy],
};
