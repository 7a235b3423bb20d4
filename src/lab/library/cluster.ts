/** Implements the library's `Cluster`: simulated machines, the clock that drives them, and clients. */
import { type Client, createClient, resourceReferences } from "#api/client/index.ts";
import { isConditionTrue } from "#api/index.ts";
import { systemAdminUser } from "#api/kubun/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { type NetworkProfile, SeededRandom } from "#lab/sim/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { applyManifests } from "./apply.ts";
import { scheduleCacheExpiry } from "./cache-ageing.ts";
import { DrivenTimeline } from "./driven-timeline.ts";
import { millisecondsOf } from "./duration.ts";
import type { Machine } from "./machine/machine.ts";
import { observeRequests } from "./machine/messages.ts";
import { NetworkError } from "./machine/network.ts";
import { portFromUrl } from "./machine/routing.ts";
import { canReachPeer, simulatedNetworkSettings } from "./machine/context.ts";
import { Machines, type MachinesOptions } from "./machines.ts";
import { checkNodeOptions, resolveNodeOptions } from "./options.ts";
import type { Platform } from "./platform.ts";
import { openSocket } from "./socket.ts";
import type { Cluster, ClusterClock, ClusterOptions, Duration, Fetch, NodeOptions } from "./types.ts";
import type { SimulationComposition } from "./machine/composition.ts";

/** Starts a cluster and waits until all nodes are schedulable. */
export async function startClusterOnPlatform(
  platform: Platform,
  composition: SimulationComposition,
  options: ClusterOptions,
  raftProfile?: NetworkProfile,
): Promise<Cluster> {
  const nodes = resolveNodeOptions(options);
  const cluster = new SimulatedCluster(platform, options, {
    composition,
    credentials: await platform.createCredentials(),
    raftProfile,
  });
  try {
    await cluster.boot(nodes, options.servers ?? 1);
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  if (!options.paused) cluster.clock.run();
  return cluster;
}

const apiUrl = "https://kubernetes.default.svc";
/** `waitFor` advances the clock by a tenth of the time waited so far, clamped to these bounds. */
const stepMs = { min: 10, max: 1_000 };

class SimulatedCluster implements Cluster {
  readonly client: Client;
  readonly clock: ClusterClock;
  readonly seed: number;
  readonly #platform: Platform;
  readonly #timeline: DrivenTimeline;
  readonly #machines: Machines;
  readonly #onMessage: ClusterOptions["onMessage"];
  readonly #listeners = new AsyncDisposableStack();

  constructor(
    platform: Platform,
    options: ClusterOptions,
    more: Pick<MachinesOptions, "composition" | "credentials" | "raftProfile">,
  ) {
    const { outside } = platform;
    const { onLog } = options;
    const timeline = new DrivenTimeline(platform);
    const startMs = options.startTime?.getTime() ?? platform.realClock.now();
    const warned = new Set<string>();
    this.#platform = platform;
    this.#timeline = timeline;
    this.#onMessage = options.onMessage;
    this.seed = options.seed ?? platform.randomSeed();
    this.clock = clockOf(timeline, startMs);
    this.client = createClient({ userAgent: "kubun", transport: (request) => this.fetch(request) });
    this.#machines = new Machines({
      timeline,
      startMs,
      ...more,
      random: new SeededRandom(this.seed),
      images: options.images,
      defaultImage: options.defaultImage,
      onMessage: options.onMessage,
      outside: outside && { ...outside, send: (request) => timeline.hold(outside.send(request).then(buffered)) },
      onLog: onLog ?? (() => undefined),
      warn(message) {
        if (warned.has(message)) return;
        warned.add(message);
        if (onLog) onLog({ level: "warn", node: "", message, fields: {} });
        else platform.warn(message);
      },
    });
    scheduleCacheExpiry(timeline);
    timeline.ended.addEventListener("abort", () => this.#machines.all.forEach((machine) => machine.kill()));
  }

  async boot(nodes: readonly NodeOptions[], serverCount: number): Promise<void> {
    const machines = nodes.map((node, index) => this.#machines.add(node, index < serverCount));
    await this.#join(machines.slice(0, serverCount));
    await this.#join(machines.slice(serverCount));
  }

  get nodes(): readonly Machine[] {
    return [...this.#machines.all];
  }

  get leader(): Machine | undefined {
    return this.#machines.leader;
  }

  node(name: string): Machine {
    const found = this.nodes.find((each) => each.name === name);
    if (found) return found;
    throw new Error(`the cluster has no node ${name}, only ${this.nodes.map((each) => each.name).join(", ")}`);
  }

  async addNode(options: NodeOptions = {}): Promise<Machine> {
    checkNodeOptions(options);
    const machine = this.#machines.add(options, false);
    await this.#join([machine]);
    return machine;
  }

  /** Always builds a new Request, so the response is JSON and never an object shared with cluster components. */
  readonly fetch: Fetch = async (input, init) => {
    const request = new Request((input instanceof Request ? input : new URL(input, apiUrl)) as unknown as string, init);
    return this.#send(request, request.headers.has("authorization") ? undefined : systemAdminUser);
  };

  readonly openSocket: Cluster["openSocket"] = async (path, options) => {
    this.#timeline.ended.throwIfAborted();
    const upgrade = (request: Request) => this.#machines.network.upgradeAtApi(request, systemAdminUser);
    return openSocket(upgrade, new URL(path, apiUrl).href, options);
  };

  readonly visit: Fetch = async (input, init) => {
    this.#timeline.ended.throwIfAborted();
    const request = new Request(input as string, init);
    const url = new URL(request.url);
    const named = this.nodes.find((each) => each.name === url.hostname || each.address === url.hostname);
    const reachable = this.nodes.filter((each) => each.routing && canReachPeer(undefined, each));
    const { routing, address } = reachable.find((each) => each === named) ?? reachable[0] ?? {};
    if (routing === undefined || address === undefined) throw new NetworkError("no node of the cluster can be reached");
    const searches = ["default.svc.", "svc.", ""].map((prefix) => prefix + simulatedNetworkSettings.clusterDomain);
    return routing.connect(
      address,
      routing.resolve(url.hostname, searches) ?? named?.address ?? address,
      portFromUrl(url),
    )(request);
  };

  readonly apply: Cluster["apply"] = (manifests, { namespace = "default" } = {}) =>
    applyManifests(manifests, {
      client: this.client,
      namespace,
      waitFor: async (check) => {
        // Running the actions that are already due is nearly always enough, so a paused clock does not advance.
        await this.#timeline.jump(0);
        await this.waitFor(check, { timeout: "1m" });
      },
    });

  async waitFor<T>(
    check: () => T | Promise<T>,
    { timeout = "10m" }: { readonly timeout?: Duration } = {},
  ): Promise<NonNullable<T>> {
    const timeline = this.#timeline;
    const timeoutMs = millisecondsOf(timeout);
    const startMs = timeline.nowMs;
    // A check may itself wait on the clock, for example during an election, so keep advancing time while it runs.
    const last: { isRunning: boolean; value?: T; error?: unknown } = { isRunning: false };
    const attempt = async (): Promise<void> => {
      last.isRunning = true;
      try {
        last.value = await check();
        last.error = undefined;
      } catch (error) {
        last.error = error;
      }
      last.isRunning = false;
    };
    for (;;) {
      if (!last.isRunning && !last.value) void attempt();
      await timeline.jump(0);
      if (last.value) return last.value;
      const waitedMs = timeline.nowMs - startMs;
      if (waitedMs >= timeoutMs) break;
      await timeline.jump(Math.min(Math.max(Math.round(waitedMs / 10), stepMs.min), stepMs.max));
    }
    const reason = last.error === undefined ? "" : `: ${errorMessage(last.error)}`;
    const message = `the condition was not met within ${timeoutMs / 1000} s of simulated time (seed ${this.seed})${reason}`;
    throw new Error(message, { cause: last.error });
  }

  readonly listen: Cluster["listen"] = async ({ port = 0 } = {}) => {
    const { listen } = this.#platform;
    if (listen === undefined) throw new Error("a browser cannot open a port; use cluster.fetch");
    const listener = await listen(
      {
        handle: (request, user) => this.#send(request, user),
        upgrade: (request, user) => this.#machines.network.upgradeAtApi(request, user),
      },
      port,
    );
    if (!this.#listeners.disposed) return this.#listeners.use(listener);
    await listener[Symbol.asyncDispose]();
    throw this.#timeline.ended.reason;
  };

  async stop(): Promise<void> {
    this.#timeline.fail(new Error("the cluster has been stopped"));
    await this.#listeners.disposeAsync();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #send(request: Request, user: UserInfo | undefined): Promise<Response> {
    this.#timeline.ended.throwIfAborted();
    const { network } = this.#machines;
    const send = network.transportToApi(undefined, user);
    if (this.#onMessage === undefined) return send(request);
    const client = { component: "user", node: "", username: user?.username } as const;
    return observeRequests(
      send,
      { client, serverName: () => network.serverFor(undefined).name },
      this.#onMessage,
    )(request);
  }

  async #join(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) machine.start();
    for (const machine of machines) await this.waitFor(() => this.#takesPods(machine), { timeout: "1m" });
  }

  async #takesPods(machine: Machine): Promise<boolean> {
    const { name, kubelet, failure } = machine;
    if (kubelet === undefined)
      throw failure ?? new Error(`${name} failed to start: ${await machine.startingComponents()}`);
    if (!this.leader?.hasSettled) throw this.leader?.failure ?? new Error(`${name} is waiting for a leader`);
    const { spec, status } = await this.client.get(resourceReferences.nodes, { name });
    return isConditionTrue(status?.conditions, "Ready") && spec?.podCIDR !== undefined && !spec.taints?.length;
  }
}

const buffered = async (response: Response): Promise<Response> =>
  response.body ? new Response(await response.arrayBuffer(), response) : response;

const clockOf = (timeline: DrivenTimeline, startMs: number): ClusterClock => ({
  now: () => new Date(startMs + timeline.nowMs),
  get speed() {
    return timeline.speed;
  },
  pause: () => {
    timeline.speed = 0;
  },
  run(speed = 1) {
    if (!(speed > 0 && speed < Infinity)) throw new RangeError(`the speed must be a positive number, not ${speed}`);
    timeline.speed = speed;
  },
  advance: async (duration) => timeline.jump(millisecondsOf(duration)),
});
