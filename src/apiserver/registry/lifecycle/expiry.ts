/** Store leases for objects that expire. All objects written within a minute share a lease. */
import type { Storage } from "#store/mvcc/index.ts";

const sharedMs = 60_000;

export class TtlLeaseManager {
  readonly #storage: Storage;
  readonly #leases = new Map<number, { readonly grantedMs: number; readonly id: Promise<number> }>();

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  /** Returns a lease that expires after `ttlSeconds`, or up to a minute later. */
  leaseFor(ttlSeconds: number, nowMs: number): Promise<number> {
    const known = this.#leases.get(ttlSeconds);
    if (known !== undefined && nowMs - known.grantedMs < sharedMs && nowMs >= known.grantedMs) return known.id;
    const id = this.#storage.leaseGrant({ ttlSeconds: ttlSeconds + sharedMs / 1000 }).then((lease) => lease.id);
    this.#leases.set(ttlSeconds, { grantedMs: nowMs, id });
    // On failure, the next write requests a new lease.
    id.catch(() => this.#leases.delete(ttlSeconds));
    return id;
  }
}
