/** The health of scheduler and controllers, for ComponentStatuses. Both run on the leader of the servers. */
import { leaderKeyName } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { NodeConfig, Part } from "../config/node-config.ts";

export function leaderComponents({ disabled }: NodeConfig, storage: Storage) {
  const check = (part: Part) => async (): Promise<string | undefined> => {
    if (disabled.has(part)) return `this server runs without the ${part}`;
    // The read is linearizable, so it also fails while Raft has no leader.
    const { kvs } = await storage.range({ key: leaderKeyName, keysOnly: true });
    return kvs.length > 0 ? undefined : "no server leads";
  };
  return [
    { name: "scheduler", check: check("scheduler") },
    { name: "controller-manager", check: check("controllers") },
  ];
}
