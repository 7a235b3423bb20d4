/**
 * Creates APIServices for this server's groups, removes outdated ones, and maintains the `Available` condition of
 * extension servers. It runs on one API server in the cluster. There are few APIServices, so each pass reconciles all
 * of them.
 *
 *     waiting ──a change or a timeout──► reconciling ──► waiting
 */
import { formatTime, isConditionTrue, setCondition, type ResourceDefinition, serviceNameLabel } from "#api/index.ts";
import type { APIService, APIServiceCondition, ServiceReference } from "#api/types/apiregistration.v1.ts";
import { backoffMs, type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import { formatLabels, type Registry as MetricRegistry } from "#lib/metrics/index.ts";
import type { CacheEntry } from "../cache/entry.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import type { ServiceResolver } from "../outbound/target.ts";
import { mutateCopy } from "../registry/copy.ts";
import { statusStrategy } from "../registry/update-strategy.ts";
import { internalWriteRequest, type Registry, type WriteRequest } from "../registry/registry.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import { discoveryFailed, endpointProblem, availableCondition, type Availability } from "./availability.ts";
import type { ExtensionClient } from "./extension-client.ts";
import { planAutoRegistration } from "./registrations.ts";

export interface ApiServiceControllerOptions {
  readonly world: World;
  readonly registry: Registry;
  readonly versions: ApiScheme;
  readonly cache: WatchCache;
  readonly definition: ResourceDefinition;
  readonly services: () => readonly APIService[];
  readonly backends: ServiceResolver;
  readonly extensions: ExtensionClient;
}

/** Changes within this time are handled by one pass. */
const settleMs = 50;
/** Resync interval, needed because no object changes when an extension server stops responding. */
const intervalMs = 30_000;
const retryMinMs = 1_000;
const responseTimeoutMs = 5_000;

export class ApiServiceController {
  readonly #options: ApiServiceControllerOptions;
  /** Undefined while another API server runs the controller. */
  #running: { readonly leaderKey: LeaderKey | undefined } | undefined;
  /** Number of times that this server has seen each APIService become unavailable, by name. */
  readonly #outages = new Map<string, number>();
  #isReconciling = false;
  #hasChanged = false;
  #passesSinceChange = 0;
  #cancelTimer: Cancel = () => {};

  constructor(options: ApiServiceControllerOptions) {
    this.#options = options;
    const { cache, versions, definition } = options;
    const follow = (
      group: string,
      resource: string,
      isRelevant: (entry: CacheEntry, of: ResourceDefinition) => boolean,
    ) => {
      const found = versions.find({ group, version: "v1", resource });
      const onChange = (entry: CacheEntry) => {
        if (found && isRelevant(entry, found)) this.#onChange();
      };
      if (found) cache.resource(found).follow({ set: onChange, delete: onChange, clear: () => {} });
    };
    follow(definition.group, definition.plural, () => true);
    follow("apiextensions.k8s.io", "customresourcedefinitions", () => true);
    follow("", "services", ({ namespace, name }) => this.#isUsed(namespace, () => name));
    follow("discovery.k8s.io", "endpointslices", (entry, of) =>
      this.#isUsed(entry.namespace, () => entry.selectable(of).labels[serviceNameLabel]),
    );
  }

  /** Resolves after the first pass, or immediately if a pass from an earlier start is still running. Never rejects. */
  async start(leaderKey: LeaderKey | undefined): Promise<void> {
    this.#running = { leaderKey };
    this.#onChange();
    if (this.#isReconciling) return;
    this.#cancelTimer();
    await this.#run();
  }

  /** Creates the missing APIServices for this server's groups. Ignores errors, because every pass retries this. */
  async register(): Promise<void> {
    const { versions, services, world, registry, definition } = this.#options;
    const { create } = planAutoRegistration(versions.all, services());
    await Promise.allSettled(
      create.map((each) => registry.create(definition, each, internalWriteRequest(world.clock.now()))),
    );
  }

  collectMetrics(registry: MetricRegistry): void {
    const states = registry.gauge("aggregator_unavailable_apiservice", "1 if the APIService is not available");
    const outages = registry.counter("aggregator_unavailable_apiservice_total", "How often it became unavailable");
    for (const service of this.#options.services()) {
      const name = service.metadata.name;
      states.set(Number(!isAvailable(service)), formatLabels({ name }));
      outages.set(this.#outages.get(name) ?? 0, formatLabels({ name }));
    }
  }

  stop(): void {
    this.#running = undefined;
    this.#cancelTimer();
  }

  /**
   * `name` is lazy, because reading an EndpointSlice's label is expensive and most namespaces have no extension server.
   */
  #isUsed(namespace: string, name: () => string | undefined): boolean {
    if (this.#running === undefined) return false;
    const inNamespace = this.#options.services().filter(({ spec }) => spec?.service?.namespace === namespace);
    return inNamespace.some(({ spec }) => spec?.service?.name === name());
  }

  #onChange(): void {
    this.#passesSinceChange = 0;
    if (this.#isReconciling) this.#hasChanged = true;
    else this.#runIn(settleMs);
  }

  #runIn(ms: number): void {
    this.#cancelTimer();
    if (this.#running !== undefined) this.#cancelTimer = this.#options.world.clock.after(ms, () => void this.#run());
  }

  async #run(): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#isReconciling = true;
    this.#hasChanged = false;
    const isComplete = await this.#reconcile(running.leaderKey).catch((error: unknown) => {
      this.#options.world.log.error("failed to reconcile APIServices", { error });
      return false;
    });
    this.#isReconciling = false;
    if (this.#hasChanged) return this.#runIn(settleMs);
    const backoff = { initialMs: retryMinMs, maxMs: intervalMs };
    this.#runIn(isComplete ? intervalMs : backoffMs(backoff, this.#passesSinceChange, this.#options.world.random));
    this.#passesSinceChange++;
  }

  /** Returns false if something failed or an extension server is unavailable, which schedules the next pass sooner. */
  async #reconcile(leaderKey: LeaderKey | undefined): Promise<boolean> {
    const { versions, services, world, registry, definition } = this.#options;
    const request = internalWriteRequest(world.clock.now(), leaderKey);
    const plan = planAutoRegistration(versions.all, services());
    for (const name of this.#outages.keys()) {
      if (!services().some(({ metadata }) => metadata.name === name)) this.#outages.delete(name);
    }
    const remove = { propagation: "Background" } as const;
    const done = await Promise.allSettled([
      ...plan.create.map((each) => registry.create(definition, each, request)),
      ...plan.remove.map((name) => registry.delete(definition, { namespace: "", name }, remove, request)),
      ...services().flatMap((each) =>
        each.spec?.service ? [this.#writeAvailability(each, each.spec.service, request)] : [],
      ),
    ]);
    for (const each of done) {
      // The next pass tries again, unless another server has become leader and `stop` was called.
      if (each.status === "rejected") world.log.debug("failed to write an APIService", { error: each.reason });
    }
    return done.every((each) => each.status === "fulfilled" && each.value !== false);
  }

  async #writeAvailability(service: APIService, reference: ServiceReference, request: WriteRequest): Promise<boolean> {
    const { backends, registry, definition } = this.#options;
    const availability = endpointProblem(reference, backends) ?? (await this.#probe(service));
    const name = service.metadata.name;
    await registry.update(
      definition,
      { namespace: "", name },
      mutateCopy((current) => withAvailability(current as APIService, availability, request.nowMs)),
      { ...request, subresource: "status", strategy: statusStrategy, preconditions: { uid: service.metadata.uid } },
    );
    if (availability.status === "True") return true;
    if (isAvailable(service)) this.#outages.set(name, (this.#outages.get(name) ?? 0) + 1);
    return false;
  }

  /** Requests the discovery document of the group version, which every extension server has. */
  async #probe(service: APIService): Promise<Availability> {
    const { group, version, service: target } = service.spec;
    const path = `/apis/${group}/${version}`;
    const url = `https://${target!.name}.${target!.namespace}.svc:${target!.port}${path}`;
    const failed = (why: string) => discoveryFailed(`failing or missing response from ${url}: ${why}`);
    try {
      const { status } = await this.#options.extensions.get(service, path, responseTimeoutMs);
      return status >= 200 && status < 300 ? availableCondition : failed(`bad status from ${url}: ${status}`);
    } catch (error) {
      return failed(`Get ${JSON.stringify(url)}: ${errorMessage(error)}`);
    }
  }
}

const isAvailable = ({ status }: APIService): boolean => isConditionTrue(status?.conditions, "Available");

function withAvailability(service: APIService, availability: Availability, nowMs: number): APIService {
  const condition: APIServiceCondition = { type: "Available", ...availability };
  const conditions = setCondition(service.status?.conditions, condition, formatTime(nowMs));
  return { ...service, status: { ...service.status, conditions } };
}
