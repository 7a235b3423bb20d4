import type { KubeletHost } from "../host.ts";

const grpcServing = 1;

/**
 * Returns a host on which every probe and hook over the network succeeds. A simulated container listens nowhere, and its
 * address may belong to a real machine in the user's network, which must get no requests.
 */
export const withSimulatedProbes = (host: KubeletHost): KubeletHost => ({
  ...host,
  httpGet: async () => ({ status: 200, body: "" }),
  connectTcp: async () => undefined,
  checkGrpc: async () => grpcServing,
});
