/**
 * The Service proxy of one node. It watches Services and EndpointSlices, plans rules, and applies the rules to each IP
 * family's dataplane.
 *
 * Rollouts rely on the proxy's timing. A slice change reaches the rules in the same event loop iteration, unless
 * changes arrive faster than they can be applied. One transaction carries the whole change, so the new endpoint is
 * active as soon as the old endpoint is removed. Existing connections continue.
 */
import type { Informer, InformerChange } from "#api/client/index.ts";
import { keyOf, serviceNameLabel, type ServiceTraffic } from "#api/index.ts";
import { serverPathsAnnotation } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { IngressClass } from "#api/types/networking.v1.ts";
import { ApplyLoop, canonicalIp, equalJson, type IpFamily, type Logger, type World } from "#lib/base/index.ts";
import { kubernetesServiceKey, reachableApiServerSlices } from "./api-endpoints.ts";
import type { ConnectionMeter } from "./connection-meter.ts";
import type { Dataplane } from "./dataplane.ts";
import { healthCheckOf, type HealthCheckServer } from "./health-check.ts";
import { HostListeners, type ListHostListeners } from "./host-listeners.ts";
import { hasRebooted, isNodeLost, LostEndpoints } from "./lost-endpoints.ts";
import { ProxyMetrics } from "./metrics.ts";
import { estimateRuleCount, planService } from "./plan.ts";
import { RuleBudget } from "./rule-budget.ts";
import { RuleTable } from "./rule-table.ts";
import { StaleConntrackCleaner } from "./stale-conntrack.ts";

export interface ProxyOptions {
  readonly world: World;
  /** Shared with other components, and already started. */
  readonly services: Informer<Service>;
  readonly endpointSlices: Informer<EndpointSlice>;
  readonly nodeName: string;
  /** One dataplane per IP family. */
  readonly dataplanes: readonly Dataplane[];
  /** Cluster IPs that this node serves itself, such as the DNS address. They get no rules. */
  readonly servedAddresses?: readonly string[];
  /**
   * Ports on which nodes reach each other: the TCP `ports` of the API server, kubelet and store, and the UDP
   * `tunnelPorts`. A Service that uses a node's address as an external IP gets no rules for these ports, because such
   * rules would partition the cluster.
   */
  readonly reserved?: {
    readonly nodes: Informer<Node>;
    readonly ports: readonly number[];
    readonly tunnelPorts?: readonly number[];
  };
  /**
   * Lists the node's listening sockets. If omitted, load balancers capture the node's own connections to host
   * processes.
   */
  readonly listenersOf?: ListHostListeners | undefined;
  /**
   * If omitted, no Service takes a port from a host process. The rules are applied without waiting for the `classes`
   * informer to sync.
   */
  readonly httpProxy?: {
    readonly ports: readonly number[];
    /** Returns the keys of the Services that may take `ports`. The result changes only with `classes`. */
    readonly yieldsTo: () => readonly string[];
    readonly classes: Informer<IngressClass>;
  };
  /** Runs before all rules are written, which is at the start and after they were lost. */
  readonly beforeReplace?: () => void;
  /** If omitted, load balancers cannot find out which nodes have endpoints. */
  readonly healthChecks?: HealthCheckServer;
  /**
   * If omitted, connections are neither counted nor held for autoscalers. The rules are applied without waiting for
   * this option's informer to sync.
   */
  readonly measured?: {
    readonly traffic: Informer<ServiceTraffic>;
    readonly meters: ReadonlyMap<IpFamily, ConnectionMeter>;
  };
}

export interface Proxy {
  /** The previous run's rules stay in effect until the informers have synced. Idempotent. */
  start(): void;
  /** Resolves once the first complete set of rules has been applied. */
  readonly synced: Promise<void>;
  /** Resolves once all changes received so far have been applied. */
  settled(): Promise<void>;
  /** Takes the endpoints on these nodes out of the rules, and restores the endpoints of all other nodes. */
  setEjectedNodes(names: ReadonlySet<string>): void;
  /** Stops watching, but leaves the rules in place. */
  stop(): Promise<void>;
  /** Stops and removes every rule. */
  destroy(): Promise<void>;
  readonly stats: ProxyStats;
  readonly metrics: Pick<ProxyMetrics, "format">;
  /** Wall-clock time at which the rules were last applied. Undefined before that, and while applying fails. */
  readonly updatedAtMs: number | undefined;
  readonly problems: readonly ComponentProblem[];
}

export interface ProxyStats {
  /** Number of changes committed since startup. */
  applied: number;
  failed: number;
  lastApplyMs: number;
}

const serviceIndex = "service";
const zoneLabel = "topology.kubernetes.io/zone";
/**
 * Interval for checking that no other software has removed the rules, as `nft flush ruleset` or a firewall restart
 * does.
 */
const verifyMs = 10_000;

export function createProxy(options: ProxyOptions): Proxy {
  return new ServiceProxy(options);
}

class ServiceProxy implements Proxy {
  readonly stats: ProxyStats = { applied: 0, failed: 0, lastApplyMs: 0 };
  readonly metrics = new ProxyMetrics();
  readonly #options: ProxyOptions;
  readonly #log: Logger;
  readonly #servedAddresses: ReadonlySet<string>;
  #nodeAddresses: ReadonlySet<string> = new Set();
  /** The keys of the Services that may take the ports of the HTTP proxy. */
  #yieldsTo: ReadonlySet<string> = new Set();
  #ejectedNodes: ReadonlySet<string> = new Set();
  readonly #tables: ReadonlyMap<Dataplane, RuleTable>;
  /** Keys of the Services whose rules must be replanned. */
  readonly #dirty = new Set<string>();
  readonly #budget = new RuleBudget();
  readonly #synced = Promise.withResolvers<void>();
  readonly #attempts: StaleConntrackCleaner;
  /** Undefined if the proxy does not watch nodes. */
  readonly #lostEndpoints: LostEndpoints | undefined;
  readonly #programs: HostListeners;
  readonly #loop: ApplyLoop;
  #unsubscribe: (() => void)[] = [];
  /** Arrival time of the oldest unapplied change. */
  #changedAtMs: number | undefined;
  #updatedAtMs: number | undefined;
  #isStarted = false;
  #isStopped = false;

  constructor(options: ProxyOptions) {
    this.#options = options;
    this.#log = options.world.log;
    this.#servedAddresses = new Set(options.servedAddresses);
    this.#tables = new Map(options.dataplanes.map((dataplane) => [dataplane, new RuleTable()]));
    this.#attempts = new StaleConntrackCleaner(options.world);
    const { world, reserved, endpointSlices } = options;
    this.#lostEndpoints =
      reserved &&
      new LostEndpoints({
        world,
        nodeOf: (name) => reserved.nodes.get(name),
        slicesOf: (key) => endpointSlices.byIndex(serviceIndex, key),
        tables: this.#tables,
      });
    this.#programs = new HostListeners(options.listenersOf ?? (() => []));
    this.#loop = new ApplyLoop({
      world: options.world,
      log: this.#log,
      what: "Service rules",
      verifyMs,
      apply: (everything) => this.#apply(everything),
      isIntact: async () => {
        this.#markDirty(this.#programs.findChanges());
        for (const each of [options.healthChecks, ...options.dataplanes]) await each?.takenPorts?.tryAgain();
        return (await Promise.all(options.dataplanes.map((each) => each.isIntact()))).every(Boolean);
      },
    });
  }

  get synced(): Promise<void> {
    return this.#synced.promise;
  }

  get updatedAtMs(): number | undefined {
    return this.#loop.problem === undefined ? this.#updatedAtMs : undefined;
  }

  get problems(): readonly ComponentProblem[] {
    const { dataplanes, healthChecks } = this.#options;
    const taken = [healthChecks, ...dataplanes].flatMap((each) => each?.takenPorts?.problems ?? []);
    const ofPorts = [...taken, ...this.#programs.problems, ...this.#budget.problems];
    const detail = this.#loop.problem ?? this.#lostEndpoints?.problem;
    return detail === undefined ? ofPorts : [{ code: "ServiceRulesFailed", detail }, ...ofPorts];
  }

  start(): void {
    if (this.#isStarted || this.#isStopped) return;
    this.#isStarted = true;
    const { services, endpointSlices, dataplanes, reserved, measured, httpProxy } = this.#options;
    for (const { description, family } of dataplanes) this.#log.info(description, { family });
    endpointSlices.addIndex(serviceIndex, (slice) => (isForDnsOnly(slice) ? [] : serviceKeysOfSlice(slice)));
    this.#unsubscribe = [
      services.subscribe((change) => this.#onService(change)),
      endpointSlices.subscribe((change) => this.#onSlice(change)),
    ];
    if (reserved) this.#unsubscribe.push(reserved.nodes.subscribe((change) => this.#onNode(change)));
    if (measured) this.#unsubscribe.push(measured.traffic.subscribe((change) => this.#onTraffic(change)));
    if (httpProxy) this.#unsubscribe.push(httpProxy.classes.subscribe(() => this.#onClass()));
    void Promise.all([services.synced, endpointSlices.synced, reserved?.nodes.synced]).then(() => this.#schedule());
  }

  async settled(): Promise<void> {
    await this.synced;
    await this.#loop.settled();
  }

  setEjectedNodes(names: ReadonlySet<string>): void {
    const changed = names.symmetricDifference(this.#ejectedNodes);
    this.#ejectedNodes = names;
    this.#markDirty(this.#slicesOn(changed).flatMap(serviceKeysOfSlice));
  }

  #slicesOn(nodeNames: ReadonlySet<string>): readonly EndpointSlice[] {
    const slices = [...this.#options.endpointSlices.list()];
    return slices.filter(({ endpoints }) => endpoints?.some(({ nodeName = "" }) => nodeNames.has(nodeName)));
  }

  async stop(): Promise<void> {
    await this.#halt();
    for (const dataplane of this.#options.dataplanes) dataplane.close();
  }

  async destroy(): Promise<void> {
    await this.#halt();
    for (const dataplane of this.#options.dataplanes) {
      await dataplane.destroy();
      dataplane.close();
    }
  }

  async #halt(): Promise<void> {
    this.#isStopped = true;
    this.#attempts.stop();
    this.#lostEndpoints?.stop();
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#unsubscribe = [];
    await this.#loop.stop();
    this.#options.healthChecks?.close();
  }

  #onService({ object }: InformerChange<Service>): void {
    this.#markDirty([`${object.metadata.namespace}/${object.metadata.name}`]);
  }

  #onSlice(change: InformerChange<EndpointSlice>): void {
    if (change.type !== "added") {
      const [old, current] = change.type === "updated" ? [change.old, change.object] : [change.object, undefined];
      for (const key of serviceKeysOfSlice(old)) this.#lostEndpoints?.observeRemovals(key, old, current);
    }
    for (const slice of change.type === "updated" ? [change.object, change.old] : [change.object])
      this.#replanServiceOf(slice);
  }

  #replanServiceOf(slice: EndpointSlice): void {
    const keys = serviceKeysOfSlice(slice);
    for (const key of keys) this.#lostEndpoints?.observe(key, slice);
    this.#markDirty(keys);
  }

  #onTraffic(change: InformerChange<ServiceTraffic>): void {
    if (change.type === "updated" && change.old.spec.holdRequests === change.object.spec.holdRequests) return;
    this.#markDirty([keyOf(change.object)]);
  }

  #onReboot({ metadata: { name } }: Node): void {
    this.#markDirty(this.#lostEndpoints?.queueRemovalsOn(name) ?? []);
    for (const slice of this.#slicesOn(new Set([name]))) {
      for (const key of serviceKeysOfSlice(slice)) this.#lostEndpoints?.observeReboot(name, key, slice);
      this.#replanServiceOf(slice);
    }
  }

  #onNode(change: InformerChange<Node>): void {
    if (change.type === "updated" && isNodeLost(change.object) && !isNodeLost(change.old)) {
      for (const slice of this.#slicesOn(new Set([change.object.metadata.name]))) this.#replanServiceOf(slice);
    }
    const pathsOf = ({ metadata }: Node) => metadata.annotations?.[serverPathsAnnotation];
    const isOwn = change.type === "updated" && change.object.metadata.name === this.#options.nodeName;
    // This node's own connections are all newer than its reboot.
    if (change.type === "updated" && !isOwn && hasRebooted(change.old, change.object)) this.#onReboot(change.object);
    if (isOwn && pathsOf(change.old) !== pathsOf(change.object)) this.#markDirty([kubernetesServiceKey]);
    const usedOf = ({ metadata, status }: Node) => [metadata.labels?.[zoneLabel], status?.addresses];
    if (change.type === "updated" && equalJson(usedOf(change.old), usedOf(change.object))) return;
    const nodes = [...this.#options.reserved!.nodes.list()];
    this.#nodeAddresses = new Set(nodes.flatMap(addressesOf));
    this.#markDirty([...this.#options.services.list()].map(keyOf));
  }

  #onClass(): void {
    const before = this.#yieldsTo;
    this.#yieldsTo = new Set(this.#options.httpProxy!.yieldsTo());
    this.#markDirty([...before.symmetricDifference(this.#yieldsTo)]);
  }

  #markDirty(services: readonly string[]): void {
    for (const key of services) this.#dirty.add(key);
    if (services.length === 0) return;
    this.#changedAtMs ??= this.#options.world.clock.monotonicMs();
    this.#schedule();
  }

  #schedule(): void {
    const { services, endpointSlices, reserved } = this.#options;
    if (services.hasSynced && endpointSlices.hasSynced && (reserved?.nodes.hasSynced ?? true)) this.#loop.request();
  }

  async #apply(everything: boolean): Promise<void> {
    const { world, healthChecks, beforeReplace } = this.#options;
    const startedMs = world.clock.monotonicMs();
    const changedAtMs = this.#changedAtMs;
    this.#changedAtMs = undefined;
    try {
      this.#planDirty();
      if (everything) beforeReplace?.();
      for (const [dataplane, table] of this.#tables) {
        const changes = table.takeChanges();
        if (everything) await dataplane.replace(table.frontends());
        else if (changes.length > 0) await dataplane.update(changes);
        this.#attempts.add(dataplane, changes);
      }
      this.#lostEndpoints?.resetSoon();
      healthChecks?.setProxyHealthy(true);
      this.#countApplied({ startedMs, changedAtMs });
      this.#synced.resolve();
    } catch (error) {
      healthChecks?.setProxyHealthy(false);
      this.stats.failed++;
      this.#changedAtMs = changedAtMs ?? this.#changedAtMs;
      throw error;
    }
  }

  #countApplied({ startedMs, changedAtMs }: { startedMs: number; changedAtMs: number | undefined }): void {
    const { clock } = this.#options.world;
    const nowMs = clock.monotonicMs();
    this.stats.applied++;
    this.stats.lastApplyMs = nowMs - startedMs;
    this.#updatedAtMs = clock.now();
    this.metrics.lastSync.set(this.#updatedAtMs / 1000);
    this.metrics.syncSeconds.add(this.stats.lastApplyMs / 1000);
    if (changedAtMs !== undefined) this.metrics.programmingSeconds.add((nowMs - changedAtMs) / 1000);
  }

  #planDirty(): void {
    const { services, endpointSlices, nodeName, reserved, healthChecks, measured } = this.#options;
    const isReserved = (address: string, port: number, protocol: string): boolean =>
      reserved !== undefined &&
      (protocol === "TCP"
        ? reserved.ports.includes(port)
        : protocol === "UDP" && (reserved.tunnelPorts ?? []).includes(port)) &&
      this.#nodeAddresses.has(address);
    const node = reserved?.nodes.get(nodeName);
    const nodeOf = (name: string) => reserved?.nodes.get(name);
    const zone = node?.metadata.labels?.[zoneLabel];
    const ownAddresses = node ? addressesOf(node) : [];
    const options = {
      nodeName,
      zone,
      ownAddresses,
      servedAddresses: this.#servedAddresses,
      ejectedNodes: this.#ejectedNodes,
      isReserved,
    };
    for (const key of this.#dirty) {
      const service = services.get(key);
      const listed = endpointSlices.byIndex(serviceIndex, key);
      const slices =
        key === kubernetesServiceKey && node ? reachableApiServerSlices(listed, { own: node, nodeOf }) : listed;
      const traffic = measured?.traffic.get(key);
      const holdsConnections = traffic?.spec.holdRequests === true;
      const yieldedPorts = this.#yieldsTo.has(key) ? this.#options.httpProxy!.ports : [];
      const ofService = { ...options, holdsConnections, yieldedPorts };
      const ruleCount = service ? estimateRuleCount(service, slices) : 0;
      const fits = this.#budget.admit(key, ruleCount, (other) => this.#dirty.add(other));
      for (const [{ family }, table] of this.#tables) {
        const planned = service && fits ? planService(service, slices, { ...ofService, family }) : [];
        const frontends = this.#programs.admit(key, family, planned);
        table.set(key, frontends);
        measured?.meters.get(family)?.set(key, traffic ? frontends.filter(({ protocol }) => protocol !== "ALL") : []);
      }
      healthChecks?.set(key, service && healthCheckOf(service, slices, nodeName));
      this.#dirty.delete(key);
    }
  }
}

const addressesOf = ({ status }: Node): string[] =>
  (status?.addresses ?? []).flatMap((each) => canonicalIp(each.address) ?? []);

/**
 * Returns the key of the slice's Service as a list of at most one element, so that it also works as an index function.
 */
export function serviceKeysOfSlice(slice: EndpointSlice): readonly string[] {
  const name = slice.metadata.labels?.[serviceNameLabel];
  return name === undefined ? [] : [`${slice.metadata.namespace}/${name}`];
}

/** kube-proxy ignores slices with this label, regardless of their Service. */
const isForDnsOnly = ({ metadata }: EndpointSlice): boolean =>
  metadata.labels?.["service.kubernetes.io/headless"] !== undefined;
