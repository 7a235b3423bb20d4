/** A worker decides whether it follows the servers that a restored cluster offers to it. */
import type { ServerAddress, ServerOfferAnswer } from "#store/cluster/index.ts";

export interface ServerOffer {
  readonly offered: readonly ServerAddress[];
  readonly present: readonly ServerAddress[];
  /** Resolves with whether a server with a quorum answers there, and knows this node as a member. */
  readonly isWorking: (server: ServerAddress) => Promise<boolean>;
}

/**
 * A backup that is restored for practice has the keys of the real cluster, and calls its workers. So a worker stays with
 * its present servers while one of them works. Rejects if it reaches none of the offered ones.
 */
export async function answerServerOffer({ offered, present, isWorking }: ServerOffer): Promise<ServerOfferAnswer> {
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
