/** Checks that no lease expires early. A lease may outlive its TTL, because a new leader resets every lease's TTL. */
import type { StoreModel } from "./store-model.ts";
import { assertInvariant } from "./violation.ts";

export interface LeaseRecord {
  readonly id: number;
  readonly ttlSeconds: number;
  /** A key attached to the lease that no client ever deletes. */
  readonly key: string;
  /** Request and response times of each grant or renewal. */
  readonly renewals: { readonly invokedMs: number; readonly returnedMs: number }[];
  /** When a client revoked the lease. */
  revokedMs: number | undefined;
}

/** Allows the leader's clock to run fast by the fraction `clockDriftMax`. Throws Violation. */
export function checkLeases(leases: readonly LeaseRecord[], model: StoreModel, clockDriftMax: number): void {
  const byKey = new Map(leases.map((lease) => [lease.key, lease]));
  for (let revision = 2; revision <= model.last; revision++) {
    for (const { type, kv } of model.events(revision)) {
      const lease = type === "delete" ? byKey.get(kv.key) : undefined;
      if (lease === undefined) continue;
      const endedMs = model.firstMs(revision);
      if (lease.revokedMs !== undefined && lease.revokedMs <= endedMs) continue;
      const shortestMs = (lease.ttlSeconds * 1000) / (1 + clockDriftMax) - 1;
      for (const { invokedMs, returnedMs } of lease.renewals) {
        if (returnedMs > endedMs) continue;
        const livedMs = endedMs - invokedMs;
        assertInvariant(
          livedMs >= shortestMs,
          () =>
            `lease ${lease.id} of ${lease.ttlSeconds} s was kept alive at ${invokedMs.toFixed(1)} ms (answered at ` +
            `${returnedMs.toFixed(1)} ms), and ran out ${livedMs.toFixed(1)} ms later`,
        );
      }
    }
  }
}
