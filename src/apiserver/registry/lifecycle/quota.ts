/**
 * Charges ResourceQuotas. The transaction that writes an object also adds its usage to the namespace's quotas, so
 * `status.used` is exact at every revision. Only the quota controller subtracts deletions. On this server, writes in
 * one namespace are serialized. A concurrent write on another server causes a conflict.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/resourcequota
 */
import {
  checkQuota,
  type DeviceLookup,
  forbidden,
  formatAmounts,
  type KubeObject,
  type ResourceDefinition,
} from "#api/index.ts";
import type { Pod, ResourceQuota } from "#api/types/core.v1.ts";
import { KeyedLock } from "#lib/base/index.ts";
import type { Compare, KeyValue, Op, Storage } from "#store/mvcc/index.ts";
import type { DeviceClass, ResourceClaim } from "#api/types/resource.v1.ts";
import type { ResourceCache } from "../../cache/resource-cache.ts";
import { mapStorageErrors } from "../errors.ts";
import { namespacePrefix, prefixEnd } from "../keys.ts";
import { noReservation, type Reservation } from "./rules.ts";
import { decodeStoredObject, encodeStoredObject } from "../stored.ts";
import type { CachedObjects } from "../../cache/cached-objects.ts";

export interface QuotaWrite {
  readonly definition: ResourceDefinition;
  readonly object: KubeObject;
  /** Undefined for a new object. */
  readonly old: KubeObject | undefined;
  readonly nowMs: number;
}

export class QuotaLedger {
  readonly #storage: Storage;
  readonly #objects: CachedObjects;
  /** Undefined if ResourceQuotas are not served. */
  readonly #quotas: ResourceCache | undefined;
  /** One lock per namespace. */
  readonly #locks = new KeyedLock();

  constructor(storage: Storage, objects: CachedObjects) {
    this.#storage = storage;
    this.#objects = objects;
    this.#quotas = objects.resource({ group: "", resource: "resourcequotas" });
  }

  /** Rejects with Forbidden if a quota would be exceeded. */
  async reserve(write: QuotaWrite): Promise<Reservation> {
    const namespace = write.object.metadata.namespace ?? "";
    if (!this.#isCharged(write, namespace)) return noReservation;
    const release = await this.#locks.acquire(namespace);
    try {
      return { ...(await this.#charge(write, namespace)), release };
    } catch (error) {
      release();
      throw error;
    }
  }

  #isCharged({ definition, old }: QuotaWrite, namespace: string): boolean {
    if (this.#quotas === undefined || this.#quotas.size === 0 || namespace === "") return false;
    if (definition.plural === "events" && !definition.custom) return false;
    const isUpdateCounted = definition.group === "" && countedOnUpdate.has(definition.plural);
    if (old !== undefined && !isUpdateCounted) return false;
    return this.#quotas.list(namespace).length > 0;
  }

  async #charge(write: QuotaWrite, namespace: string): Promise<Omit<Reservation, "release">> {
    const { definition, object, old, nowMs } = write;
    const { group, plural } = definition;
    const lookup = deviceLookup(this.#objects, namespace);
    const guards: Compare[] = [];
    const ops: Op[] = [];
    for (const kv of await this.#read(namespace)) {
      const quota = decodeStoredObject({ value: kv.value, revision: kv.modRevision }) as ResourceQuota;
      const answer = checkQuota(quota, { counted: { group, plural, object, lookup }, old, nowMs });
      if (answer.type === "refused")
        throw forbidden({ group, resource: plural }, object.metadata.name ?? "", answer.why);
      if (answer.type === "notApplicable") continue;
      quota.status = { ...quota.status, used: formatAmounts(answer.used) };
      guards.push({ key: kv.key, target: "modRevision", result: "=", value: kv.modRevision });
      ops.push({ type: "put", key: kv.key, value: encodeStoredObject(quota) });
    }
    return { guards, ops };
  }

  async #read(namespace: string): Promise<readonly KeyValue[]> {
    const prefix = namespacePrefix(this.#quotas!.prefix, namespace);
    const range = this.#storage.range({ key: prefix, rangeEnd: prefixEnd(prefix) });
    return (await mapStorageErrors({ group: "", resource: "resourcequotas" }, "list", range)).kvs;
  }
}

export const deviceLookup = (objects: Pick<CachedObjects, "get" | "list">, namespace: string): DeviceLookup => ({
  classes: () => objects.list({ group: "resource.k8s.io", resource: "deviceclasses" }, "") as readonly DeviceClass[],
  claims: () =>
    objects.list({ group: "resource.k8s.io", resource: "resourceclaims" }, namespace) as readonly ResourceClaim[],
  pod: (name) => objects.get({ group: "", resource: "pods" }, { namespace, name }) as Pod | undefined,
});

/** Resources whose usage an update can increase. */
const countedOnUpdate: ReadonlySet<string> = new Set(["persistentvolumeclaims", "pods", "services"]);
