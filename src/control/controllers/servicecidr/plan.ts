/** Decides whether a ServiceCIDR is usable, and when a terminating one can be removed. Pure. */
import { parseTime } from "#api/index.ts";
import type { IPAddress, ServiceCIDR } from "#api/types/networking.v1.ts";
import { cidrContains, parseCidr, parseIp } from "#lib/base/index.ts";

/** Delay before removal, because API servers that have not seen the deletion may still allocate from the range. */
const graceMs = 10_000;

export type ServiceCidrState =
  | { readonly type: "ready" }
  /** Some allocated addresses are not covered by any other range. */
  | { readonly type: "in use" }
  | { readonly type: "unused"; readonly removeAfterMs: number };

export interface ServiceCidrInput {
  readonly range: ServiceCIDR;
  readonly others: Iterable<ServiceCIDR>;
  readonly addresses: Iterable<IPAddress>;
  readonly nowMs: number;
}

export function serviceCidrStateOf({ range, others, addresses, nowMs }: ServiceCidrInput): ServiceCidrState {
  const { deletionTimestamp, name } = range.metadata;
  if (deletionTimestamp === undefined) return { type: "ready" };
  const blocksOf = ({ spec }: ServiceCIDR) => (spec?.cidrs ?? []).flatMap((cidr) => parseCidr(cidr) ?? []);
  const own = blocksOf(range);
  const remaining = [...others]
    .filter(({ metadata }) => metadata.name !== name && metadata.deletionTimestamp === undefined)
    .flatMap(blocksOf);
  for (const { metadata } of addresses) {
    const address = parseIp(metadata.name);
    if (!address || !own.some((block) => cidrContains(block, address))) continue;
    if (!remaining.some((block) => cidrContains(block, address))) return { type: "in use" };
  }
  const deletedMs = parseTime(deletionTimestamp) ?? nowMs;
  return { type: "unused", removeAfterMs: Math.max(0, deletedMs + graceMs - nowMs) };
}
