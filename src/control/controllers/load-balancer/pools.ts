/** Validates address pools and allocates their addresses to Services. Pure. */
import type { AddressPool } from "#api/index.ts";
import {
  cidrSize,
  compare,
  formatIp,
  type IpAddress,
  type IpFamily,
  maskedCidr,
  parseCidr,
  parseIp,
} from "#lib/base/index.ts";
import { releasingOwner } from "./ports.ts";

export interface AddressRange {
  readonly family: IpFamily;
  readonly first: bigint;
  readonly last: bigint;
  readonly pool?: string;
}

export interface AddressPoolReport {
  /** Unset if the pool is usable. */
  readonly problem?: { readonly reason: "Invalid" | "Overlaps"; readonly message: string };
}

export interface UsablePools {
  /** In allocation order. */
  readonly ranges: readonly AddressRange[];
  /** Keyed by pool name. */
  readonly reports: ReadonlyMap<string, AddressPoolReport>;
}

/** If two pools overlap, the older one is used. `taken` maps the name of each reserved network to its CIDRs. */
export function usablePools(pools: readonly AddressPool[], taken: ReadonlyMap<string, string>): UsablePools {
  const owners: { readonly name: string; readonly range: AddressRange }[] = [...taken].flatMap(([name, cidrs]) =>
    cidrs.split(",").map((cidr) => ({ name, range: parseAddressRange(cidr)! })),
  );
  const ranges: AddressRange[] = [];
  const reports = new Map<string, AddressPoolReport>();
  for (const { metadata, spec } of pools.toSorted(byAge)) {
    const own = spec.addresses.map((text) => ({ text, range: parseAddressRange(text) }));
    const malformed = own.find(({ range }) => range === undefined);
    const overlap = own
      .flatMap(({ text, range }) => owners.map((owner) => ({ text, range, owner })))
      .find(({ range, owner }) => range !== undefined && overlaps(range, owner.range));
    if (malformed) {
      const message = `${malformed.text} is not a valid address, range or CIDR`;
      reports.set(metadata.name, { problem: { reason: "Invalid", message } });
    } else if (overlap) {
      const message = `${overlap.text} overlaps with ${overlap.owner.name}`;
      reports.set(metadata.name, { problem: { reason: "Overlaps", message } });
    } else {
      reports.set(metadata.name, {});
      for (const { range } of own) {
        ranges.push({ ...range!, pool: metadata.name });
        owners.push({ name: `the pool ${metadata.name}`, range: range! });
      }
    }
  }
  return { ranges, reports };
}

export interface PoolAddressRequest {
  /** The Service's `namespace/name`. */
  readonly service: string;
  readonly createdAt: string;
  /** The address that the Service explicitly requests. */
  readonly requested: string | undefined;
  /** The pool that the Service asks for. */
  readonly pool?: string | undefined;
  /** The Service's current address. */
  readonly held: string | undefined;
  /** Only Services with the same key can share an address. */
  readonly sharingKey?: string | undefined;
}

export type AddressAllocation = { readonly address: string } | { readonly problem: string };

/**
 * Allocates pool addresses. A Service keeps its address for as long as that address is in a pool, and free addresses go
 * to the oldest Services first. A Service that can share an address does so instead of taking a free address.
 *
 * @param listed the addresses in the stored status of any Service
 * @param isUsed reports whether a host already has the address
 * @param conflictOf returns the reason that a Service cannot share the holder's address, if any
 * @param reserved an address that only one Service may have
 */
export function allocatePoolAddresses(
  claims: readonly PoolAddressRequest[],
  ranges: readonly AddressRange[],
  listed: readonly (readonly [address: string, service: string])[],
  isUsed: (address: string) => boolean,
  conflictOf: (service: string, holder: string) => string | undefined,
  reserved?: { readonly address: string; readonly service: string },
): ReadonlyMap<string, AddressAllocation> {
  const byAge = claims.toSorted((a, b) => compare(a.createdAt, b.createdAt) || compare(a.service, b.service));
  const rangesByPool = Map.groupBy(ranges, ({ pool }) => pool);
  const isIn = (among: readonly AddressRange[], text: string) => {
    const address = parseIp(text);
    return address !== undefined && among.some((range) => contains(range, address)) && !isUsed(text);
  };
  const holders = new Map<string, readonly string[]>();
  const addressesByKey = new Map<string | undefined, Set<string>>();
  const grants = new Map<string, AddressAllocation>();
  const grant = ({ service, sharingKey }: PoolAddressRequest, address: string): void => {
    holders.set(address, [...(holders.get(address) ?? []), service]);
    if (sharingKey !== undefined)
      addressesByKey.set(sharingKey, (addressesByKey.get(sharingKey) ?? new Set()).add(address));
    grants.set(service, { address });
  };
  const problemOf = ({ service, pool }: PoolAddressRequest, address: string): string | undefined => {
    if (!isIn(ranges, address)) return `the address ${address} is not in any address pool`;
    if (address === reserved?.address && service !== reserved.service)
      return `the address ${address} is the floating address of the Ingress`;
    // A Service whose pool does not exist keeps its address.
    if (pool !== undefined && !isIn(rangesByPool.get(pool) ?? ranges, address))
      return `the address ${address} is not in the pool ${pool}`;
    for (const holder of holders.get(address) ?? []) {
      const conflict = conflictOf(service, holder);
      if (conflict !== undefined) return `the address ${address} belongs to the Service ${holder}: ${conflict}`;
    }
    return undefined;
  };
  for (const claim of byAge) {
    const { held, requested = held } = claim;
    if (held !== undefined && requested === held && problemOf(claim, held) === undefined) grant(claim, held);
  }
  const releasing = new Map(listed.filter(([address, service]) => !holders.get(address)?.includes(service)));
  const newcomerProblemOf = (claim: PoolAddressRequest, address: string): string | undefined => {
    const owner = releasing.get(address);
    return problemOf(claim, address) ?? (owner && `the address ${address} belongs to ${releasingOwner(owner)}`);
  };
  const isFree = (address: string): boolean =>
    !holders.has(address) && !releasing.has(address) && !isUsed(address) && address !== reserved?.address;
  const free = new Map<string | undefined, Generator<string, undefined>>();
  const allocate = (claim: PoolAddressRequest): AddressAllocation => {
    const { pool, requested, sharingKey } = claim;
    const among = pool === undefined ? ranges : rangesByPool.get(pool);
    if (among === undefined && requested === undefined)
      return { problem: `it asks for the pool ${pool}; create an AddressPool with that name` };
    const shared = [...(addressesByKey.get(sharingKey) ?? [])];
    const address =
      requested ??
      shared.find((each) => !newcomerProblemOf(claim, each)) ??
      free.getOrInsertComputed(pool, () => freeAddresses(among!, isFree)).next().value;
    if (address === undefined)
      return { problem: pool === undefined ? "all address pools are exhausted" : `the pool ${pool} is exhausted` };
    const problem = newcomerProblemOf(claim, address);
    return problem === undefined ? { address } : { problem };
  };
  for (const claim of byAge.filter(({ service }) => !grants.has(service))) {
    const allocation = allocate(claim);
    if ("address" in allocation) grant(claim, allocation.address);
    else grants.set(claim.service, allocation);
  }
  return grants;
}

/** Visits each address once, regardless of the number of Services. */
function* freeAddresses(
  ranges: readonly AddressRange[],
  isFree: (address: string) => boolean,
): Generator<string, undefined> {
  for (const { family, first, last } of ranges) {
    for (let value = first; value <= last; value++) {
      const address = formatIp({ family, value });
      if (isFree(address)) yield address;
    }
  }
  return undefined;
}

export function parseAddressRange(text: string): AddressRange | undefined {
  const cidr = parseCidr(text);
  if (cidr) {
    const first = maskedCidr(cidr).value;
    return { family: cidr.family, first, last: first + cidrSize(cidr) - 1n };
  }
  const [from, to, ...rest] = text.split("-").map(parseIp);
  const end = text.includes("-") ? to : from;
  if (!from || !end || rest.length > 0 || from.family !== end.family || from.value > end.value) return undefined;
  return { family: from.family, first: from.value, last: end.value };
}

const contains = (range: AddressRange, { family, value }: IpAddress): boolean =>
  range.family === family && range.first <= value && value <= range.last;

const overlaps = (a: AddressRange, b: AddressRange): boolean =>
  a.family === b.family && a.first <= b.last && b.first <= a.last;

function byAge(a: AddressPool, b: AddressPool): number {
  const first = a.metadata;
  const second = b.metadata;
  return compare(first.creationTimestamp ?? "", second.creationTimestamp ?? "") || compare(first.name, second.name);
}
