/** A simulated machine. Its disk and container records survive a reboot. All other state belongs to one agent run. */
import { type Client, createClient, type Transport } from "#api/client/index.ts";
import type { ApiServer } from "#apiserver/index.ts";
import { type ComponentRunner, leadership, type LocalCaller, type NodeFile, NodeIdentity, store } from "#app/public.ts";
import { SimProcess } from "#lab/sim/index.ts";
import { addressAt, cidrOf, lookupTable } from "#lib/base/index.ts";
import { createInMemoryKubeletHost } from "#node/kubelet/index.ts";
import { FaultyDisk, type Member } from "#store/member/index.ts";
import type { ClusterNode, Handler, NodeOptions, Participant } from "../types.ts";
import { componentsOf, createRunner } from "./agent.ts";
import type { BootContext } from "./boot.ts";
import { firstNodeFile } from "./config.ts";
import { observeRequests, type RequestParticipants } from "./messages.ts";
import type { Network } from "./network.ts";
import { SimulatedContainers } from "./containers.ts";
import type { NodeRouting } from "./routing.ts";
import type { MachineServers } from "./stubs.ts";
import {
  arePeersConnected,
  pendingForever,
  type Peer,
  simulatedNetworkSettings,
  type SimulationContext,
} from "./context.ts";
import type { SimulationComposition } from "./composition.ts";

export interface MachineOptions extends NodeOptions {
  readonly id: number;
  readonly name: string;
  readonly isServer: boolean;
}

interface Run extends MachineServers {
  readonly process: SimProcess;
  runner?: ComponentRunner;
}

/** Delay before restarting an agent that failed to start, as its systemd unit would. */
const restartMs = 1_000;

/** Components by user agent. Requests from other clients are not reported to `onMessage`. */
const components = lookupTable<Participant["component"]>({
  "kube-controller-manager": "controller",
  "kube-scheduler": "scheduler",
  "kube-proxy": "proxy",
  kubelet: "kubelet",
});

export class Machine implements Peer {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly isServer: boolean;
  /** Whether this machine's controllers have finished their initial work. */
  hasSettled = false;
  /** The agent's most recent startup error. */
  failure: unknown;
  readonly #options: MachineOptions;
  readonly #surroundings: SimulationContext;
  readonly #composition: SimulationComposition;
  readonly #network: Network;
  readonly #host = createInMemoryKubeletHost();
  readonly #programs: SimulatedContainers;
  readonly #cutLinks = new Set<ClusterNode>();
  #disk: FaultyDisk;
  #nodeFile: NodeFile | undefined;
  #run: Run | undefined;
  #runCount = 0;
  #isPartitioned = false;

  constructor(
    surroundings: SimulationContext,
    network: Network,
    composition: SimulationComposition,
    options: MachineOptions,
  ) {
    this.#composition = composition;
    this.#surroundings = surroundings;
    this.#network = network;
    this.#options = options;
    this.id = options.id;
    this.name = options.name;
    this.isServer = options.isServer;
    this.address = addressAt(cidrOf(simulatedNetworkSettings.nodeCidr), options.id);
    const { world } = this.#newProcess("kernel");
    this.#disk = new FaultyDisk({ random: () => world.random.float() });
    this.#programs = new SimulatedContainers({
      world,
      images: surroundings.images,
      defaultImage: surroundings.defaultImage,
      onMessage: surroundings.onMessage,
      host: this.#host,
      node: this,
      podCidr: () => this.routing?.nodes.get(this.name)?.spec?.podCIDR,
      findPod: (uid) => this.#run?.kubelet?.pods().find(({ metadata }) => metadata.uid === uid),
      routing: () => this.routing!,
    });
  }

  get isUp(): boolean {
    return this.#run !== undefined;
  }

  get isPartitioned(): boolean {
    return this.#isPartitioned;
  }

  get api(): ApiServer | undefined {
    return this.#run?.api;
  }

  get member(): Member | undefined {
    return this.api && this.#run?.runner?.get(store).member;
  }

  get raft(): Peer["raft"] {
    const status = this.member?.status();
    return status && { role: status.role, term: status.term, committedIndex: status.committedIndex };
  }

  get kubelet(): Peer["kubelet"] {
    return this.#run?.kubelet?.api;
  }

  get routing(): NodeRouting | undefined {
    return this.#run?.routing;
  }

  /** Lists the components that are still starting, and what each is waiting for. */
  async startingComponents(): Promise<string> {
    const all = (await this.#run?.runner?.status()) ?? [];
    return all
      .filter(({ state }) => state !== "running")
      .map(({ name, state, problems }) => `${name} (${problems?.[0]?.detail ?? state})`)
      .join(", ");
  }

  start(): void {
    if (this.isUp) return;
    const run: Run = { process: this.#newProcess(`agent ${++this.#runCount}`) };
    this.#run = run;
    this.#boot(run).catch((error: unknown) => {
      this.failure = error;
      run.process.world.log.error("the agent failed to start; retrying", { error });
      run.process.after(restartMs, () => {
        this.kill();
        this.start();
      });
    });
  }

  kill(): void {
    if (this.#run === undefined) return;
    const { process } = this.#run;
    this.#run = undefined;
    process.kill();
    this.#disk = this.#disk.crash();
    this.#programs.runtime.losePower();
    if (this.isServer) this.#surroundings.raftNetwork.died(this.id, process);
    this.#network.breakLostConnections();
  }

  partition(from?: readonly ClusterNode[]): void {
    const machines: readonly ClusterNode[] = this.#surroundings.machines;
    if (from !== undefined && !(Array.isArray(from) && from.every((node) => machines.includes(node))))
      throw new TypeError('partition takes a list of nodes of this cluster, such as [cluster.node("node-2")]');
    if (from === undefined) this.#isPartitioned = true;
    else for (const node of from) this.#cutLinks.add(node);
    this.#updateLinks();
  }

  reconnect(): void {
    this.#isPartitioned = false;
    this.#cutLinks.clear();
    this.#updateLinks();
  }

  hasCutLinkTo(other: Peer): boolean {
    return this.#isPartitioned || this.#cutLinks.has(other);
  }

  listenerAt(address: string, port: number): Handler | undefined {
    const ofNode = address === this.address ? this.#listenerOfNode(port) : undefined;
    return this.#programs.listenerAt(address, port) ?? ofNode ?? this.#programs.listenerAt(address, "any");
  }

  #listenerOfNode(port: number): Handler | undefined {
    const { api, routing } = this;
    return api && port === simulatedNetworkSettings.apiPort
      ? (request) => api.handle(request)
      : routing?.listenerAt(port);
  }

  #updateLinks(): void {
    const { machines, raftNetwork } = this.#surroundings;
    for (const other of machines) {
      const change = arePeersConnected(this, other) ? "heal" : "cut";
      raftNetwork[change](this.id, other.id);
      raftNetwork[change](other.id, this.id);
    }
    this.#network.breakLostConnections();
  }

  async #boot(run: Run): Promise<void> {
    const { process } = run;
    const surroundings = this.#surroundings;
    const boot: BootContext = {
      process,
      world: process.world,
      machine: this,
      options: this.#options,
      surroundings,
      network: this.#network,
      disk: this.#disk,
      host: { ...this.#host, listeners: this.#programs.listenersOf },
      runtime: this.#programs.observed(whileAlive(process, this.#programs.runtime)),
      clientFor: (caller, api = run.api) => this.#clientFor(process, caller, api),
    };
    const isFirstStart = this.#nodeFile === undefined;
    this.#nodeFile ??= firstNodeFile(this, surroundings.machines.filter(({ isServer }) => isServer).length);
    const write = (file: NodeFile): void => {
      if (!process.isDead) this.#nodeFile = file;
    };
    const runner = createRunner(
      boot,
      this.#composition,
      new NodeIdentity(write, this.#nodeFile, { isFirstStart }),
      run,
    );
    run.runner = runner;
    await runner.start(componentsOf(boot, this.#composition));
    if (this.isServer) void runner.get(leadership).settled.then(() => (this.hasSettled = true));
  }

  #clientFor(process: SimProcess, caller: LocalCaller, api: Pick<ApiServer, "handle"> | undefined): Client {
    const { user, userAgent, leaderKey } = caller;
    const send: Transport = api
      ? (request) => api.handle(request, user, leaderKey)
      : this.#network.transportToApi(this, user);
    const transport: Transport = (request) => (process.isDead ? pendingForever() : send(request));
    const { onMessage } = this.#surroundings;
    const component = components[userAgent];
    if (onMessage === undefined || component === undefined)
      return createClient({
        userAgent,
        transport,
        batches: leaderKey && ((callback) => void process.after(0, callback)),
      });
    // Disable batching, so that each write is a separate message.
    const parties: RequestParticipants = {
      client: { component, node: this.name, username: user.username },
      serverName: () => (api ? this : this.#network.serverFor(this)).name,
    };
    const observed = observeRequests(transport, parties, onMessage);
    return createClient({ userAgent, transport: (request) => (process.isDead ? pendingForever() : observed(request)) });
  }

  #newProcess(name: string): SimProcess {
    const { timeline, random, startMs, onLog } = this.#surroundings;
    const process: SimProcess = new SimProcess({
      timeline,
      startMs,
      random: random.fork(`${this.name} ${name}`),
      clockRate: 1,
      onLog: (level, message, fields) => process.isDead || onLog({ level, node: this.name, message, fields }),
    });
    return process;
  }
}

/**
 * Blocks calls to `target` once the process is dead. A killed agent's promise callbacks still run, and must not start
 * containers on a powered-off machine.
 */
function whileAlive<T extends object>(process: SimProcess, target: T): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== "function") return value;
      return (...values: unknown[]) => (process.isDead ? pendingForever() : value.apply(target, values));
    },
  });
}
