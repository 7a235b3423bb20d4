/**
 * How all components talk to the API server: through a `Transport`, in memory or over TLS, each with its own identity.
 */
import type { Draft, KubeList, KubeObject, WatchEventType } from "#api/index.ts";

/** Either an in-process API server, or fetch with credentials. */
export type Transport = (request: Request) => Promise<Response>;

/**
 * Identifies a resource and the type of its objects. `resourceReferences` in resources.ts has one for each built-in
 * kind.
 */
export interface ResourceReference<T extends KubeObject> {
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly kind: string;
  readonly namespaced: boolean;
  /** Phantom field that carries the object type. Never set. */
  readonly object?: T;
}

export interface ObjectName {
  readonly name: string;
  /** Absent for cluster-scoped kinds. */
  readonly namespace?: string;
}

export interface ListOptions {
  /** Defaults to all namespaces. */
  readonly namespace?: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  readonly limit?: number;
  readonly continueToken?: string;
  readonly resourceVersion?: string;
  readonly resourceVersionMatch?: "NotOlderThan" | "Exact";
  /** Request PartialObjectMetadata: objects without spec and status. */
  readonly metadataOnly?: boolean;
  /**
   * Promises that the caller will not mutate the items. An in-process server then returns shared objects, without
   * managedFields.
   */
  readonly isShared?: boolean;
}

export interface WatchOptions extends Omit<ListOptions, "limit" | "continueToken" | "isShared"> {
  readonly allowWatchBookmarks?: boolean;
  readonly sendInitialEvents?: boolean;
  readonly timeoutSeconds?: number;
  readonly signal?: AbortSignal;
}

export interface WriteOptions {
  readonly subresource?: string;
  readonly dryRun?: boolean;
  readonly fieldManager?: string;
  readonly fieldValidation?: "Ignore" | "Warn" | "Strict";
}

export type PatchType = "json" | "merge" | "strategic" | "apply";

export interface DeleteOptions {
  readonly gracePeriodSeconds?: number;
  readonly propagationPolicy?: "Orphan" | "Background" | "Foreground";
  readonly preconditions?: { readonly uid?: string; readonly resourceVersion?: string };
  readonly dryRun?: boolean;
}

export interface WatchEvent<T extends KubeObject> {
  readonly type: WatchEventType;
  readonly object: T;
}

/** Every method throws ApiError if the server responds with an error Status, and passes transport errors through. */
export interface Client {
  get<T extends KubeObject>(resource: ResourceReference<T>, name: ObjectName): Promise<T>;
  list<T extends KubeObject>(
    resource: ResourceReference<T>,
    options: ListOptions & { readonly metadataOnly: true },
  ): Promise<KubeList<Pick<T, "metadata">>>;
  list<T extends KubeObject>(resource: ResourceReference<T>, options?: ListOptions): Promise<KubeList<T>>;
  /** Ends when the server closes the stream. An ERROR event rejects with its ApiError. */
  watch<T extends KubeObject>(resource: ResourceReference<T>, options?: WatchOptions): AsyncIterable<WatchEvent<T>>;
  /** Uses the namespace in the object's metadata. */
  create<T extends KubeObject>(
    resource: ResourceReference<T>,
    object: NoInfer<T | Draft<T>>,
    options?: WriteOptions,
  ): Promise<T>;
  /** POSTs to a subresource whose request and response are of other kinds (binding, token, eviction). */
  createSubresource<R>(
    resource: ResourceReference<KubeObject>,
    name: ObjectName,
    subresource: string,
    body: unknown,
  ): Promise<R>;
  update<T extends KubeObject>(
    resource: ResourceReference<T>,
    object: NoInfer<T | Draft<T>>,
    options?: WriteOptions,
  ): Promise<T>;
  patch<T extends KubeObject>(
    resource: ResourceReference<T>,
    name: ObjectName,
    patch: unknown,
    options: WriteOptions & { readonly type: PatchType; readonly force?: boolean },
  ): Promise<T>;
  /** Returns the object if it is still terminating, and a Status otherwise. */
  delete<T extends KubeObject>(
    resource: ResourceReference<T>,
    name: ObjectName,
    options?: DeleteOptions,
  ): Promise<unknown>;
  /** Requests any other path, such as discovery and logs. Rejects with an ApiError if the code is not 2xx. */
  raw(path: string, init?: RequestInit): Promise<Response>;
  /** Set on the clients of node components, which use it to keep working in offline mode. */
  readonly cache?: ClientCache;
}

/** Implemented by `node/offline-mode`. */
export interface ClientCache {
  /** Registers an informer when it starts. The informer calls the returned function when it stops. */
  follow(informer: CachedInformer): () => void;
  isOffline(): boolean;
  /**
   * Returns a client whose `get` and `createSubresource` replay their last responses for this pod while the node is
   * offline.
   */
  forPod(uid: string): Client;
}

export interface CachedInformer {
  readonly plural: string;
  /** Informers with the same `plural` and `selection` have the same objects. */
  readonly selection: string;
  readonly copy: Informer<KubeObject> & InformerStaleness;
  /** Makes the informer stop calling the API and treat these objects as a list result. */
  show(objects: readonly KubeObject[], resourceVersion: string): void;
  /** Makes the informer list and watch again. */
  resume(): void;
}

/**
 * A list from the offline cache counts as `synced` but may be incomplete. Code that deletes whatever is not listed must
 * also check these fields.
 */
export interface InformerStaleness {
  /** Whether the objects came from the offline cache. */
  readonly isStale: boolean;
  /** Resolves when the first list from the API is complete. */
  readonly current: Promise<void>;
}

/** A local, eventually consistent copy of a resource. Objects are shared and must not be mutated. */
export interface Informer<T extends KubeObject> {
  /** The key is `namespace/name`, or `name` for cluster-scoped kinds. */
  get(key: string): T | undefined;
  list(): Iterable<T>;
  /** Returns the objects for which `valuesOf` of the index includes `value`. */
  byIndex(index: string, value: string): readonly T[];
  addIndex(index: string, valuesOf: (object: T) => readonly string[]): void;
  /**
   * Calls the handler with all existing objects as `added`, and then with every change. Returns a function that
   * unsubscribes.
   */
  subscribe(handler: (change: InformerChange<T>) => void): () => void;
  /** The informer has seen all changes up to this version. Empty before the first list. */
  readonly resourceVersion: string;
  /** Resolves when the first list is complete. Never resolves if the informer is stopped first. */
  readonly synced: Promise<void>;
  readonly hasSynced: boolean;
}

export type InformerChange<T> =
  | { readonly type: "added"; readonly object: T }
  | { readonly type: "updated"; readonly object: T; readonly old: T }
  | { readonly type: "deleted"; readonly object: T };
