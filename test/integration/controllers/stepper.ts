/**
 * Runs one controller against the real API server, one reconciliation at a time. The test decides when informers catch
 * up and when time passes, so it can assert without waiting that the controller left something alone.
 */
import { afterAll, afterEach, beforeAll } from "bun:test";
import {
  type Client,
  createClient,
  type Informer,
  type InformerSet,
  type ReconcileResult,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";
import { InformerCache } from "#api/client/informer/informer-cache.ts";
import { Subscribers } from "#api/client/informer/subscribers.ts";
import { type Draft, isConditionTrue, type KubeObject } from "#api/index.ts";
import { controllerUser } from "#api/kubun/index.ts";
import { controllerSet, type FeatureControllerOptions } from "#cmd/agent/controllers.ts";
import type {
  ControllerContext,
  ControllerDescriptor,
  ControllerImplementation,
} from "#control/controllers/controller.ts";
import type { ServedKinds } from "#control/controllers/shared/served-kinds.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createSystemWorld, systemClock } from "#lib/base/io.ts";
import { until } from "../../support/eventually.ts";
import { startCluster, type TestCluster } from "./cluster.ts";

/** The API server's constant time, and the initial time of each controller. */
export const startMs = Date.parse("2026-06-10T12:00:00Z");

/** An API server for all tests of a file. The objects that a test creates are removed after it. */
export class SharedApiServer {
  cluster!: TestCluster;

  constructor() {
    let firstRevision = 0;
    beforeAll(async () => {
      const clock = { ...systemClock, now: () => startMs };
      this.cluster = await startCluster({
        world: { ...createSystemWorld({ level: "error" }), clock },
        // These controllers establish the bundled CRDs, and create the ServiceAccounts that pods need.
        controllers: true,
        controllerNames: [...controllerSet.alwaysOn, "service-account-controller"],
      });
      await until(async () => {
        const { items } = await this.client.list(resourceReferences.customResourceDefinitions, {});
        const accounts = await this.client.list(resourceReferences.serviceAccounts, { namespace: "kube-public" });
        return (
          accounts.items.length > 0 && items.every(({ status }) => isConditionTrue(status?.conditions, "Established"))
        );
      });
      await this.cluster.controllers!.stop();
      firstRevision = this.cluster.api.storage.revision;
    });
    afterEach(async () => {
      const { storage } = this.cluster.api;
      const { kvs } = await storage.range({ key: "/registry/", rangeEnd: "/registry0" });
      const created = kvs.filter(({ createRevision }) => createRevision > firstRevision);
      for (const { key } of created)
        await storage.txn({ compare: [], success: [{ type: "delete", key }], failure: [] });
    });
    afterAll(() => this.cluster[Symbol.asyncDispose]());
  }

  get client(): Client {
    return this.cluster.client;
  }

  /** Creates the object with its status, and deletes it if it has a deletionTimestamp. */
  async add<T extends KubeObject>(resource: ResourceReference<T>, object: NoInfer<Draft<T>>): Promise<T> {
    const { deletionTimestamp, ...metadata } = object.metadata;
    const { status } = object as { status?: object };
    const key = nameIn(resource, metadata.name!, metadata.namespace);
    let added = await this.client.create(resource, { ...object, metadata: { ...metadata, ...key } });
    if (status) added = await this.client.patch(resource, key, { status }, { type: "merge", subresource: "status" });
    if (deletionTimestamp) await this.client.delete(resource, key);
    return added;
  }

  get<T extends KubeObject>(resource: ResourceReference<T>, name: string, namespace?: string): Promise<T> {
    return this.client.get(resource, nameIn(resource, name, namespace));
  }

  /** Applies a merge patch. A patch that has `status` goes to the subresource. */
  patch<T extends KubeObject>(resource: ResourceReference<T>, name: string, patch: object): Promise<T> {
    const options = { type: "merge", ...("status" in patch && { subresource: "status" }) } as const;
    return this.client.patch(resource, nameIn(resource, name), patch, options);
  }

  /** Deletes the object at once, regardless of finalizers. */
  async remove(resource: ResourceReference<KubeObject>, name: string): Promise<void> {
    await this.patch(resource, name, { metadata: { finalizers: null } });
    await this.client.delete(resource, nameIn(resource, name), { gracePeriodSeconds: 0 });
  }

  /** Lists the names in all namespaces, such as `web` or `db (terminating)`. */
  async names(resource: ResourceReference<KubeObject>): Promise<string[]> {
    const { items } = await this.client.list(resource, {});
    return items.map(({ metadata }) => `${metadata.name}${metadata.deletionTimestamp ? " (terminating)" : ""}`);
  }
}

const nameIn = ({ namespaced }: ResourceReference<KubeObject>, name: string, namespace = "default") =>
  namespaced ? { name, namespace } : { name };

export class ControllerStepper {
  readonly world = createFakeWorld({ startMs });
  /** The writes of the last reconciliation, such as `DELETE pods/web`. Omits the group and the namespace. */
  writes: string[] = [];
  /** All Events, as `TYPE REASON NAME: MESSAGE`. */
  readonly events: string[] = [];
  /** Runs before each request, and may return its response. `line` has the format of `writes`. */
  intercept: (line: string, request: Request) => unknown = () => undefined;
  readonly parts: ControllerImplementation;
  readonly #api: SharedApiServer;
  readonly #informers = new Map<string, Informer<KubeObject> & { relist(): Promise<void> }>();
  readonly #queued = new Set<string>();

  constructor(
    api: SharedApiServer,
    { name, identity = name, setUp }: ControllerDescriptor<FeatureControllerOptions>,
    options: Partial<ControllerContext<FeatureControllerOptions>["options"]> = {},
    kinds: Partial<ServedKinds> = {},
  ) {
    this.#api = api;
    const send = api.cluster.transportAs({ ...controllerUser(identity), groups: ["system:authenticated"] });
    const transport = async (request: Request) => {
      const prefix = /^\/(api|apis\/[^/]+)\/[^/]+\/(namespaces\/[^/]+\/(?!status|finalize))?/;
      const line = `${request.method} ${new URL(request.url).pathname.replace(prefix, "")}`;
      if (request.method !== "GET") this.writes.push(line);
      const response = await this.intercept(line, request);
      return response instanceof Response ? response : send(request);
    };
    const informer = (resource: ResourceReference<KubeObject>): Informer<KubeObject> =>
      this.#informers.getOrInsertComputed(resource.plural, () => this.#newInformer(resource));
    this.parts = setUp({
      world: this.world,
      client: createClient({ transport, userAgent: "test" }),
      informers: { informer } as InformerSet,
      kinds: kinds as ServedKinds,
      recorder: {
        event: (about, { type, reason, message }) => {
          this.events.push(`${type} ${reason} ${("metadata" in about ? about.metadata : about).name}: ${message}`);
        },
        flush: async () => undefined,
        stop: () => undefined,
      },
      options: { rootCa: "", clusterCidr: "", ...options },
    });
    for (const watch of this.parts.watches) watch.start((key) => void this.#queued.add(key));
  }

  /** Updates the informers, and returns the keys that were enqueued since the last call, sorted. */
  async sync(): Promise<string[]> {
    for (const informer of this.#informers.values()) await informer.relist();
    const keys = [...this.#queued].sort();
    this.#queued.clear();
    return keys;
  }

  async reconcile(key: string): Promise<ReconcileResult> {
    await this.sync();
    return this.reconcileStale(key);
  }

  /** Reconciles with informers that have seen nothing since the last `sync`. */
  reconcileStale(key: string): Promise<ReconcileResult> {
    this.writes = [];
    return this.parts.reconcile(key);
  }

  /** Reconciles until no key is enqueued, and returns all writes. Ignores requests to requeue. */
  async settle(): Promise<string[]> {
    this.writes = [];
    for (let round = 0; round < 20; round++) {
      const keys = await this.sync();
      if (keys.length === 0) return this.writes;
      for (const key of keys) await this.parts.reconcile(key);
    }
    throw new Error(`the controller does not settle: ${this.writes.join(", ")}`);
  }

  #newInformer(resource: ResourceReference<KubeObject>): Informer<KubeObject> & { relist(): Promise<void> } {
    const cache = new InformerCache();
    const subscribers = new Subscribers<KubeObject>(this.world.log);
    let resourceVersion = "";
    return {
      get: (key) => cache.get(key),
      list: () => cache.values(),
      byIndex: (index, value) => cache.byIndex(index, value),
      addIndex: (index, valuesOf) => cache.addIndex(index, valuesOf),
      subscribe: (handler) => subscribers.add(handler, cache.values()),
      get resourceVersion() {
        return resourceVersion;
      },
      synced: Promise.resolve(),
      hasSynced: true,
      relist: async () => {
        const { items, metadata } = await this.#api.client.list(resource, {});
        resourceVersion = metadata.resourceVersion!;
        subscribers.publish([...cache.retain(items), ...items.flatMap((each) => cache.put(each))]);
        const thrown = this.world.logs.find(({ level }) => level === "error");
        if (thrown) throw new Error(thrown.message, { cause: thrown.fields });
      },
    };
  }
}
