/** Writes allocations and reservations into ResourceClaims. */
import { resourceReferences, type Client } from "#api/client/index.ts";
import { deviceFinalizer, formatTime, isReason, isReservedFor, semanticallyEqual } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { AllocationResult, ResourceClaim } from "#api/types/resource.v1.ts";
import type { World } from "#lib/base/index.ts";
import { claimKey } from "./claim-cache.ts";

/** Conflicts are retried, because drivers and the ResourceClaim controller also write to claims. */
const attemptsMax = 5;

export class ResourceClaimWriter {
  readonly #client: Client;
  readonly #world: World;

  constructor(client: Client, world: World) {
    this.#client = client;
    this.#world = world;
  }

  /** Writes the allocation, reserves the claim for the pod, and returns the updated claim. */
  async allocate(stored: ResourceClaim, pod: Pod, allocation: AllocationResult): Promise<ResourceClaim> {
    let claim = stored;
    for (let attempt = 1; ; attempt++) {
      if (claim.metadata.deletionTimestamp) throw new Error(`claim ${claimKey(claim)} got deleted in the meantime`);
      const current = claim.status?.allocation;
      if (current && !hasSameDevices(current, allocation)) {
        throw new Error(`claim ${claimKey(claim)} got allocated elsewhere in the meantime`);
      }
      if (current && isReservedFor(claim, pod)) return claim;
      try {
        return await this.#writeStatus(await this.#addFinalizer(claim), pod, current ?? allocation);
      } catch (error) {
        if (!isReason(error, "Conflict") || attempt === attemptsMax) throw error;
        claim = await this.#client.get(resourceReferences.resourceClaims, targetOf(claim));
      }
    }
  }

  /** Removes the pod's reservation. Never rejects. */
  async unreserve(claim: ResourceClaim, { metadata: { uid } }: Pod): Promise<void> {
    const reservedFor = [{ $patch: "delete", uid }];
    const patch = { metadata: { uid: claim.metadata.uid }, status: { reservedFor } };
    await this.#client
      .patch(resourceReferences.resourceClaims, targetOf(claim), patch, { type: "strategic", subresource: "status" })
      .catch((error: unknown) => this.#onError(error, "failed to remove a ResourceClaim reservation"));
  }

  /** Removes the allocation, unless the claim has changed since this version. Never rejects. */
  async deallocate(claim: ResourceClaim): Promise<void> {
    await this.#client
      .update(resourceReferences.resourceClaims, { ...claim, status: {} }, { subresource: "status" })
      .catch((error: unknown) => this.#onError(error, "failed to deallocate a ResourceClaim"));
  }

  /** The finalizer keeps the claim until its devices are released. */
  async #addFinalizer(claim: ResourceClaim): Promise<ResourceClaim> {
    const { finalizers = [], uid, resourceVersion } = claim.metadata;
    if (finalizers.includes(deviceFinalizer)) return claim;
    const patch = { metadata: { uid, resourceVersion, finalizers: [...finalizers, deviceFinalizer] } };
    return this.#client.patch(resourceReferences.resourceClaims, targetOf(claim), patch, { type: "merge" });
  }

  #writeStatus(claim: ResourceClaim, pod: Pod, allocation: AllocationResult): Promise<ResourceClaim> {
    const { name = "", uid = "" } = pod.metadata;
    const reservedFor = [...(claim.status?.reservedFor ?? []), { resource: "pods", name, uid }];
    const allocationTimestamp = allocation.allocationTimestamp ?? formatTime(this.#world.clock.now());
    const status = { ...claim.status, allocation: { ...allocation, allocationTimestamp }, reservedFor };
    return this.#client.update(resourceReferences.resourceClaims, { ...claim, status }, { subresource: "status" });
  }

  #onError(error: unknown, message: string): void {
    if (!isReason(error, "NotFound", "Conflict")) this.#world.log.warn(message, { error });
  }
}

function hasSameDevices(a: AllocationResult, b: AllocationResult): boolean {
  const names = ({ devices }: AllocationResult) =>
    devices?.results?.map(({ driver, pool, device, shareID }) => [driver, pool, device, shareID]);
  return semanticallyEqual(names(a), names(b));
}

function targetOf({ metadata: { name, namespace } }: ResourceClaim) {
  return { name, namespace };
}
