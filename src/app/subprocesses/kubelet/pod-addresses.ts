/** The pod addresses that policies and proxies act on. */
import type { Pod } from "#api/types/core.v1.ts";

/** A finished pod's address may already belong to another pod. */
export function listedAddressesOf({ spec, status }: Pod): readonly string[] {
  const hasOwn = !spec?.hostNetwork && status?.phase !== "Succeeded" && status?.phase !== "Failed";
  return hasOwn ? (status?.podIPs ?? []).map(({ ip }) => ip) : [];
}
