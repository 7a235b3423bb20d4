/**
 * An informer: a local cache of a resource that a reflector keeps up to date. Callers read it and subscribe to changes.
 */
import type { KubeObject } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import type { Client, Informer, ResourceReference, InformerStaleness, WatchEvent } from "../types.ts";
import { InformerCache } from "./informer-cache.ts";
import { Reflector } from "./reflector.ts";
import { Subscribers } from "./subscribers.ts";

export interface InformerOptions<T extends KubeObject> {
  readonly client: Client;
  readonly world: World;
  readonly resource: ResourceReference<T>;
  /** Defaults to all namespaces. */
  readonly namespace?: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  /** The server sends, and the informer keeps, only metadata (PartialObjectMetadata). */
  readonly metadataOnly?: boolean;
  /** Treat a kind that is not served as having no objects. */
  readonly isOptional?: boolean;
  /** Transforms each object before it is cached, for example to drop unneeded fields. */
  readonly transform?: (object: T) => T;
  readonly indexes?: Readonly<Record<string, (object: T) => readonly string[]>>;
}

export interface RunningInformer<T extends KubeObject> extends Informer<T>, InformerStaleness {
  /** Starts to list and watch. A second call does nothing. */
  start(): void;
  /** Permanently stops the watch and timers. The cache remains readable, but subscribers receive no more changes. */
  stop(): void;
  /**
   * Stops the informer for a kind that is no longer served. Waits for the server to close the watch, so that no change
   * is missed.
   */
  retire(): Promise<void>;
}

/** List items processed per event loop turn. A list can have a million objects. */
const objectsPerTurn = 1_000;

export function createInformer<T extends KubeObject>(options: InformerOptions<T>): RunningInformer<T> {
  const { client, world, resource, indexes = {}, transform } = options;
  const { namespace, labelSelector, fieldSelector, metadataOnly } = options;
  const cache = new InformerCache<T>();
  for (const [name, valuesOf] of Object.entries(indexes)) cache.addIndex(name, valuesOf);
  const subscribers = new Subscribers<T>(world.log.with({ informer: resource.plural }));
  const synced = Promise.withResolvers<void>();
  let hasSynced = false;
  const current = Promise.withResolvers<void>();
  let isStale = false;
  let isStopped = false;
  /** Generation counter, used to abandon a long list when the next one begins. */
  let lists = 0;
  let leaveCache: (() => void) | undefined;
  /** Always updated before subscribers are called, because they may compare it with a write's resourceVersion. */
  let resourceVersion = "";

  async function onList(listed: readonly T[], version: string, source: "api" | "cache" = "api"): Promise<void> {
    const list = ++lists;
    isStale ||= source === "cache";
    const objects = transform ? listed.map(transform) : listed;
    let changes = [...cache.retain(objects)];
    for (const [index, object] of objects.entries()) {
      if (index > 0 && index % objectsPerTurn === 0) {
        subscribers.publish(changes);
        changes = [];
        await new Promise<void>((resolve) => void world.clock.after(0, resolve));
        if (isStopped || list !== lists) return;
      }
      for (const change of cache.put(object)) changes.push(change);
    }
    resourceVersion = version;
    subscribers.publish(changes);
    if (isStopped) return;
    hasSynced = true;
    isStale = source === "cache";
    synced.resolve();
    if (!isStale) current.resolve();
  }

  function onEvent({ type, object: given }: WatchEvent<T>): void {
    resourceVersion = given.metadata?.resourceVersion || resourceVersion;
    const object = transform && type !== "BOOKMARK" ? transform(given) : given;
    if (type === "ADDED" || type === "MODIFIED") subscribers.publish(cache.put(object));
    else if (type === "DELETED") subscribers.publish(cache.delete(object));
  }

  const scope = { namespace, labelSelector, fieldSelector, metadataOnly };
  const newReflector = () =>
    new Reflector<T>({
      client,
      world,
      resource,
      scope,
      onList,
      onEvent,
      isOptional: options.isOptional,
    });
  let reflector = newReflector();

  function start(): void {
    if (isStopped) return;
    reflector.start();
    leaveCache ??= client.cache?.follow({
      plural: resource.plural,
      selection: JSON.stringify([resource.group, resource.version, scope]),
      copy: informer,
      show(objects, version) {
        reflector.stop();
        void onList(objects as readonly T[], version, "cache");
      },
      resume() {
        reflector = newReflector();
        reflector.start();
      },
    });
  }

  const informer: RunningInformer<T> = {
    get: (key) => cache.get(key),
    list: () => cache.values(),
    byIndex: (index, value) => cache.byIndex(index, value),
    addIndex: (index, valuesOf) => cache.addIndex(index, valuesOf),
    subscribe: (handler) => subscribers.add(handler, cache.values()),
    get resourceVersion() {
      return resourceVersion;
    },
    synced: synced.promise,
    get hasSynced() {
      return hasSynced;
    },
    current: current.promise,
    get isStale() {
      return isStale;
    },
    start,
    stop() {
      isStopped = true;
      leaveCache?.();
      subscribers.clear();
      reflector.stop();
    },
    async retire() {
      await reflector.retire();
      informer.stop();
    },
  };
  return informer;
}
