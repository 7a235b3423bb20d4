/**
 * Reads objects, and inserts, replaces and removes them in transactions.
 *
 * ```
 * insert:   claims, quota → txn(key is absent)
 * replace:  read → preconditions → change → claims, quota → txn(revision is unchanged), retried on conflict
 * remove:   read → preconditions → grace period or finalizers ? mark : txn(revision is unchanged)
 * ```
 *
 * `registry.ts` runs first, and decides what clients may write and what the server adds.
 *
 * Arguments and results are in the version of `definition`. The store holds the storage version.
 */
import {
  conflict,
  optimisticLockConflict,
  notFound,
  serverTimeout,
  type KubeObject,
  type ResourceDefinition,
  requestEntityTooLarge,
} from "#api/index.ts";
import { equalJson, KeyedLock, type DeepReadonly } from "#lib/base/index.ts";
import {
  requestSizeMaxBytes,
  txnAsLeader,
  type Compare,
  type LeaderKey,
  type Op,
  type Storage,
  type TxnRequest,
  type TxnResponse,
} from "#store/mvcc/index.ts";
import { isUnreadable, unreadableError } from "#apiserver/encryption/index.ts";
import type { EventLoop } from "../event-loop.ts";
import type { Offloader } from "../offload/offloader.ts";
import { mutableCopyOf, isNoOpUpdate, shallowCopyOf, stripManagedFields } from "./copy.ts";
import { convertCustomValues, needsMigration } from "./custom-conversion.ts";
import { mapStorageErrors, storeValueBytesMax } from "./errors.ts";
import { storageKeyOf, objectKey, resourceName, resourcePrefix, type ObjectKey } from "./keys.ts";
import { TtlLeaseManager } from "./lifecycle/expiry.ts";
import type { QuotaLedger } from "./lifecycle/quota.ts";
import {
  withReservations,
  type AllocationClaim,
  type AllocationChanges,
  type LifecycleRules,
  type ReserveAllocations,
} from "./lifecycle/rules.ts";
import { encodeSharedObject } from "./shortcuts/shared-objects.ts";
import type { EncodedObject } from "./shortcuts/template-cache.ts";
import { encodeStoredObject, type StoredValue } from "./stored.ts";
import type { StoreQuota } from "./store-quota.ts";
import { finalizersFor, type PropagationPolicy, setGracePeriod } from "./system-metadata.ts";
import type { ApiScheme } from "./scheme.ts";

export interface ObjectStoreOptions {
  readonly storage: Storage;
  readonly versions: ApiScheme;
  readonly lifecycles: readonly LifecycleRules[];
  readonly quota: QuotaLedger;
  readonly storeQuota: StoreQuota;
  readonly eventLoop: EventLoop;
  readonly offloader: Offloader;
}

export interface StoreWrite {
  readonly nowMs: number;
  readonly dryRun: boolean;
  /** The write fails if there is a newer leader. */
  readonly leaderKey: LeaderKey | undefined;
  /**
   * Owner of the fields that the write sets. Undefined if the object already has its managedFields, as after
   * server-side apply.
   */
  readonly manager: string | undefined;
  readonly preconditions?: Preconditions;
  /**
   * Called before the write waits to share a disk sync, to release what other requests would queue for. Without this
   * callback, the write never waits.
   */
  readonly onDeferred?: (() => void) | undefined;
}

export interface Preconditions {
  readonly uid?: string;
  readonly resourceVersion?: string;
}

/** A stored object and the storage definition of its bytes. `revision` is 0 if it was never written (dry run). */
export interface StoredObject extends StoredValue {
  readonly definition: ResourceDefinition;
  /** For a custom resource that was read, the value as stored, which can be in any version. */
  readonly unconverted?: StoredValue;
}

export interface ResolvedDeleteOptions {
  readonly gracePeriodSeconds?: number;
  readonly propagation: PropagationPolicy;
  readonly preconditions?: Preconditions;
  /** Rejects if the object must not be deleted. */
  readonly check?: (current: KubeObject) => Promise<void>;
  /** Mutates the object as part of its deletion. */
  readonly prepare?: (next: KubeObject) => void;
  /** Returns what another object adds to the transaction. Called for each attempt, with the current object. */
  readonly reserve?: (current: KubeObject) => ReturnType<ReserveAllocations>;
}

export interface DeletedObject extends StoredObject {
  /** If false, the object still exists and has a deletionTimestamp. */
  readonly isRemoved: boolean;
}

/** A change to one object that is ready to be written. */
interface Replacement {
  readonly next: KubeObject;
  readonly old: KubeObject;
  readonly found: StoredObject;
  readonly write: StoreWrite;
  readonly reserve?: ReserveAllocations | undefined;
}

/** `bytes` is the size of the current object. */
export type ObjectUpdater = (current: DeepReadonly<KubeObject>, bytes: number) => KubeObject | Promise<KubeObject>;

/** Larger objects are stored without managedFields. Leaves room for the rest of the transaction. */
const ownedBytesMax = storeValueBytesMax - 64 * 1024;
/** Leaves room for the fields that a deletion adds. Otherwise an object with a finalizer could never be deleted. */
const liveBytesMax = requestSizeMaxBytes - 16 * 1024;
/** Leaves room for the larger transaction that re-encrypts an object. Otherwise one object could stop a key rotation. */
const deletedBytesMax = requestSizeMaxBytes - 8 * 1024;
const conflictTriesMax = 20;
const claimTriesMax = 64;
/** Deferred writes are outside flow control, so they have their own limits. Beyond these, a write is not deferred. */
const deferredWritesMax = 64;
const deferredValueBytesMax = 4096;

export class ObjectStore {
  readonly #storage: Storage;
  readonly #versions: ApiScheme;
  readonly #lifecycles: readonly LifecycleRules[];
  readonly #leases: TtlLeaseManager;
  readonly #quota: QuotaLedger;
  readonly #storeQuota: StoreQuota;
  readonly #locks = new KeyedLock();
  readonly #deferredKeys = new Set<string>();
  /** Each step of the work on a large object runs in its own event loop turn. */
  readonly #isLarge: (stored: StoredObject) => boolean;
  readonly #yield: () => Promise<void>;

  constructor({ storage, versions, lifecycles, quota, storeQuota, eventLoop, offloader }: ObjectStoreOptions) {
    this.#isLarge = ({ value, definition }) => offloader.isLarge(value.length, definition);
    this.#yield = () => eventLoop.yield();
    this.#storage = storage;
    this.#versions = versions;
    this.#lifecycles = lifecycles;
    this.#quota = quota;
    this.#storeQuota = storeQuota;
    this.#leases = new TtlLeaseManager(storage);
  }

  /** Returns the latest value. Rejects with NotFound. */
  async get(definition: ResourceDefinition, key: ObjectKey): Promise<StoredObject> {
    const found = await this.find(definition, key);
    if (found === undefined) throw notFound(resourceName(definition), key.name);
    return found;
  }

  async find(definition: ResourceDefinition, key: ObjectKey): Promise<StoredObject | undefined> {
    const request = { key: objectKey(resourcePrefix(definition), key) };
    const { kvs } = await mapStorageErrors(resourceName(definition), "get", this.#storage.range(request));
    const kv = kvs[0];
    if (kv === undefined) return undefined;
    if (isUnreadable(kv.value)) throw unreadableError(kv);
    const stored = { value: kv.value, revision: kv.modRevision };
    if (!definition.custom) return this.#stored(definition, kv.value, kv.modRevision);
    const [value] = await convertCustomValues(definition, [stored]);
    return { ...this.#stored(definition, value!, kv.modRevision), unconverted: stored };
  }

  /** Returns a new object in the version of `definition`. The caller may mutate it. */
  decode(definition: ResourceDefinition, stored: StoredValue): KubeObject {
    return this.#versions.decode(definition, stored);
  }

  /** Returns undefined if the name is taken. */
  async insert(
    definition: ResourceDefinition,
    object: KubeObject,
    write: StoreWrite,
  ): Promise<StoredObject | undefined> {
    const guard = absent(storageKeyOf(definition, object));
    for (let tries = 0; ; tries++) {
      const claims = await this.#claim(definition, object, undefined, tries);
      const { value, returned } = await this.#encode(definition, claims.object, write);
      if (write.dryRun) {
        const { namespace = "", name = "" } = object.metadata;
        if ((await this.find(definition, { namespace, name })) !== undefined) return undefined;
        await this.#checkDryRun(definition, write, { claims, old: undefined });
        return this.#stored(definition, returned, 0);
      }
      const response = await this.#put(definition, write, { guard, value, claims, old: undefined });
      if (response.succeeded) return this.#stored(definition, returned, response.revision);
      if (rangeCount(response, 0) > 0) return undefined;
      failIfRequestedClaimIsTaken(claims, response);
      if (tries >= claimTriesMax) throw serverTimeout(resourceName(definition), "create");
    }
  }

  /** Inserts an already encoded object of a kind without claims. */
  async insertEncoded(
    definition: ResourceDefinition,
    { object, value }: EncodedObject,
    write: StoreWrite,
  ): Promise<StoredObject | undefined> {
    const guard = absent(storageKeyOf(definition, object));
    const claims = { take: [], release: [], object };
    const response = await this.#put(definition, write, { guard, value, claims, old: undefined });
    return response.succeeded ? this.#stored(definition, value, response.revision) : undefined;
  }

  /** `change` returns a new object, and is called again after a conflict. */
  async replace(
    definition: ResourceDefinition,
    key: ObjectKey,
    change: ObjectUpdater,
    write: StoreWrite,
  ): Promise<StoredObject> {
    const first = await this.#tryReplace(definition, key, change, write);
    if (first !== undefined) return first;
    // Serialize writers that lost a race. If they all retried at once, some would starve.
    return this.#locks.run(objectKey(resourcePrefix(definition), key), async () => {
      for (let tries = 1; ; tries++) {
        // A deferred write would hold the lock while it waits.
        const replaced = await this.#tryReplace(definition, key, change, { ...write, onDeferred: undefined });
        if (replaced !== undefined) return replaced;
        if (tries >= conflictTriesMax) throw optimisticLockConflict(resourceName(definition), key.name);
      }
    });
  }

  /** Returns undefined on conflict. */
  async #tryReplace(
    definition: ResourceDefinition,
    key: ObjectKey,
    change: ObjectUpdater,
    write: StoreWrite,
  ): Promise<StoredObject | undefined> {
    const found = await this.get(definition, key);
    const current = this.#versions.read(definition, found);
    if (this.#isLarge(found)) await this.#yield();
    checkPreconditions(definition, current, write.preconditions);
    const next = await change(current, found.value.length);
    return this.#writeReplacement(definition, { next, old: current as KubeObject, found, write });
  }

  /** Returns undefined on conflict. */
  async #writeReplacement(definition: ResourceDefinition, of: Replacement): Promise<StoredObject | undefined> {
    const { next, old, found, write, reserve } = of;
    if (this.#isFinalized(definition, next)) return this.#delete(definition, of);
    const guard = unchanged(storageKeyOf(definition, old), found.revision);
    for (let tries = 0; ; tries++) {
      const claims = await this.#claim(definition, next, old, tries);
      if (isNoOpUpdate(claims.object, old) && !needsMigration(definition, found.unconverted)) return found;
      if (this.#isLarge(found)) await this.#yield();
      const { value, returned } = await this.#encode(definition, claims.object, write);
      if (write.dryRun) {
        await this.#checkDryRun(definition, write, { claims, old, reserve });
        return this.#stored(definition, returned, found.revision);
      }
      const response = await this.#put(definition, write, {
        guard,
        value,
        claims,
        old,
        reserve,
        formerBytes: found.value.length,
      });
      if (response.succeeded) return this.#stored(definition, returned, response.revision);
      if (rangeRevision(response, 0) !== found.revision) return undefined;
      failIfRequestedClaimIsTaken(claims, response);
      if (tries >= claimTriesMax) throw serverTimeout(resourceName(definition), "update");
    }
  }

  /** Deletes the object, or marks it for deletion if it has a grace period or finalizers. */
  async remove(
    definition: ResourceDefinition,
    key: ObjectKey,
    deletion: ResolvedDeleteOptions,
    write: StoreWrite,
  ): Promise<DeletedObject> {
    for (let tries = 1; ; tries++) {
      const found = await this.get(definition, key);
      const old = this.#versions.read(definition, found) as KubeObject;
      if (this.#isLarge(found)) await this.#yield();
      checkPreconditions(definition, old, deletion.preconditions);
      await deletion.check?.(old);
      // Without these two hooks, only the metadata changes.
      const next =
        deletion.prepare || this.#lifecycle(definition)?.beforeDelete ? mutableCopyOf(old) : shallowCopyOf(old);
      deletion.prepare?.(next);
      const isMarked = this.#markDeleted(definition, next, deletion, write.nowMs);
      if (isMarked && equalJson(next, old)) return { ...found, isRemoved: false };
      const reserve = deletion.reserve && (() => deletion.reserve!(old));
      const replacement = { next: isMarked ? next : old, old, found, write, reserve };
      const isNewlyMarked = isMarked && old.metadata.deletionTimestamp === undefined;
      if (isNewlyMarked && definition.hasGeneration && next.metadata.generation !== undefined)
        next.metadata.generation += 1;
      const stored = await (isMarked
        ? this.#writeReplacement(definition, replacement)
        : this.#delete(definition, replacement));
      if (stored !== undefined) return { ...stored, isRemoved: !isMarked };
      if (tries >= conflictTriesMax) throw serverTimeout(resourceName(definition), "delete");
    }
  }

  /** Returns false if nothing blocks immediate removal. */
  #markDeleted(
    definition: ResourceDefinition,
    next: KubeObject,
    deletion: ResolvedDeleteOptions,
    nowMs: number,
  ): boolean {
    const { metadata } = next;
    metadata.finalizers = finalizersFor(metadata.finalizers ?? [], deletion.propagation);
    if (metadata.finalizers.length === 0) delete metadata.finalizers;
    const requested = deletion.gracePeriodSeconds;
    const wasDeleting = metadata.deletionTimestamp !== undefined;
    const before = Number(metadata.deletionGracePeriodSeconds ?? 0);
    let grace = definition.deletionGraceSeconds?.(next, requested) ?? 0;
    if (wasDeleting) grace = requested === undefined ? before : Math.min(grace, before);
    this.#lifecycle(definition)?.beforeDelete?.(next, nowMs);
    if (grace <= 0 && !this.#hasFinalizers(definition, next)) return false;
    if (!wasDeleting || grace < before) setGracePeriod(next, { seconds: grace, nowMs });
    return true;
  }

  #hasFinalizers(definition: ResourceDefinition, object: KubeObject): boolean {
    if ((object.metadata.finalizers ?? []).length > 0) return true;
    return this.#lifecycle(definition)?.isHeld?.(object) ?? false;
  }

  /** Reports whether an update removed the last finalizer of an object that is being deleted. */
  #isFinalized(definition: ResourceDefinition, object: KubeObject): boolean {
    const { deletionTimestamp, deletionGracePeriodSeconds = 0 } = object.metadata;
    return (
      deletionTimestamp !== undefined && deletionGracePeriodSeconds === 0 && !this.#hasFinalizers(definition, object)
    );
  }

  /** Deletes the object from the store; `next` is its last state. Returns undefined after a conflict. */
  async #delete(definition: ResourceDefinition, of: Replacement): Promise<StoredObject | undefined> {
    const { next, found, write, reserve } = of;
    const key = storageKeyOf(definition, next);
    const keys = [key, ...(this.#lifecycle(definition)?.claimsOf?.(next) ?? [])];
    return withReservations([reserve], async ({ guards, ops }) => {
      if (write.dryRun) return found;
      const response = await this.#txn(definition, "delete", write, {
        compare: [unchanged(key, found.revision), ...guards],
        success: [...keys.map((each) => ({ type: "delete", key: each }) as const), ...ops],
        failure: [],
      });
      if (!response.succeeded) return undefined;
      const value = next === of.old ? found.value : encodeSharedObject(this.#versions.toStored(definition, next));
      return this.#stored(definition, value, response.revision);
    });
  }

  /** Writes the object with its claims if `guard` holds and the claims are free. Otherwise reads the current values. */
  async #put(
    definition: ResourceDefinition,
    write: StoreWrite,
    of: {
      readonly guard: Compare;
      readonly value: Uint8Array;
      readonly claims: AllocationChanges;
      readonly old: KubeObject | undefined;
      readonly reserve?: ReserveAllocations | undefined;
      readonly formerBytes?: number;
    },
  ): Promise<TxnResponse> {
    const { guard, value, claims, formerBytes } = of;
    const { key } = guard;
    const { namespace = "", name = "", deletionTimestamp } = claims.object.metadata;
    // Marking an object for deletion makes it larger, but must work in a full store.
    const isMarked = deletionTimestamp !== undefined && of.old?.metadata.deletionTimestamp === undefined;
    using _room = isMarked
      ? undefined
      : this.#storeQuota.reserve({ definition, namespace, name, bytes: value.length, formerBytes });
    const expiry = await this.#expiry(definition, write.nowMs);
    const isDeferrable = of.old && this.#lifecycle(definition)?.isDeferrable?.(claims.object, of.old);
    return await withReservations(this.#reserves(definition, write, of), ({ guards, ops }) => {
      const txn: TxnRequest = {
        compare: [guard, ...claims.take.map(guardOf), ...guards],
        success: [{ type: "put", key, value, ...expiry }, ...claimOps(claims), ...ops],
        failure: [key, ...claims.take.map((claim) => claim.key)].map((each) => ({ type: "range", key: each })),
      };
      if (!isDeferrable || !write.onDeferred || !this.#canDefer(key, value))
        return this.#txn(definition, "write", write, txn);
      this.#deferredKeys.add(key);
      write.onDeferred();
      return this.#txn(definition, "write", write, { ...txn, isDeferrable }).finally(() =>
        this.#deferredKeys.delete(key),
      );
    });
  }

  #canDefer(key: string, value: Uint8Array): boolean {
    const keys = this.#deferredKeys;
    return value.length <= deferredValueBytesMax && keys.size < deferredWritesMax && !keys.has(key);
  }

  #reserves(
    definition: ResourceDefinition,
    { nowMs }: StoreWrite,
    of: {
      readonly claims: AllocationChanges;
      readonly old: KubeObject | undefined;
      readonly reserve?: ReserveAllocations | undefined;
    },
  ): readonly (ReserveAllocations | undefined)[] {
    const { claims, old, reserve } = of;
    return [() => this.#quota.reserve({ definition, object: claims.object, old, nowMs }), reserve];
  }

  /** Rejects if the real write would fail. */
  async #checkDryRun(
    definition: ResourceDefinition,
    write: StoreWrite,
    of: {
      readonly claims: AllocationChanges;
      readonly old: KubeObject | undefined;
      readonly reserve?: ReserveAllocations | undefined;
    },
  ): Promise<void> {
    for (const claim of of.claims.take) {
      if (claim.taken === undefined) continue;
      const { count } = await this.#storage.range({ key: claim.key, countOnly: true });
      if (count > 0) throw claim.taken();
    }
    await withReservations(this.#reserves(definition, write, of), async () => {});
  }

  async #expiry(definition: ResourceDefinition, nowMs: number): Promise<{ readonly lease?: number }> {
    const ttlSeconds = this.#lifecycle(definition)?.ttlSeconds;
    if (ttlSeconds === undefined) return {};
    const lease = this.#leases.leaseFor(ttlSeconds, nowMs);
    return { lease: await mapStorageErrors(resourceName(definition), "create", lease) };
  }

  #lifecycle(definition: ResourceDefinition): LifecycleRules | undefined {
    return this.#lifecycles.find((each) => each.group === definition.group && each.plural === definition.plural);
  }

  async #claim(
    definition: ResourceDefinition,
    next: KubeObject,
    old: KubeObject | undefined,
    attempt: number,
  ): Promise<AllocationChanges> {
    return (await this.#lifecycle(definition)?.claim?.(next, old, attempt)) ?? { take: [], release: [], object: next };
  }

  #stored(definition: ResourceDefinition, value: Uint8Array, revision: number): StoredObject {
    return { value, revision, definition: this.#versions.storageOf(definition) };
  }

  /**
   * Returns the value to store and the value to return. They differ if a custom resource is stored in another version
   * than it was sent in.
   */
  async #encode(
    definition: ResourceDefinition,
    object: KubeObject,
    write: StoreWrite,
  ): Promise<{ readonly value: Uint8Array; readonly returned: Uint8Array }> {
    const stored = definition.custom
      ? await definition.custom.toStored(object)
      : this.#versions.toStored(definition, object);
    const value = encodeSharedObject(stored);
    // The object is too large to store with its managedFields. Server-side apply depends on them, but for all other
    // writes, dropping them is better than rejecting the write.
    if (value.length > ownedBytesMax && object.metadata.managedFields && write.manager !== undefined) {
      return this.#encode(definition, stripManagedFields(object), write);
    }
    const bytesMax = object.metadata.deletionTimestamp ? deletedBytesMax : liveBytesMax;
    if (value.length > bytesMax) throw requestEntityTooLarge(bytesMax);
    return { value, returned: definition.custom && stored !== object ? encodeStoredObject(object) : value };
  }

  async #txn(
    definition: ResourceDefinition,
    operation: string,
    { leaderKey }: StoreWrite,
    txn: TxnRequest,
  ): Promise<TxnResponse> {
    const writing = leaderKey === undefined ? this.#storage.txn(txn) : txnAsLeader(this.#storage, txn, leaderKey);
    const response = await mapStorageErrors(resourceName(definition), operation, writing);
    if (response.succeeded) await this.#lifecycle(definition)?.onWritten?.(response.revision);
    return response;
  }
}

/** Throws Conflict. */
export function checkPreconditions(
  definition: ResourceDefinition,
  object: DeepReadonly<KubeObject>,
  preconditions: Preconditions = {},
): void {
  const { uid, resourceVersion, name = "" } = object.metadata;
  const fail = (what: string, wanted: string, present: string | undefined) =>
    conflict(
      resourceName(definition),
      name,
      `Precondition failed: ${what} in precondition: ${wanted}, ${what} in object meta: ${present}`,
    );
  if (preconditions.uid !== undefined && preconditions.uid !== uid) throw fail("UID", preconditions.uid, uid);
  if (preconditions.resourceVersion !== undefined && preconditions.resourceVersion !== resourceVersion) {
    throw fail("ResourceVersion", preconditions.resourceVersion, resourceVersion);
  }
}

function failIfRequestedClaimIsTaken(claims: AllocationChanges, response: TxnResponse): void {
  for (const [index, claim] of claims.take.entries()) {
    if (claim.taken !== undefined && rangeCount(response, index + 1) > 0) throw claim.taken();
  }
}

const absent = (key: string): Compare => ({ key, target: "version", result: "=", value: 0 });
const unchanged = (key: string, revision: number): Compare => ({
  key,
  target: "modRevision",
  result: "=",
  value: revision,
});

const guardOf = ({ key, replaces }: AllocationClaim): Compare =>
  replaces === undefined ? absent(key) : unchanged(key, replaces);

function claimOps(claims: AllocationChanges): Op[] {
  return [
    ...claims.take.map(({ key, value }): Op => ({ type: "put", key, value })),
    ...claims.release.map((key): Op => ({ type: "delete", key })),
  ];
}

function rangeCount(response: TxnResponse, index: number): number {
  const answer = response.responses[index];
  return answer?.type === "range" ? answer.kvs.length : 0;
}

function rangeRevision(response: TxnResponse, index: number): number | undefined {
  const answer = response.responses[index];
  return answer?.type === "range" ? answer.kvs[0]?.modRevision : undefined;
}
