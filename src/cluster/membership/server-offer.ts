/** Decides whether a worker switches to the servers that a restored cluster offers it. */
import type { ServerListOfferResponse } from "#api/kubelet/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";

export interface ServerListOffer {
  readonly offered: readonly ServerAddress[];
  readonly present: readonly ServerAddress[];
  /** Returns whether the server has a quorum and knows this node as a member. */
  readonly isWorking: (server: ServerAddress) => Promise<boolean>;
}

/**
 * A cluster that was restored from a backup as a drill has the real cluster's keys, and contacts the real cluster's
 * workers. A worker therefore stays with its current servers while any of them works. Rejects if none of the offered
 * servers is reachable.
 */
export async function handleServerListOffer({
  offered,
  present,
  isWorking,
}: ServerListOffer): Promise<ServerListOfferResponse> {
  const isAnyWorking = async (servers: readonly ServerAddress[]): Promise<boolean> =>
    (await Promise.all(servers.map(isWorking))).includes(true);
  const others = present.filter(
    ({ address, port }) => !offered.some((each) => each.address === address && each.port === port),
  );
  const [isTaken, isReachable] = await Promise.all([isAnyWorking(others), isAnyWorking(offered)]);
  if (isTaken) return "taken";
  if (isReachable) return "accepted";
  throw new Error(
    `the node does not reach ${offered.map(({ address, port }) => `${address} at port ${port}`).join(", ")}`,
  );
}
