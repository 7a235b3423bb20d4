import type { KubeletHost } from "./host.ts";

const grpcServing = 1;

/**
 * Returns the host for a kubelet whose containers are simulated.
 *
 * Every probe and hook over the network succeeds: a simulated container listens nowhere, and its address may belong to a
 * real machine in the user's network. Volumes keep their owner: only root could change it, and no process reads them.
 */
export const hostForSimulation = (host: KubeletHost): KubeletHost => ({
  ...host,
  httpGet: async () => ({ status: 200, body: "" }),
  connectTcp: async () => undefined,
  checkGrpc: async () => grpcServing,
  writeVolume: (directory, files) => host.writeVolume(directory, files, {}),
  setGroup: async () => undefined,
});
