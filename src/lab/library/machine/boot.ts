/** One run of the agent of a machine. */
import type { Client } from "#api/client/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import type { World } from "#lib/base/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import type { Network } from "./network.ts";
import type { Peer, Surroundings } from "./surroundings.ts";

export interface Boot {
  /** The timers of this World end with the run. */
  readonly world: World;
  readonly machine: Peer;
  readonly surroundings: Surroundings;
  readonly network: Network;
  /** Components of a server call its own API server, and those of a worker any. */
  readonly clientFor: (user: UserInfo, userAgent: string, leaderKey?: LeaderKey) => Client;
}
