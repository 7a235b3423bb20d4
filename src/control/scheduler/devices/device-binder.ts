/** Allocates devices to the ResourceClaims of a pod once its node is chosen, and waits until the devices are ready. */
import type { Client, InformerSet } from "#api/client/index.ts";
import {
  deviceClassForResource,
  deviceResources,
  hasResourceClaims,
  isReservedFor,
  resourceClaimKeys,
} from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { AllocationResult, ResourceClaim } from "#api/types/resource.v1.ts";
import type { World } from "#lib/base/index.ts";
import { InformerWaiters } from "../state/informer-waiters.ts";
import type { NodeInfo } from "../state/node-info.ts";
import { areDevicesReady } from "./binding-conditions.ts";
import { claimKey } from "./claim-cache.ts";
import { ResourceClaimWriter } from "./claim-writer.ts";
import { createNodeAllocator, areResourceClaimsCreated, resourceClaimsOf, type DeviceLister } from "./claims.ts";
import { DeviceState, type DeviceHandlers } from "./device-state.ts";

/** Upstream's bindingTimeout. */
const readyTimeoutMs = 600_000;

export class DeviceBinder {
  readonly #world: World;
  readonly #state: DeviceState;
  readonly #writer: ResourceClaimWriter;
  readonly #isCounted: (resource: string) => boolean;
  readonly #waits: InformerWaiters;

  constructor(
    options: DeviceHandlers & {
      readonly client: Client;
      readonly world: World;
      readonly informers: InformerSet;
      /** Reports whether nodes advertise this extended resource through a device plugin. */
      readonly isCounted: (resource: string) => boolean;
    },
  ) {
    this.#world = options.world;
    this.#state = new DeviceState(options.informers, options);
    this.#writer = new ResourceClaimWriter(options.client, options.world);
    this.#isCounted = options.isCounted;
    this.#waits = new InformerWaiters(options.world.clock);
  }

  get lister(): DeviceLister {
    return this.#state.lister;
  }

  /**
   * Reports whether some of the pod's claims have yet to be created by the ResourceClaim controller or to appear in the
   * informer.
   */
  isAwaitingClaims(pod: Pod): boolean {
    const classes = [...this.#state.classes.list()];
    const isOfClass = (name: string) => deviceClassForResource(name, classes) && !this.#isCounted(name);
    if (classes.length > 0 && deviceResources(pod).some(isOfClass)) return true;
    if (!hasResourceClaims(pod)) return false;
    const { resourceClaimStatuses = [], extendedResourceClaimStatus: extended } = pod.status ?? {};
    const created = [...resourceClaimStatuses, ...(extended ? [extended] : [])];
    const isMissing = (name = "") => name !== "" && !this.#state.cache.stored(`${pod.metadata.namespace}/${name}`);
    return !areResourceClaimsCreated(pod) || created.some(({ resourceClaimName }) => isMissing(resourceClaimName));
  }

  /** Chooses the devices and marks them as allocated. Call this right after the scheduling decision. */
  reserve(pod: Pod, { node }: NodeInfo): void {
    if (!hasResourceClaims(pod)) return;
    const { lister, cache } = this.#state;
    const allocations = createNodeAllocator(resourceClaimsOf(pod, lister), lister)(node!);
    // `bind` will report the failure.
    if (typeof allocations === "string") return;
    for (const [at, key] of resourceClaimKeys(pod).entries()) {
      cache.addPending(pod, key, withShareIds(allocations[at]!, this.#world));
    }
  }

  /** Writes the allocations and waits until the devices are ready. */
  async bind(pod: Pod): Promise<void> {
    await Promise.all(resourceClaimKeys(pod).map((key) => this.#bindClaim(pod, key)));
  }

  /** Undoes `reserve`, and `bind` unless the pod is bound. Never rejects. */
  async release(pod: Pod, { isBound }: { readonly isBound: boolean }): Promise<void> {
    const { cache } = this.#state;
    const writes = resourceClaimKeys(pod).map(async (key) => {
      cache.removePending(pod.metadata.uid, key);
      const claim = cache.stored(key);
      if (!isBound && claim && isReservedFor(claim, pod)) await this.#writer.unreserve(claim, pod);
    });
    await Promise.all(writes);
  }

  /** Deallocates an unused claim. Never rejects. */
  async deallocate(claim: ResourceClaim): Promise<void> {
    const stored = this.#state.cache.stored(claimKey(claim));
    if (stored) await this.#writer.deallocate(stored);
  }

  /** Cancels all waits for devices. */
  stop(): void {
    this.#waits.stop();
  }

  async #bindClaim(pod: Pod, key: string): Promise<void> {
    const { cache, claims } = this.#state;
    const uid = pod.metadata.uid;
    const allocation = cache.pendingFor(uid, key);
    if (!allocation) throw new Error(`no devices were found for claim ${key}`);
    const stored = cache.stored(key);
    if (!stored) throw new Error(`claim ${key} got deleted in the meantime`);
    const claim = await this.#writer.allocate(stored, pod, allocation);
    // Do not put a claim back into the cache if the informer has already seen its deletion, because no later event
    // would remove the claim again.
    if (claims.get(key)?.metadata.uid === claim.metadata.uid) cache.put(claim);
    cache.removePending(uid, key);
    if (areDevicesReady(claim) === true) return;
    try {
      await this.#untilReady(key);
    } catch (error) {
      // The next attempt may find other devices.
      await this.deallocate(claim);
      throw error;
    }
  }

  /** Rejects if the devices cannot become ready, or take too long. */
  #untilReady(key: string): Promise<void> {
    const { cache, claims } = this.#state;
    const check = () => {
      // The informer may not show the allocation yet.
      const claim = cache.stored(key);
      const readiness = claim ? areDevicesReady(claim) : "the claim has been deleted";
      if (typeof readiness === "string") throw new Error(`device binding failed: ${readiness}`);
      return readiness;
    };
    return this.#waits.until(claims, { check, timeoutMs: readyTimeoutMs, timeout: "device binding timeout" });
  }
}

/** Assigns a unique ID to each device share. */
function withShareIds(allocation: AllocationResult, { random }: World): AllocationResult {
  const { results = [], ...rest } = allocation.devices ?? {};
  if (!results.some(({ consumedCapacity, shareID }) => consumedCapacity && !shareID)) return allocation;
  const named = results.map((each) => (each.consumedCapacity ? { shareID: random.uuid(), ...each } : each));
  return { ...allocation, devices: { ...rest, results: named } };
}
