/** The addresses available to a pool's machines. Pure. */
import type { NodePool } from "../api/node-pool.ts";

/** The network of the `local` provider. The server has the first address. */
export const localNetwork = { cidr: "172.29.254.0/24", gateway: "172.29.254.1" } as const;

/** Returns undefined if the provider assigns addresses itself. */
export function poolHostsOf({ spec: { provider } }: NodePool): readonly string[] | undefined {
  if (provider.local) return Array.from({ length: 250 }, (_, at) => `172.29.254.${at + 2}`);
  return provider.ssh?.machines.map(({ host }) => host);
}
