/**
 * Repeatedly kills the leader (SIGKILL), and measures the time until another member accepts a write. Writes go to the
 * other members alternately every few milliseconds, and the first success counts. Then repeats this with a stopped
 * leader (SIGSTOP), whose connections stay open, so the other members notice only the missing heartbeats.
 */
import type { Storage } from "#store/mvcc/index.ts";
import { connectToMembers } from "./clusters.ts";
import type { MeasuredCluster, MeasuredMember } from "./clusters.ts";
import { percentile } from "./results.ts";
import type { StoreBenchResults } from "./results.ts";

const everyMs = 5;
const giveUpMs = 30_000;

export async function measureFailover(cluster: MeasuredCluster, kills: number): Promise<StoreBenchResults> {
  const killed = await measureGaps(cluster, kills, {
    strike: (leader) => leader.kill(),
    heal: (leader) => leader.start(),
  });
  const stopped = await measureGaps(cluster, Math.ceil(kills / 5), {
    strike: (leader) => void process.kill(leader.pid, "SIGSTOP"),
    heal: (leader) => void process.kill(leader.pid, "SIGCONT"),
  });
  return {
    killedLeaderP50Ms: percentile(killed, 0.5),
    killedLeaderP99Ms: percentile(killed, 0.99),
    killedLeaderMaxMs: Math.round(Math.max(...killed)),
    killedLeaders: killed.length,
    stoppedLeaderP50Ms: percentile(stopped, 0.5),
    stoppedLeaderMaxMs: Math.round(Math.max(...stopped)),
    stoppedLeaders: stopped.length,
  };
}

interface Fault {
  readonly strike: (leader: MeasuredMember) => Promise<void> | void;
  readonly heal: (leader: MeasuredMember) => Promise<void> | void;
}

async function measureGaps(cluster: MeasuredCluster, count: number, fault: Fault): Promise<number[]> {
  const gaps: number[] = [];
  for (let i = 0; i < count; i++) {
    const victim = await cluster.leader();
    const survivors = await Promise.all(
      cluster.members.filter((member) => member !== victim).map((member) => connectToMembers(member)),
    );
    // Make sure that all members receive heartbeats and that their clients are connected.
    for (const survivor of survivors) await put(survivor, "before");
    gaps.push(await measureGap(survivors, () => fault.strike(victim)));
    await fault.heal(victim);
    const returned = await connectToMembers(victim);
    // After this write, the member has caught up and no election is expected.
    await put(returned, "returned");
    for (const storage of [...survivors, returned]) await storage.close();
  }
  return gaps;
}

async function measureGap(survivors: readonly Storage[], strike: () => Promise<void> | void): Promise<number> {
  const accepted = Promise.withResolvers<number>();
  const start = performance.now();
  void strike();
  let sent = 0;
  const timer = setInterval(() => {
    if (performance.now() - start > giveUpMs) return accepted.reject(new Error("the cluster no longer accepts writes"));
    put(survivors[sent % survivors.length]!, `after-${sent++}`).then(
      () => accepted.resolve(performance.now() - start),
      // No leader is elected yet, or the member has not heard of it. The next tick retries.
      () => {},
    );
  }, everyMs);
  try {
    return await accepted.promise;
  } finally {
    clearInterval(timer);
  }
}

function put(storage: Storage, key: string): Promise<unknown> {
  const value = new TextEncoder().encode(key);
  return storage.txn({ compare: [], success: [{ type: "put", key: `failover/${key}`, value }], failure: [] });
}
