/**
 * Repeats the same work, and checks that its cost does not grow. RSS reveals only large leaks; test/sim/churn.test.ts
 * finds small heap leaks. The default run is short. For a longer one, use `SOAK_ROUNDS=100 bun scripts/e2e.ts
 * test/e2e/soak.test.ts`.
 */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";
import * as node from "./node-inspection.ts";

const rounds = Number(process.env["SOAK_ROUNDS"] ?? 6);
/** Rounds until caches, pools and the heap reach their final size. */
const warmUpRounds = Math.max(2, Math.min(10, Math.floor(rounds / 4)));
const podsPerRound = 8;
const writesPerRound = 300;
const watchesPerRound = 20;
/** The agent retains five minutes of revisions and an hour of Events, so memory may grow for that long. */
const growthMbMax = Math.min(60 + 4 * rounds, 1_000);
/** The limit for an agent whose only clients are its own processes, which hold about 20 watch connections. */
const fdsAtRestMax = 60;

interface Sample extends node.HostResourceCounts {
  readonly fds: number;
  readonly threads: number;
  readonly rssMb: number;
  readonly podDirectories: number;
  readonly logDirectories: number;
  readonly watchers: number;
}

describe.skipIf(cannotRun(skipReason))("soak", () => {
  test(`resource usage is stable over ${rounds} rounds of pods, writes and watches`, async () => {
    await using cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    for (let round = 0; round < warmUpRounds; round++) await work(cluster, `warm-up-${round}`);
    const before = await sample(cluster);
    for (let round = 0; round < rounds; round++) {
      await work(cluster, `round-${round}`);
      if (rounds > 20 && round % 10 === 9) console.log(JSON.stringify(await sample(cluster)));
    }
    const after = await sample(cluster);
    const {
      rssMb: rssBefore,
      fds: fdsBefore,
      threads: threadsBefore,
      watchers: watchersBefore,
      ...tracesBefore
    } = before;
    const { rssMb, fds, threads, watchers, ...traces } = after;
    expect(traces).toEqual(tracesBefore);
    expect(traces).toMatchObject({
      pauses: 0,
      monitors: 0,
      devices: 0,
      sandboxes: 0,
      containers: 0,
      addresses: 0,
      sockets: 0,
    });
    expect(Math.max(fds, fdsBefore)).toBeLessThan(fdsAtRestMax);
    expect(threads).toBeLessThanOrEqual(threadsBefore + 2);
    expect(rssMb - rssBefore).toBeLessThan(growthMbMax);
    // The margin is less than one round's watches, so that leaked watches are detected.
    expect(watchers - watchersBefore).toBeLessThan(watchesPerRound / 2);
  }, 1_800_000);
});

/** Uses new names in every round, because an unbounded cache would not grow if names were reused. */
async function work(cluster: Cluster, round: string): Promise<void> {
  await deployAndDelete(cluster, round);
  const names = Array.from({ length: podsPerRound }, (_, index) => `${round}-${index}`);
  const container = { name: "main", image: busyboxImage, command: ["sh", "-c", "echo hello; exec sleep 100000"] };
  const volumes = [{ name: "scratch", emptyDir: {} }];
  const spec = { terminationGracePeriodSeconds: 0, volumes, containers: [container] };
  await Promise.all(names.map((name) => node.ask(cluster, "POST", node.pods, { metadata: { name }, spec })));
  await node.settled(cluster);

  const aborts = Array.from({ length: watchesPerRound }, () => new AbortController());
  await Promise.all(aborts.map(({ signal }) => node.watch(cluster, configMaps, signal)));
  const data = { value: "x".repeat(2_000) };
  await node.ask(cluster, "POST", configMaps, { metadata: { name: round }, data });
  for (let write = 0; write < writesPerRound; write++) {
    await node.ask(cluster, "PATCH", `${configMaps}/${round}`, { data: { write: String(write) } });
  }
  await node.ask(cluster, "DELETE", `${configMaps}/${round}`);
  for (const abort of aborts) abort.abort();

  await Promise.all(names.map((name) => node.ask(cluster, "DELETE", `${node.pods}/${name}?gracePeriodSeconds=0`)));
  await eventually("the pods are gone", async () => (await node.list(cluster, node.pods)).length === 0);
}

/** Creates and deletes a namespace with a Deployment and a Service. */
async function deployAndDelete(cluster: Cluster, name: string): Promise<void> {
  const must = (...words: string[]) => cluster.must(["--namespace", name, ...words]);
  await must("create", "namespace", name);
  const command = ["sh", "-c", "trap exit TERM; sleep 100000 & wait"];
  await must("create", "deployment", name, `--image=${busyboxImage}`, "--replicas=2", "--", ...command);
  await must("expose", "deployment", name, "--port=80");
  await must("rollout", "status", `deployment/${name}`, "--timeout=55s");
  await must("delete", "namespace", name);
}

/** Waits until the agent is idle, and takes a sample. */
async function sample(cluster: Cluster): Promise<Sample> {
  const take = async (): Promise<Sample> => {
    const count = (...path: string[]) => {
      const directory = join(cluster.dataDirectory, ...path);
      return existsSync(directory) ? readdirSync(directory).length : 0;
    };
    return {
      ...node.traces(cluster, await node.podUidsEver(cluster)),
      ...node.agentCosts(cluster),
      podDirectories: count("kubelet", "pods"),
      logDirectories: count("kubelet", "logs"),
      watchers: await gauge(cluster, "apiserver_watch_cache_watchers"),
    };
  };
  return eventually("no trace of pods is left", async () => {
    const { pauses, monitors, devices, sandboxes, cgroups, podDirectories, fds } = await take();
    // The connections of aborted watches take a moment to close.
    expect({ pauses, monitors, devices, sandboxes, cgroups: cgroups.length, podDirectories }).toSatisfy((counts) =>
      Object.values(counts).every((count) => count === 0),
    );
    expect(fds).toBeLessThan(fdsAtRestMax);
    return take();
  });
}

async function gauge(cluster: Cluster, name: string): Promise<number> {
  const text = await cluster.must(["get", "--raw", "/metrics"]);
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1]);
}

const configMaps = "/api/v1/namespaces/default/configmaps";
