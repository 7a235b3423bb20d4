/**
 * Injects random node faults in simulated time, with the real API server, controllers, scheduler, node probes and
 * kubelet heartbeats. Only dead nodes may lose pods, which must be replaced within ten seconds. `SEED=n` repeats one
 * run, and `SEEDS=n` runs more.
 */
import { expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { formatTime, setCondition } from "#api/index.ts";
import { heartbeatPath, heartbeatTtlMs } from "#api/kubun/index.ts";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import { createFakeWorld, type FakeWorld, mulberry32 } from "#lib/base/fake-world.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import { NodeAgent } from "#node/kubelet/node/node-agent.ts";
import { createSimulatedRuntime } from "#node/runtime/index.ts";
import {
  LiveNodes,
  type NodeRecord,
  NodeProber,
  type TcpProbeResult,
  ProbeResponder,
  putNodeRecord,
  recordHeartbeat,
} from "#store/cluster/index.ts";
import { createMemoryStorage, type Storage } from "#store/mvcc/index.ts";
import { admin } from "../apiserver/harness.ts";
import { newDeployment, newPod, startCluster, type TestCluster } from "./cluster.ts";

const { deployments, nodes: nodeResource, pods: podResource } = resourceReferences;

type Fault =
  | "none"
  /** Its requests take up to 15 seconds. */
  | "slow"
  /** Its processes are stopped, but its kernel responds. */
  | "paused"
  /** Its heartbeats are lost, but the other servers can reach it. */
  | "cut off from the leader"
  | "dead";

const servers = ["s1", "s2", "s3"] as const;
const stepMs = 100;
const replacedWithinMs = 10_000;

/** A node with real kubelet heartbeats and simulated containers. */
class TestNode {
  readonly name: string;
  readonly #cluster: TestCluster;
  readonly #world: FakeWorld;
  readonly #random: () => number;
  /** Undefined if the node's server is too old to accept heartbeats. */
  readonly #heartbeats: Storage | undefined;
  readonly #agent: NodeAgent;
  readonly #waiting: (() => void)[] = [];
  fault: Fault = "none";

  constructor(name: string, cluster: TestCluster, world: FakeWorld, random: () => number, heartbeats?: Storage) {
    this.#heartbeats = heartbeats;
    this.name = name;
    this.#cluster = cluster;
    this.#world = world;
    this.#random = random;
    const machine = createInMemoryKubeletHost().machine();
    this.#agent = new NodeAgent({
      world: {
        ...world,
        clock: { ...world.clock, after: (ms, run) => world.clock.after(ms, () => this.#whenAwake(run)) },
      },
      client: createClient({ transport: (request) => this.#send(request), userAgent: "kubelet" }),
      input: async () => ({
        nodeName: name,
        addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
        capacity: { cpu: "8", pods: "110" },
        allocatable: { cpu: "8", pods: "110" },
        labels: {},
        taints: [],
        machine: await machine,
        kubeletVersion: "v1.36.0",
        kubeletPort: 10250,
        images: [],
        notReady: undefined,
        pressure: new Set<never>(),
        runtimeVersion: await createSimulatedRuntime({ world }).version(),
      }),
      leasePeriodMs: 1_000,
      leaseDurationSeconds: 4,
      statusPeriodMs: 300_000,
    });
  }

  start(): Promise<void> {
    return this.#agent.start();
  }

  stop(): void {
    this.#agent.stop();
  }

  suffer(fault: Fault): void {
    this.fault = fault;
    if (fault !== "none") return;
    for (const run of this.#waiting.splice(0)) run();
  }

  /** Returns the result of a server's probe of the kubelet port. */
  answerTo(server: string): TcpProbeResult {
    if (this.fault === "dead" || (this.fault === "cut off from the leader" && server === servers[0])) return "none";
    return "accepted";
  }

  /** Starts and stops containers to match the API. */
  async work(pods: readonly Pod[]): Promise<void> {
    if (this.fault !== "none" && this.fault !== "slow") return;
    for (const pod of pods) {
      const { name, namespace, uid, deletionTimestamp } = pod.metadata;
      const remove = { gracePeriodSeconds: 0, preconditions: { uid } };
      if (deletionTimestamp) await this.#cluster.client.delete(podResource, { name, namespace }, remove);
      else if (pod.status?.phase !== "Running") await this.#startPod(pod);
    }
  }

  async #startPod(pod: Pod): Promise<void> {
    const at = formatTime(this.#world.clock.now());
    const conditions = setCondition(pod.status?.conditions, { type: "Ready", status: "True" }, at);
    const status: Pod["status"] = { ...pod.status, phase: "Running", startTime: at, conditions };
    await this.#cluster.client.update(podResource, { ...pod, status }, { subresource: "status" });
  }

  #whenAwake(run: () => void): void {
    if (this.fault === "paused" || this.fault === "dead") this.#waiting.push(run);
    else run();
  }

  async #send(request: Request): Promise<Response> {
    const { clock } = this.#world;
    if (this.fault === "slow") {
      await new Promise<void>((resolve) => clock.after(this.#random() ** 2 * 15_000, resolve));
    }
    if (this.fault === "cut off from the leader") throw new Error("cut off");
    await new Promise<void>((resolve) => this.#whenAwake(resolve));
    if (!request.url.endsWith(heartbeatPath) || !this.#heartbeats)
      return this.#cluster.api.server.handle(request, admin);
    await recordHeartbeat(this.#heartbeats, {
      node: this.name,
      ttlSeconds: heartbeatTtlMs / 1000,
      instance: { id: "", address: "" },
    });
    return new Response(null, { status: 204 });
  }
}

class TestSite implements AsyncDisposable {
  readonly world = createFakeWorld({ startMs: Date.UTC(2026, 0, 1) });
  readonly nodes: TestNode[] = [];
  readonly storage = createMemoryStorage(this.world);
  cluster!: TestCluster;
  /** Pods that a live node lost, and pods on dead nodes that were not replaced in time. */
  readonly wrong = new Set<string>();
  longestReplacementMs = 0;

  static async open(seed: number, nodeCount: number, replicas: number): Promise<TestSite> {
    const site = new TestSite();
    const random = mulberry32(seed);
    const prober = await site.#startProbes();
    site.cluster = await site.#whileTimePasses(
      startCluster({
        world: site.world,
        controllers: true,
        scheduler: true,
        controllerOptions: {
          liveNodes: new LiveNodes(site.world, site.storage),
          probeNodes: (targets, onAnswer) => prober.probe(targets, onAnswer),
        },
      }),
    );
    for (let i = 1; i <= nodeCount; i++) {
      site.nodes.push(new TestNode(`n${i}`, site.cluster, site.world, random, i % 4 === 0 ? undefined : site.storage));
    }
    await site.#whileTimePasses(Promise.all(site.nodes.map((node) => node.start())));
    await site.cluster.client.create(deployments, newDeployment("web", replicas));
    for (let waited = 0; site.running().length < replicas; waited++) {
      if (waited > 300) throw new Error(`only ${site.running().length} pods run`);
      await site.step();
    }
    return site;
  }

  /** Each server probes independently, and they share the results through a store. */
  async #startProbes(): Promise<NodeProber> {
    const { world, storage } = this;
    const optionsOf = (name: string) => ({
      world,
      storage,
      name,
      connect: async (target: { readonly name: string }): Promise<TcpProbeResult> => {
        const answer = this.nodes.find((node) => node.name === target.name)!.answerTo(name);
        if (answer === "none") await new Promise<void>((resolve) => world.clock.after(1_500, resolve));
        return answer;
      },
    });
    for (const name of servers) {
      const record: NodeRecord = {
        name,
        role: "server",
        requestedRole: "auto",
        memberId: 1,
        peerAddress: "",
        address: "",
        endpoint: "",
        apiPort: 1,
        etcdAddress: "",
        zone: "",
        isEligible: true,
      };
      await putNodeRecord(storage, record);
      if (name !== servers[0]) new ProbeResponder(optionsOf(name)).start();
    }
    const put = { type: "put", key: "leader", value: new Uint8Array() } as const;
    const { revision } = await storage.txn({ compare: [], success: [put], failure: [] });
    return new NodeProber({ ...optionsOf(servers[0]), leaderKey: { key: "leader", modRevision: revision } });
  }

  running(): readonly Pod[] {
    const living = new Set(this.nodes.filter(({ fault }) => fault !== "dead").map(({ name }) => name));
    return [...this.cluster.pods.list()].filter(
      ({ metadata, spec, status }) =>
        !metadata.deletionTimestamp && status?.phase === "Running" && living.has(spec?.nodeName ?? ""),
    );
  }

  async step(): Promise<void> {
    await this.world.advance(stepMs);
    // The API server's streams need event loop iterations.
    for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
    const pods = Map.groupBy(this.cluster.pods.list(), ({ spec }) => spec?.nodeName ?? "");
    for (const node of this.nodes) {
      const own = pods.get(node.name) ?? [];
      if (node.fault !== "dead") {
        for (const { metadata } of own) {
          if (metadata.deletionTimestamp) this.wrong.add(`${node.name}, ${node.fault}, lost ${metadata.name}`);
        }
      }
      // A conflicting write is retried in the next step.
      void node.work(own).catch(() => undefined);
    }
  }

  async run(seconds: number, each: () => void = () => {}): Promise<void> {
    for (let step = 0; step < (seconds * 1000) / stepMs; step++) {
      each();
      await this.step();
    }
  }

  /** Kills a node and waits until the Deployment is complete again. */
  async kill(victim: TestNode, replicas: number): Promise<void> {
    victim.suffer("dead");
    const startMs = this.world.clock.monotonicMs();
    while (this.running().length < replicas && this.world.clock.monotonicMs() - startMs < 60_000) await this.step();
    const tookMs = this.world.clock.monotonicMs() - startMs;
    this.longestReplacementMs = Math.max(this.longestReplacementMs, tookMs);
  }

  async #whileTimePasses<T>(work: PromiseLike<T>): Promise<T> {
    let isDone = false;
    const done = Promise.resolve(work).finally(() => (isDone = true));
    while (!isDone) {
      await this.world.advance(10);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return done;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.nodes) node.stop();
    await this.#whileTimePasses(this.cluster[Symbol.asyncDispose]());
  }
}

const { SEED, SEEDS } = process.env;
const seeds = Array.from({ length: SEED === undefined ? Number(SEEDS ?? 2) : 1 }, (_, i) => Number(SEED ?? 1) + i);

test.each(seeds)(
  "pods are evicted only from dead nodes, and are replaced within ten seconds (seed %i)",
  async (seed) => {
    const replicas = 12;
    await using site = await TestSite.open(seed, 7, replicas);
    const random = mulberry32(seed + 1_000);
    const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
    const ends = new Map<TestNode, number>();
    const healthyNodes = (): readonly TestNode[] => site.nodes.filter(({ fault }) => fault === "none");
    const disturb = (healthyMin: number) => (): void => {
      const nowMs = site.world.clock.monotonicMs();
      for (const [node, atMs] of ends) {
        if (atMs > nowMs) continue;
        ends.delete(node);
        if (node.fault !== "dead") node.suffer("none");
      }
      const healthy = healthyNodes();
      if (random() > 0.02 || healthy.length <= healthyMin) return;
      const victim = pick(healthy);
      victim.suffer(pick(["slow", "paused", "cut off from the leader"] as const));
      ends.set(victim, nowMs + 5_000 + random() * 25_000);
    };
    await site.run(60, disturb(0));
    expect([...site.wrong]).toEqual([]);
    for (let deaths = 0; deaths < 2; deaths++) {
      // A dead node's pods need healthy nodes to move to.
      while (healthyNodes().length < 5) await site.run(1, disturb(site.nodes.length));
      await site.kill(pick(site.nodes.filter(({ fault }) => fault !== "dead")), replicas);
      await site.run(10, disturb(4));
    }
    expect([...site.wrong]).toEqual([]);
    expect(site.longestReplacementMs).toBeLessThanOrEqual(replacedWithinMs);
  },
);

test("an idle node writes its Lease twice a minute, and nothing else", async () => {
  await using site = await TestSite.open(1, 3, 3);
  await site.run(5);
  const revisions = async () => {
    const { metadata } = await site.cluster.client.list(nodeResource);
    return Number(metadata.resourceVersion) + (await site.storage.range({ key: "leader" })).revision;
  };
  const before = await revisions();
  await site.run(60);
  expect((await revisions()) - before).toBe(2 * 3);
});

test("when most nodes become unresponsive together, none is declared lost", async () => {
  await using site = await TestSite.open(1, 5, 10);
  for (const node of site.nodes.slice(1)) node.suffer("dead");
  await site.run(60);
  const tainted = [...site.cluster.nodes.list()].filter(({ spec }) =>
    spec?.taints?.some(({ effect }) => effect === "NoExecute"),
  );
  expect(tainted.map(({ metadata }) => metadata.name)).toEqual([]);
  expect([...site.cluster.pods.list()].filter(({ metadata }) => metadata.deletionTimestamp)).toEqual([]);
});

test("pods pinned to an unreachable node are not evicted, unless their author or an administrator opts in", async () => {
  await using site = await TestSite.open(1, 3, 0);
  const { client, pods } = site.cluster;
  const victim = site.nodes[0]!;
  const hostname = "kubernetes.io/hostname";
  const nodeSelector = { [hostname]: victim.name };
  const storage = { accessModes: ["ReadWriteOnce" as const], storageClassName: "" };
  const nodeSelectorTerms = [{ matchExpressions: [{ key: hostname, operator: "In" as const, values: [victim.name] }] }];
  await client.create(resourceReferences.persistentVolumes, {
    metadata: { name: "disk" },
    spec: {
      ...storage,
      capacity: { storage: "1Gi" },
      local: { path: "/data" },
      nodeAffinity: { required: { nodeSelectorTerms } },
    },
  });
  await client.create(resourceReferences.persistentVolumeClaims, {
    metadata: { name: "data", namespace: "default" },
    spec: { ...storage, resources: { requests: { storage: "1Gi" } } },
  });
  const deploy = (name: string, spec: Partial<PodSpec>, annotations: Record<string, string> = {}) => {
    const template = { metadata: { labels: { app: name }, annotations }, spec: newPod(name, spec).spec };
    return client.create(deployments, newDeployment(name, 1, { template }));
  };
  const unreachable = { key: "node.kubernetes.io/unreachable", operator: "Exists", effect: "NoExecute" } as const;
  await deploy("database", { volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }] });
  await deploy("selecting", { nodeSelector });
  await deploy("naming", { nodeName: victim.name });
  await deploy("impatient", { nodeSelector, tolerations: [{ ...unreachable, tolerationSeconds: 5 }] });
  await deploy("fenced", { nodeSelector }, { "kubun.dev/fence-after": "5s" });
  await client.create(podResource, newPod("bare", { nodeName: victim.name }));
  for (let steps = 0; site.running().length < 6 && steps < 300; steps++) await site.step();
  const originals = site.running();
  const remaining = () =>
    originals
      .filter(({ metadata }) => {
        const now = pods.get(`default/${metadata.name}`);
        return now !== undefined && !now.metadata.deletionTimestamp;
      })
      .map(({ metadata }) => metadata.labels?.["app"] ?? metadata.name)
      .sort();
  expect(remaining()).toHaveLength(6);

  victim.suffer("dead");
  await site.run(15);
  victim.suffer("none");
  await site.run(5);
  expect(remaining()).toEqual(["bare", "database", "naming", "selecting"]);

  victim.suffer("dead");
  await site.run(310);
  expect(remaining()).toEqual(["database", "naming", "selecting"]);

  // The taint would immediately evict every replacement for this pod, forever, and simulated time would never advance.
  await client.delete(deployments, { name: "naming", namespace: "default" });
  await site.run(1);
  const { spec } = site.cluster.nodes.get(victim.name)!;
  const taints = [...spec!.taints!, { key: "node.kubernetes.io/out-of-service", effect: "NoExecute" }];
  await client.patch(nodeResource, { name: victim.name }, { spec: { taints } }, { type: "merge" });
  await site.run(2);
  expect(remaining()).toEqual([]);
});
