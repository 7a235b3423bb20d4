/**
 * Creates the IPAddresses of Services that have none: those of a cluster of an earlier version, which reserved addresses
 * by keys of their own.
 */
import type { Service } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { CachedObjects } from "../cache/cached-objects.ts";
import { claimPrefix, prefixEnd } from "../registry/keys.ts";
import { addressKey, addressOf } from "../registry/lifecycle/ip-addresses.ts";

const formerClaims = `${claimPrefix}clusterips/`;

export async function adoptServiceAddresses(of: {
  readonly storage: Storage;
  readonly objects: CachedObjects;
  readonly world: World;
}): Promise<void> {
  const { storage, objects, world } = of;
  const { count } = await storage.range({ key: formerClaims, rangeEnd: prefixEnd(formerClaims), countOnly: true });
  if (count === 0) return;
  for (const service of objects.list({ group: "", resource: "services" }, "") as readonly Service[]) {
    for (const address of service.spec?.clusterIPs ?? []) {
      if (address === "" || address === "None") continue;
      const key = addressKey(address);
      await storage.txn({
        compare: [{ key, target: "version", result: "=", value: 0 }],
        success: [{ type: "put", key, value: addressOf(service, address, world) }],
        failure: [],
      });
    }
  }
  await storage.txn({
    compare: [],
    success: [{ type: "delete", key: formerClaims, rangeEnd: prefixEnd(formerClaims) }],
    failure: [],
  });
}
