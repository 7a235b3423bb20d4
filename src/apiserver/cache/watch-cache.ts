/**
 * The watch cache: all objects in memory, kept current by one watch on the store.
 *
 *     filling ──listed──► following ──watch closed──► filling (all watchers ended, windows emptied)
 *
 * A single watch covers all keys, so the cache has one revision for all resources. The cache also holds objects whose
 * kind is not being served. When a CRD starts being served, all its objects are therefore already cached.
 */
import { type Cancel, repeat, sleep, type World } from "#lib/base/index.ts";
import type { ResourceDefinition } from "#api/index.ts";
import type { KeyValue, Storage, StorageError, StorageEvent, WatchHandle } from "#store/mvcc/index.ts";
import { isUnreadable } from "#apiserver/encryption/index.ts";
import { allocationKeyPrefix, prefixEnd, registryPrefix, resourcePrefix } from "../registry/keys.ts";
import { tooLargeResourceVersion } from "../registry/errors.ts";
import { ResourceCache } from "./resource-cache.ts";
import type { ApiServerLimits } from "../limits.ts";
import { readPastEvents } from "./past-events.ts";
import { WatchBacklog } from "./watch-backlog.ts";

export interface WatchCacheSource {
  readonly world: World;
  readonly storage: Storage;
  readonly isEncrypted?: (prefix: string) => boolean;
}

interface Waiter {
  readonly revision: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  readonly cancelTimer: Cancel;
}

/** Page size for filling the cache. */
const fillPageKeys = 5_000;
/** Decoding this many events takes about 20 ms. */
const backfillEventsPerTurn = 500;
const refillDelayMs = 200;
/** Maximum unreadable objects per resource to test when deciding whether a relist would help. */
const retriedKeysMax = 20;

export class WatchCache {
  readonly #world: World;
  readonly #storage: Storage;
  readonly #isEncrypted: (prefix: string) => boolean;
  readonly #limits: ApiServerLimits;
  readonly #resources = new Map<string, ResourceCache>();
  #revision = 0;
  /** The revision at which the cache was filled. */
  #floor = 0;
  #backfill: Promise<void> | undefined;
  #watch: WatchHandle | undefined;
  #waiters: Waiter[] = [];
  #isClosed = false;
  /** Events for resources that are being relisted. */
  readonly #missed = new Map<ResourceCache, StorageEvent[]>();
  /** Resolves when the cache is first filled. Rejects if it is closed before that. */
  readonly ready: Promise<void>;
  readonly backlog: WatchBacklog;
  readonly #stopRetries: Cancel;
  #becomeReady: () => void = () => {};
  #failReady: (error: unknown) => void = () => {};

  /** `resources` lists the built-in resources. Custom resources are recognized by their keys. */
  constructor(
    { world, storage, isEncrypted = () => false }: WatchCacheSource,
    resources: readonly ResourceDefinition[],
    limits: ApiServerLimits,
  ) {
    this.#world = world;
    this.#storage = storage;
    this.#isEncrypted = isEncrypted;
    this.#limits = limits;
    this.backlog = new WatchBacklog(limits.watchBacklogBytesMax);
    this.ready = new Promise((resolve, reject) => {
      this.#becomeReady = resolve;
      this.#failReady = reject;
    });
    this.ready.catch(() => {});
    for (const definition of resources) this.resource(definition);
    void this.#fill();
    this.#stopRetries = repeat(world.clock, limits.unreadableRetryMs, () => this.#retryUnreadable());
  }

  /** The cache has all changes up to this revision. */
  get revision(): number {
    return this.#revision;
  }

  get isReady(): boolean {
    return this.#watch !== undefined;
  }

  resource(definition: ResourceDefinition): ResourceCache {
    return this.#resource(resourcePrefix(definition));
  }

  resources(): Iterable<ResourceCache> {
    return this.#resources.values();
  }

  /** Resolves when the cache has all writes that were made before this call. */
  async fresh(): Promise<void> {
    const { revision } = await this.#storage.range({ key: registryPrefix, countOnly: true });
    await this.atLeast(revision);
  }

  /** Rejects with Timeout if the cache does not reach the revision within `cacheWaitMs`. */
  atLeast(revision: number): Promise<void> {
    if (this.#revision >= revision && this.isReady) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const cancelTimer = this.#world.clock.after(this.#limits.cacheWaitMs, () => {
        this.#waiters = this.#waiters.filter((each) => each !== waiter);
        reject(tooLargeResourceVersion(revision, this.#revision));
      });
      const waiter: Waiter = { revision, resolve, reject, cancelTimer };
      this.#waiters.push(waiter);
    });
  }

  /**
   * Prepares for a watch that resumes from `revision`. If the cache was filled after that, as after a restart, this extends
   * the windows as far back as their limits and the store's history allow.
   */
  async reachBackTo(revision: number): Promise<void> {
    await this.ready;
    if (revision < this.#floor) await (this.#backfill ??= this.#backfillWindows());
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#watch?.cancel();
    this.#watch = undefined;
    this.#stopRetries();
    this.#failReady(new Error("the watch cache was closed"));
    for (const resource of this.#resources.values()) for (const watcher of resource.watchers()) watcher.end();
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) {
      waiter.cancelTimer();
      waiter.reject(tooLargeResourceVersion(waiter.revision, this.#revision));
    }
  }

  async #fill(): Promise<void> {
    try {
      const { kvs, revision } = await this.#list(registryPrefix);
      if (this.#isClosed) return;
      this.#floor = revision;
      this.#backfill = undefined;
      for (const resource of this.#resources.values()) resource.reset(revision);
      for (const kv of kvs) this.#resourceOf(kv.key)?.load(kv);
      this.#watch = this.#storage.watch(
        { key: "\0", rangeEnd: "\0", startRevision: revision + 1, progressNotify: true },
        {
          onEvents: (events, upTo) => this.#onEvents(events, upTo),
          onProgress: (upTo) => this.#advance(upTo),
          onClosed: (reason) => this.#onClosed(reason),
        },
      );
      this.#advance(revision);
      this.#becomeReady();
    } catch (error) {
      if (this.#isClosed) return;
      this.#world.log.warn("failed to fill the watch cache", { error });
      this.#world.clock.after(refillDelayMs, () => void this.#fill());
    }
  }

  async #backfillWindows(): Promise<void> {
    const { clock, log } = this.#world;
    const past = await readPastEvents(clock, this.#storage, this.#floor).catch((error: unknown) => {
      if (!this.#isClosed) log.warn("failed to read past events; clients will relist", { error });
    });
    if (past === undefined) return;
    const byResource = Map.groupBy(past.events, ({ kv }) => this.#resourceOf(kv.key));
    for (const resource of this.#resources.values()) {
      // The previous process skipped the events that it could not decrypt, and relied on a later relist.
      if (this.#isEncrypted(resource.prefix)) continue;
      const added = resource.prepend({ ...past, events: byResource.get(resource) ?? [] });
      for (const [index, event] of added.entries()) {
        if (resource.readIndexedFields(event) && (index + 1) % backfillEventsPerTurn === 0) await sleep(clock, 0);
      }
    }
  }

  async #list(prefix: string): Promise<{ readonly kvs: readonly KeyValue[]; readonly revision: number }> {
    const rangeEnd = prefixEnd(prefix);
    const first = await this.#storage.range({ key: prefix, rangeEnd, limit: fillPageKeys });
    const { revision } = first;
    const kvs = [...first.kvs];
    let page = first;
    while (page.more) {
      const key = `${kvs[kvs.length - 1]!.key}\0`;
      page = await this.#storage.range({ key, rangeEnd, limit: fillPageKeys, revision });
      for (const kv of page.kvs) kvs.push(kv);
    }
    return { kvs, revision };
  }

  /**
   * An encryption key can arrive after the values that it encrypts, and a KMS plugin can be temporarily unavailable.
   */
  async #retryUnreadable(): Promise<void> {
    for (const resource of this.#resources.values()) {
      if (!resource.hasUnreadable || !this.isReady) continue;
      try {
        if (await this.#isReadableNow(resource)) await this.#reload(resource);
      } catch (error) {
        if (!this.#isClosed)
          this.#world.log.warn("failed to reload unreadable objects", { prefix: resource.prefix, error });
      }
    }
  }

  async #isReadableNow({ unreadable }: ResourceCache): Promise<boolean> {
    for (const key of [...unreadable].slice(0, retriedKeysMax)) {
      const { kvs } = await this.#storage.range({ key, serializable: true });
      if (kvs.some(({ value }) => !isUnreadable(value))) return true;
    }
    return false;
  }

  /** Relists one resource. Its watches end, which makes their clients relist too. */
  async #reload(resource: ResourceCache): Promise<void> {
    const missed: StorageEvent[] = [];
    const watch = this.#watch;
    this.#missed.set(resource, missed);
    try {
      const { kvs, revision } = await this.#list(resource.prefix);
      await this.atLeast(revision);
      if (this.#watch !== watch) return;
      resource.reset(revision);
      for (const kv of kvs) resource.load(kv);
      for (const event of missed) if (event.kv.modRevision > revision) resource.apply(event);
    } finally {
      this.#missed.delete(resource);
    }
  }

  #onEvents(events: readonly StorageEvent[], upTo: number): void {
    for (const event of events) {
      const resource = this.#resourceOf(event.kv.key);
      if (resource === undefined) continue;
      resource.apply(event);
      if (this.#missed.size > 0) this.#missed.get(resource)?.push(event);
    }
    this.#advance(upTo);
  }

  #onClosed(reason: StorageError | undefined): void {
    if (this.#isClosed) return;
    this.#watch = undefined;
    this.#world.log.warn("the store closed the cache's watch, refilling", { reason: reason?.message });
    this.#world.clock.after(refillDelayMs, () => void this.#fill());
  }

  #advance(revision: number): void {
    if (revision > this.#revision) this.#revision = revision;
    if (this.#waiters.length === 0 || !this.isReady) return;
    const reached = this.#waiters.filter((waiter) => waiter.revision <= this.#revision);
    if (reached.length === 0) return;
    this.#waiters = this.#waiters.filter((waiter) => waiter.revision > this.#revision);
    for (const waiter of reached) {
      waiter.cancelTimer();
      waiter.resolve();
    }
  }

  #resource(prefix: string): ResourceCache {
    let resource = this.#resources.get(prefix);
    if (resource === undefined) {
      const { watchWindowEvents: events, watchWindowBytes: bytes } = this.#limits;
      resource = new ResourceCache(prefix, { events, bytes }, this.#floor);
      this.#resources.set(prefix, resource);
    }
    return resource;
  }

  /** Keys are `/registry/<plural>/…` or `/registry/<group>/<plural>/…`; groups of custom resources have a dot. */
  #resourceOf(key: string): ResourceCache | undefined {
    if (!key.startsWith(registryPrefix) || key.startsWith(allocationKeyPrefix)) return undefined;
    const first = key.indexOf("/", registryPrefix.length) + 1;
    if (first === 0) return undefined;
    const core = this.#resources.get(key.slice(0, first));
    if (core !== undefined) return core;
    const second = key.indexOf("/", first) + 1;
    if (second === 0) return undefined;
    const prefix = key.slice(0, second);
    const isCustom = key.lastIndexOf(".", first) > registryPrefix.length;
    return isCustom ? this.#resource(prefix) : this.#resources.get(prefix);
  }
}
