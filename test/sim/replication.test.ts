/**
 * Replicated volumes in the deterministic simulation of a whole cluster. Everything but btrfs is the code of the binary:
 * Raft, heartbeats, fences, the replication controller and both kubelets. `KUBUN_SEED` selects the first seed.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { parseTime, rewindsOf } from "#api/index.ts";
import { simulationComposition } from "#cmd/library/composition.ts";
import { volumeReplications } from "#features/replication/api/index.ts";
import { chooseFault, type Fault } from "#lab/cluster-sim/faults.ts";
import { type Cluster, type Container, resources, startClusterOnPlatform } from "#lab/library/index.ts";
import { nodePlatform } from "#lab/library/io.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { isLongRun } from "../support/long-run.ts";
import { firstSeed } from "../support/seed.ts";
import { withReplication } from "./replication-host.ts";

const seeds = Array.from({ length: isLongRun ? 500 : 8 }, (_, index) => firstSeed + index);
const claims = ["data", "log"];
/** The default `maxLag`, and the time for which a partitioned primary can write until its fence expires. */
const lossMsMax = 60_000 + 10_000;

const manifests = [
  ...claims.map((name) => ({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name },
    spec: {
      storageClassName: "replicated",
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: "1Mi" } },
    },
  })),
  {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db" },
    spec: {
      selector: { matchLabels: { app: "db" } },
      template: {
        metadata: { labels: { app: "db" } },
        spec: {
          automountServiceAccountToken: false,
          containers: [
            { name: "db", image: "db", volumeMounts: claims.map((name) => ({ name, mountPath: `/${name}` })) },
          ],
          volumes: claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
        },
      },
    },
  },
];

/** Writes the time to both volumes, and records what actually runs, regardless of what the API reports. */
class Database {
  readonly violations: string[] = [];
  /** For each start that lacked writes, the time of the first missing one. */
  readonly losses: number[] = [];
  running: Container | undefined;
  #writes: number[] = [];

  readonly image = async (container: Container): Promise<void> => {
    if (this.running) this.violations.push(`two writers, on ${this.running.nodeName} and ${container.nodeName}`);
    this.running = container;
    container.signal.addEventListener("abort", () => {
      if (this.running === container) this.running = undefined;
    });

    const [data = 0, log = 0] = claims.map((name) => Number(container.readFile(`/${name}/time`) ?? 0));
    if (data !== log) this.violations.push("the volumes are from different instants");
    const lost = this.#writes.filter((ms) => ms > data);
    if (lost.length > 0) this.losses.push(lost[0]!);
    if (lost.length * 1_000 > lossMsMax + 1_000) this.violations.push(`${lost.length} s of writes were lost`);
    this.#writes = this.#writes.filter((ms) => ms <= data);

    while (!container.signal.aborted) {
      this.#writes.push(container.now().getTime());
      for (const name of claims) container.writeFile(`/${name}/time`, String(this.#writes.at(-1)));
      await container.sleep(1_000);
    }
  };
}

const isProtected = async ({ client }: Cluster): Promise<boolean> => {
  const { items } = await client.list(volumeReplications, {});
  return items.length === 1 && items[0]!.status?.failover === "Automatic";
};

/** Returns the number of failovers that lost writes. */
async function simulate(seed: number): Promise<number> {
  const random = new SeededRandom(seed).fork("faults");
  const transfers = random.fork("transfers");
  const database = new Database();
  await using cluster = await startClusterOnPlatform(
    nodePlatform,
    withReplication(simulationComposition, { transferMs: () => transfers.skewed(10, 40_000) }),
    {
      seed,
      startTime: new Date(Date.UTC(2026, 0, 1)),
      servers: random.pick([1, 3, 3]),
      nodes: 3 + random.integer(2),
      paused: true,
      images: { db: database.image },
    },
  );
  // The only server cannot fail over, so the pod starts elsewhere.
  const servers = cluster.nodes.filter(({ isServer }) => isServer);
  const cordon = (unschedulable: boolean) =>
    cluster.client.patch(resources.nodes, { name: servers[0]!.name }, { spec: { unschedulable } }, { type: "merge" });
  await cluster.waitFor(() => cordon(true));
  await cluster.waitFor(() => cluster.apply(manifests));
  await cluster.waitFor(() => isProtected(cluster), { timeout: "5m" });
  await cluster.waitFor(() => cordon(false));

  const faults = new Set<Fault>();
  const heal = (fault: Fault): void => {
    faults.delete(fault);
    fault.end();
    for (const other of faults) other.begin();
  };
  for (let step = 0; step < 8; step++) {
    if (!cluster.nodes.some(({ isUp }) => isUp) || random.chance(faults.size * 0.6)) heal(random.pick([...faults]));
    else {
      const primary = cluster.nodes.find(({ name }) => name === database.running?.nodeName);
      const fault = chooseFault(cluster, random, random.chance(0.7) ? primary : undefined);
      faults.add(fault);
      fault.begin();
    }
    // Many faults end about when the fence expires and the failover begins.
    await cluster.clock.advance(random.pick([random.between(9_000, 16_000), random.skewed(100, 60_000)]));
  }
  for (const fault of faults) heal(fault);

  const isSettled = async () => {
    const { items } = await cluster.client.list(volumeReplications, {});
    return database.running !== undefined && items.length === 1 && items[0]!.status?.phase === "Current";
  };
  await cluster.clock.advance("30s");
  await cluster.waitFor(isSettled, { timeout: "15m" });
  expect(database.violations).toEqual([]);
  for (const name of claims) {
    const claim = await cluster.waitFor(() =>
      cluster.client.get(resources.persistentVolumeClaims, { namespace: "default", name }),
    );
    const reported = rewindsOf(claim).map(
      ({ backupTime, time }) => [parseTime(backupTime)!, parseTime(time)! + 1_000] as const,
    );
    expect(database.losses.filter((ms) => !reported.some(([from, to]) => from <= ms && ms <= to))).toEqual([]);
  }
  return database.losses.length;
}

/**
 * Bun never collects a signal from `AbortSignal.any` while it has a listener, and a simulated crash leaves listeners
 * behind. Each would retain its whole cluster, which adds up to over 14 GB in a long run.
 */
function anyOfCollectable(sources: Iterable<AbortSignal>): AbortSignal {
  const any = new AbortController();
  for (const source of sources) {
    if (source.aborted) any.abort(source.reason);
    else source.addEventListener("abort", () => any.abort(source.reason), { signal: any.signal });
  }
  return any.signal;
}

const native = Object.getOwnPropertyDescriptor(AbortSignal, "any")!;
beforeAll(() => Object.defineProperty(AbortSignal, "any", { ...native, value: anyOfCollectable }));
afterAll(() => Object.defineProperty(AbortSignal, "any", native));

let failovers = 0;

test.each(seeds)(
  "seed %d: one writer, and every lost write is after a reported time",
  async (seed) => {
    failovers += await simulate(seed);
  },
  120_000,
);

test("the seeds include failovers", () => {
  console.log(`${failovers} failovers in ${seeds.length} seeds`);
  expect(failovers).toBeGreaterThanOrEqual(seeds.length / 4);
});
