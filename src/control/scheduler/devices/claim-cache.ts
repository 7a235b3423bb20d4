/**
 * Caches ResourceClaims, overlaid with allocations that the scheduler has decided but not yet written. Decisions read
 * this cache, so no device is allocated twice. Pure.
 */
import { compareResourceVersions } from "#api/client/index.ts";
import { semanticallyEqual } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { AllocationResult, ResourceClaim, ResourceClaimConsumerReference } from "#api/types/resource.v1.ts";
import type { DeviceUsage } from "./allocator.ts";
import { parseConsumption, type CapacityConsumption } from "./capacity.ts";

interface PendingAllocation {
  readonly consumer: ResourceClaimConsumerReference;
  readonly allocation: AllocationResult;
}

interface DeviceUser {
  readonly claim: string;
  /** Undefined if the claim uses the whole device. */
  readonly share: CapacityConsumption | undefined;
}

/** Claims are keyed by `namespace/name`. */
export class ResourceClaimCache {
  readonly #stored = new Map<string, ResourceClaim>();
  /** Keyed by claim key, then by pod UID. */
  readonly #pending = new Map<string, Map<string, PendingAllocation>>();
  /** Stored claims with their pending allocations applied. */
  readonly #claims = new Map<string, ResourceClaim>();
  readonly #users = new Map<string, readonly DeviceUser[]>();
  readonly #onUsageChange: (device: string) => void;

  /** `onUsageChange` is called for each device that gains or loses a user. */
  constructor(onUsageChange: (device: string) => void) {
    this.#onUsageChange = onUsageChange;
  }

  /**
   * Stores a claim from the API. Ignores older versions, because a write's response can arrive before its watch event.
   */
  put(claim: ResourceClaim): void {
    const key = claimKey(claim);
    const known = this.#stored.get(key);
    const [version = "", latest = ""] = [claim, known].map((each) => each?.metadata.resourceVersion);
    if (known?.metadata.uid === claim.metadata.uid && compareResourceVersions(version, latest) < 0) return;
    this.#stored.set(key, claim);
    this.#update(key);
  }

  delete(claim: ResourceClaim): void {
    const key = claimKey(claim);
    if (this.#stored.get(key)?.metadata.uid !== claim.metadata.uid) return;
    this.#stored.delete(key);
    this.#update(key);
  }

  /** Returns the claim with its pending allocations. */
  claim(key: string): ResourceClaim | undefined {
    return this.#claims.get(key);
  }

  /** Returns the claim as stored in the API, without pending allocations. */
  stored(key: string): ResourceClaim | undefined {
    return this.#stored.get(key);
  }

  /** Records that the pod will use the claim with this allocation, which is either new or equal to the stored one. */
  addPending(pod: Pod, key: string, allocation: AllocationResult): void {
    const { name = "", uid = "" } = pod.metadata;
    const pending = this.#pending.get(key) ?? new Map<string, PendingAllocation>();
    this.#pending.set(key, pending.set(uid, { consumer: { resource: "pods", name, uid }, allocation }));
    this.#update(key);
  }

  pendingFor(uid: string, key: string): AllocationResult | undefined {
    return this.#pending.get(key)?.get(uid)?.allocation;
  }

  /** Call this once the allocation has been written or abandoned. */
  removePending(uid: string, key: string): void {
    const pending = this.#pending.get(key);
    if (!pending?.delete(uid)) return;
    if (pending.size === 0) this.#pending.delete(key);
    this.#update(key);
  }

  /** Returns undefined if the device is free. */
  usageOf(device: string): DeviceUsage | undefined {
    const users = this.#users.get(device);
    return users && { isTaken: users.some((each) => !each.share), shares: users.flatMap((each) => each.share ?? []) };
  }

  #update(key: string): void {
    const old = this.#claims.get(key);
    const claim = withPending(this.#stored.get(key), [...(this.#pending.get(key)?.values() ?? [])]);
    if (claim) this.#claims.set(key, claim);
    else this.#claims.delete(key);
    if (semanticallyEqual(resultsOf(old), resultsOf(claim))) return;
    for (const { id } of devicesOf(old)) {
      const others = (this.#users.get(id) ?? []).filter((each) => each.claim !== key);
      if (others.length > 0) this.#users.set(id, others);
      else this.#users.delete(id);
      this.#onUsageChange(id);
    }
    for (const { id, share } of devicesOf(claim)) {
      this.#users.set(id, [...(this.#users.get(id) ?? []), { claim: key, share }]);
      this.#onUsageChange(id);
    }
  }
}

export function claimKey({ metadata: { namespace, name } }: ResourceClaim): string {
  return `${namespace}/${name}`;
}

function withPending(
  claim: ResourceClaim | undefined,
  pending: readonly PendingAllocation[],
): ResourceClaim | undefined {
  if (!claim || pending.length === 0) return claim;
  const { allocation = pending[0]!.allocation, reservedFor = [] } = claim.status ?? {};
  const known = new Set(reservedFor.map(({ uid }) => uid));
  const added = pending.flatMap(({ consumer }) => (known.has(consumer.uid) ? [] : [consumer]));
  return { ...claim, status: { ...claim.status, allocation, reservedFor: [...reservedFor, ...added] } };
}

const resultsOf = (claim: ResourceClaim | undefined) => claim?.status?.allocation?.devices?.results ?? [];

/** Administrative access does not make a device unavailable to others. */
function devicesOf(claim: ResourceClaim | undefined) {
  return resultsOf(claim)
    .filter((each) => !each.adminAccess)
    .map(({ driver, pool, device, shareID, consumedCapacity }) => ({
      id: `${driver}/${pool}/${device}`,
      share: shareID || consumedCapacity ? parseConsumption(consumedCapacity) : undefined,
    }));
}
