/**
 * Charges evictions to PodDisruptionBudgets. The transaction that deletes the pod also updates its budget, so both
 * happen or neither does, based on the state of the store at that revision.
 */
import { evictOneAtATimeAnnotation } from "#api/application/index.ts";
import {
  controllerOf,
  internalError,
  isConditionTrue,
  isNodeReady,
  selectorFromLabelSelector,
  selectorMatches,
  tooManyRequests,
  type KubeObject,
  type ResourceDefinition,
} from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { KeyedLock } from "#lib/base/index.ts";
import type { KeyValue, Storage } from "#store/mvcc/index.ts";
import { isUnhealthyPodExempt, canIgnorePdb, decrementDisruptionBudget } from "./disruption-rules.ts";
import { awaitsReplacement } from "./eviction-pace.ts";
import { mapStorageErrors } from "../errors.ts";
import { namespacePrefix, objectKey, prefixEnd, resourcePrefix } from "../keys.ts";
import { noReservation, type Reservation } from "./rules.ts";
import { encodeStoredObject } from "../stored.ts";
import type { ApiScheme } from "../scheme.ts";

interface Stored<T> {
  readonly kv: KeyValue;
  readonly object: T;
}

/** etcd allows 128 comparisons in a transaction. */
const guardsMax = 100;
/** The length of the random suffix of a generated name. */
const suffixLength = 5;

export class DisruptionBudgets {
  readonly #storage: Storage;
  readonly #versions: ApiScheme;
  readonly #nodes: () => readonly Node[];
  /** One lock per budget or ReplicaSet, so that evictions on this server do not conflict with each other. */
  readonly #locks = new KeyedLock();

  constructor(storage: Storage, versions: ApiScheme, nodes: () => readonly Node[]) {
    this.#nodes = nodes;
    this.#storage = storage;
    this.#versions = versions;
  }

  /** Rejects with TooManyRequests if the pod's budget allows no more disruptions. */
  async reserve(pod: Pod, nowMs: number): Promise<Reservation> {
    const definition = this.#versions.find({ group: "policy", version: "v1", resource: "poddisruptionbudgets" });
    if (definition === undefined || canIgnorePdb(pod)) return noReservation;
    const prefix = namespacePrefix(resourcePrefix(definition), pod.metadata.namespace ?? "");
    const all = await this.#read<PodDisruptionBudget>(definition, { key: prefix, rangeEnd: prefixEnd(prefix) });
    const [found, another] = all.filter(({ object }) => selects(object, pod));
    if (found === undefined) return this.#pace(pod, nowMs);
    if (another !== undefined) {
      const why = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
      throw internalError(new Error(why));
    }
    const { key } = found.kv;
    const release = await this.#locks.acquire(key);
    try {
      const [current] = await this.#read<PodDisruptionBudget>(definition, { key });
      // The budget was deleted while this eviction waited for the lock.
      if (current === undefined) return { ...noReservation, release };
      const { kv, object: budget } = current;
      const guards = [isUnchanged(kv)];
      if (isUnhealthyPodExempt(budget, pod)) return { guards, ops: [], release };
      const spent = this.#versions.toStored(definition, decrementDisruptionBudget(budget, pod, nowMs) as KubeObject);
      return { guards, ops: [{ type: "put", key, value: encodeStoredObject(spent) }], release };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Applies `evictOneAtATimeAnnotation` to a pod without a budget. */
  async #pace(pod: Pod, nowMs: number): Promise<Reservation> {
    const { namespace = "", name = "", annotations } = pod.metadata;
    const owner = controllerOf(pod);
    if (annotations?.[evictOneAtATimeAnnotation] !== "true" || owner?.kind !== "ReplicaSet") return noReservation;
    const isOpen = (node: Node) => isNodeReady(node) && !node.spec?.unschedulable;
    if (!isConditionTrue(pod.status?.conditions, "Ready") || !this.#nodes().some(isOpen)) return noReservation;
    const replicaSets = this.#versions.find({ group: "apps", version: "v1", resource: "replicasets" })!;
    const pods = this.#versions.find({ group: "", version: "v1", resource: "pods" })!;
    const key = objectKey(resourcePrefix(replicaSets), { namespace, name: owner.name });
    const prefix = namespacePrefix(resourcePrefix(pods), namespace) + name.slice(0, -suffixLength);
    const release = await this.#locks.acquire(key);
    try {
      const [replicaSet] = await this.#read<ReplicaSet>(replicaSets, { key });
      if (replicaSet?.object.metadata.uid !== owner.uid) return { ...noReservation, release };
      const named = await this.#read<Pod>(pods, { key: prefix, rangeEnd: prefixEnd(prefix) });
      const replicas = named.filter(({ object }) => controllerOf(object)?.uid === owner.uid);
      if (
        awaitsReplacement(
          pod,
          replicaSet.object,
          replicas.map(({ object }) => object),
          nowMs,
        )
      ) {
        throw tooManyRequests("Cannot evict pod before the replacement of another replica is ready.", 0);
      }
      // Another server may be evicting one of the other replicas.
      const running = replicas.filter(({ object }) => !canIgnorePdb(object)).slice(0, guardsMax);
      return { guards: running.map(({ kv }) => isUnchanged(kv)), ops: [], release };
    } catch (error) {
      release();
      throw error;
    }
  }

  async #read<T>(
    definition: ResourceDefinition,
    range: { readonly key: string; readonly rangeEnd?: string },
  ): Promise<readonly Stored<T>[]> {
    const of = { group: definition.group, resource: definition.plural };
    const { kvs } = await mapStorageErrors(of, "list", this.#storage.range(range));
    return kvs.map((kv) => {
      const object = this.#versions.decode(definition, { value: kv.value, revision: kv.modRevision });
      return { kv, object: object as T };
    });
  }
}

const isUnchanged = ({ key, modRevision }: KeyValue) =>
  ({ key, target: "modRevision", result: "=", value: modRevision }) as const;

/** An empty selector selects every pod, a missing one none. */
function selects({ spec }: PodDisruptionBudget, { metadata }: Pod): boolean {
  return spec?.selector !== undefined && selectorMatches(selectorFromLabelSelector(spec.selector), metadata.labels);
}
