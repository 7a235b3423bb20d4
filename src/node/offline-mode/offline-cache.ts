/**
 * Persists the informer contents of one process, and the API responses that its pods needed. Everything is in one
 * snapshot, so a pod is always stored with the policies and Secrets from the same time. The snapshot is used only in
 * offline mode.
 */
import { type CachedInformer, type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { ApiError, type KubeObject } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { type Cancel, type Clock, errorMessage, parseJson, untilAborted } from "#lib/base/index.ts";
import { TerminatedPods } from "./terminated-pods.ts";
import { adjustOfflineEndpoints } from "./endpoints.ts";
import { CachedInformerList } from "./cached-informer-list.ts";
import { ThrottledWriter } from "./throttled-writer.ts";
import { formatSnapshot, parseSnapshot, type PersistedList } from "./snapshot.ts";
import type { CacheFiles, ConnectivityState } from "./types.ts";

export interface OfflineCacheOptions {
  readonly clock: Clock;
  readonly nodeName: string;
  readonly files: CacheFiles;
  /** Called when a request suggests that the link state is wrong. */
  readonly checkLink: () => void;
}

/**
 * How long a list without an informer is kept, because the component that uses the list may still be starting. Only
 * time spent connected to the servers counts.
 */
const unusedMsMax = 15_000;
const slowRequestMs = 2_000;
/** After reconnecting, the API needs a moment to learn that this node's pods are ready. */
const endpointsDelayMs = 3_000;
const answerPrefix = "answer ";
const { endpointSlices, pods, services } = resourceReferences;

export class OfflineCache {
  readonly #options: OfflineCacheOptions;
  readonly #writer: ThrottledWriter;
  readonly #ended: TerminatedPods;
  readonly #lists = new Set<CachedInformerList>();
  /** Lists without an informer: those loaded from disk, as JSON, and those of stopped informers. */
  readonly #unused = new Map<string, PersistedList | string>();
  /** JSON responses, keyed by `answerPrefix`, the pod UID and the request. */
  readonly #answers = new Map<string, string>();
  readonly #timers = new Map<"sweep" | "endpoints", Cancel>();
  readonly #listeners = new Set<() => void>();
  readonly #loaded: Promise<void>;
  #state: ConnectivityState = { type: "unknown", owner: undefined };
  /** Aborted when the node enters offline mode. */
  #requests = new AbortController();
  #readFailure: string | undefined;
  /** A renewed token is written only when the link is lost or the process stops. */
  #hasRenewals = false;

  constructor(options: OfflineCacheOptions) {
    this.#options = options;
    this.#writer = new ThrottledWriter(options.clock, () => this.#save());
    this.#ended = new TerminatedPods(options.files);
    this.#loaded = this.#load().catch((error: unknown) => {
      this.#readFailure = errorMessage(error);
    });
  }

  get isOffline(): boolean {
    return this.#state.type === "offline";
  }

  get problem(): ComponentProblem | undefined {
    const code = "OfflineModeUnavailable";
    if (this.isOffline && this.#readFailure !== undefined) {
      const remedy =
        "Restore the node's connection to a server. Running pods keep running, and the others start once it is connected.";
      return { code, detail: this.#readFailure, remedy };
    }
    const { failure } = this.#writer;
    return failure === undefined ? undefined : { code, detail: `the offline cache was not written: ${failure}` };
  }

  async setState(state: ConnectivityState): Promise<void> {
    await this.#loaded;
    const before = this.#state;
    this.#state = state;
    if (state.type === "refused") this.#unused.clear();
    if (state.owner !== before.owner) this.#ended.invalidate();
    if (state.type === "connected" && (before.type !== "connected" || state.owner !== before.owner)) this.#changed();
    if (this.isOffline) this.#workOffline();
    else if (before.type === "offline") this.#returnToApi();
    this.#sweepLater();
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` now, and whenever `isOffline` may have changed. */
  subscribe(listener: () => void): Cancel {
    this.#listeners.add(listener);
    listener();
    return () => void this.#listeners.delete(listener);
  }

  /** Starts tracking an informer. Returns a function for the informer to call when it stops. */
  follow(informer: CachedInformer): Cancel {
    const list = new CachedInformerList(informer, {
      isSaved: () => !this.#writer.isDue,
      onChange: () => this.#changed(),
    });
    this.#lists.add(list);
    // An informer's caller does not expect objects before `start` returns.
    void Promise.resolve().then(() => this.isOffline && this.#fill(list));
    return () => {
      if (!this.#lists.delete(list) || !list.hasObjects) return;
      this.#unused.set(list.key, list.content);
      this.#sweepLater();
    };
  }

  /** Returns the last known objects of a kind from all lists. An object that is in several lists is repeated. */
  objectsOf<T extends KubeObject>({ plural }: ResourceReference<T>): readonly T[] {
    return [...this.#contents(plural).values()].flatMap((content) => listOf(content).items as readonly T[]);
  }

  /** Sends an API request on behalf of a pod. In offline mode, it returns the last response to the same request. */
  async remember<T>(podUid: string, request: string, send: () => Promise<T>): Promise<T> {
    const key = `${answerPrefix}${podUid} ${request}`;
    try {
      const answer = await this.unlessOffline(send);
      if (this.#answers.has(key)) this.#hasRenewals = true;
      else this.#changed();
      this.#answers.set(key, JSON.stringify(answer));
      return answer;
    } catch (error) {
      const known = this.#answers.get(key);
      if (this.isOffline && known !== undefined) return parseJson(known) as T;
      if (isClientError(error) && error.code === 404 && this.#answers.delete(key)) this.#changed();
      throw error;
    }
  }

  /**
   * Sends a request, but throws as soon as the node is in offline mode, so that no caller waits for a hanging request.
   */
  async unlessOffline<T>(send: () => Promise<T>): Promise<T> {
    const { signal } = this.#requests;
    signal.throwIfAborted();
    return untilAborted(this.observe(send()), signal);
  }

  /** Triggers a link check if the request's outcome contradicts the link state. */
  async observe<T>(request: Promise<T>): Promise<T> {
    const { clock, checkLink } = this.#options;
    const cancel = clock.after(slowRequestMs, () => this.isOffline || checkLink());
    try {
      const answer = await request;
      if (this.isOffline || this.#state.type === "refused") checkLink();
      return answer;
    } catch (error) {
      if (this.#state.type === "connected" && (!isClientError(error) || error.code === 401)) checkLink();
      throw error;
    } finally {
      cancel();
    }
  }

  hasEnded(podUid: string): boolean {
    return this.#ended.uids.has(podUid);
  }

  /**
   * Durably records that a pod must not be started from disk again. Never throws, because a snapshot is not used
   * without its list of ended pods.
   */
  async end(podUid: string): Promise<void> {
    await this.#loaded;
    if (this.#state.owner === undefined) return;
    this.#ended.add(podUid);
    await this.#ended.write().catch(() => this.#changed());
  }

  /** Writes what has changed. */
  async stop(): Promise<void> {
    for (const cancel of this.#timers.values()) cancel();
    if (this.#hasRenewals) this.#changed();
    await this.#writer.stop();
  }

  async #load(): Promise<void> {
    const text = await this.#options.files.read("snapshot");
    if (text === undefined) return;
    await this.#ended.load().catch(async (error: unknown) => {
      // Delete the snapshot, because writing a new list of ended pods would make the snapshot valid again.
      await this.#options.files.write("snapshot", undefined);
      throw error;
    });
    for (const [key, value] of parseSnapshot(text)) {
      // Copy the substrings, which would otherwise keep the whole snapshot in memory.
      if (key.startsWith(answerPrefix)) this.#answers.getOrInsert(copyOf(key), copyOf(value));
      else this.#unused.getOrInsert(key, value);
    }
  }

  #changed(): void {
    this.#writer.request();
  }

  async #save(): Promise<number> {
    const { clock, files } = this.#options;
    await this.#loaded;
    this.#hasRenewals = false;
    const uids = new Set<string | undefined>(this.objectsOf(pods).map(({ metadata }) => metadata.uid));
    for (const key of this.#answers.keys()) if (!uids.has(key.split(" ")[1])) this.#answers.delete(key);
    if (this.#state.owner === undefined) return 0;
    const gone = [...this.#ended.uids].filter((uid) => !uids.has(uid));
    try {
      const text = await formatSnapshot(clock, new Map([...this.#contents(), ...this.#answers]));
      await this.#ended.write();
      await files.write("snapshot", text);
      this.#ended.forget(gone);
      this.#readFailure = undefined;
      return text.length;
    } catch (error) {
      await files.write("snapshot", undefined);
      this.#ended.forget(gone);
      throw error;
    }
  }

  /** Returns the lists of one kind, or of all, by their keys. */
  #contents(plural?: string): Map<string, PersistedList | string> {
    const isWanted = (key: string) => plural === undefined || key.startsWith(`${plural} `);
    const contents = new Map([...this.#unused].filter(([key]) => isWanted(key)));
    for (const list of this.#lists) if (list.hasObjects && isWanted(list.key)) contents.set(list.key, list.content);
    return contents;
  }

  #workOffline(): void {
    this.#requests.abort(new Error("this node is in offline mode and cannot reach its servers"));
    for (const cancel of this.#timers.values()) cancel();
    this.#timers.clear();
    for (const list of this.#lists) this.#fill(list);
    if (this.#hasRenewals) this.#changed();
    void this.#writer.flush();
  }

  #fill(list: CachedInformerList): void {
    const { local } = this.#state;
    const isCorrected = list.plural === endpointSlices.plural && (local !== undefined || !list.hasObjects);
    if (list.hasObjects && !isCorrected) return;
    const content = list.hasObjects ? list.content : this.#contents(list.plural).get(list.key);
    if (content === undefined) return;
    const original = listOf(content);
    if (!isCorrected) return list.show(original);
    const input = { local, nodeName: this.#options.nodeName, services: this.objectsOf(services) };
    list.show(original, adjustOfflineEndpoints(original.items as readonly EndpointSlice[], input));
  }

  #returnToApi(): void {
    this.#requests = new AbortController();
    for (const list of this.#lists) if (list.plural !== endpointSlices.plural) list.resume();
    this.#after("endpoints", endpointsDelayMs, () => this.#lists.forEach((list) => list.resume()));
  }

  #sweepLater(): void {
    if (this.#state.type !== "connected" || this.#unused.size === 0 || this.#timers.has("sweep")) return;
    const candidates = new Map(this.#unused);
    this.#after("sweep", unusedMsMax, () => {
      const users = Map.groupBy(this.#lists, ({ key }) => key);
      for (const [key, content] of candidates) {
        const isAwaited = users.get(key)?.every(({ hasObjects }) => !hasObjects) ?? false;
        if (isAwaited || this.#unused.get(key) !== content) continue;
        this.#unused.delete(key);
        if (!users.has(key)) this.#changed();
      }
      this.#sweepLater();
    });
  }

  #after(name: "sweep" | "endpoints", delayMs: number, work: () => void): void {
    const cancel = this.#options.clock.after(delayMs, () => {
      this.#timers.delete(name);
      work();
    });
    this.#timers.set(name, cancel);
  }
}

const listOf = (content: PersistedList | string): PersistedList =>
  typeof content === "string" ? (parseJson(content) as PersistedList) : content;

const copyOf = (text: string): string => new TextDecoder().decode(new TextEncoder().encode(text));

const isClientError = (error: unknown): error is ApiError => error instanceof ApiError && error.code < 500;
