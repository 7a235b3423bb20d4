/**
 * Allocates devices to claims on one node (KEP-4381), using a depth-first search over requests and devices that stops
 * at the first solution. Pure.
 */
import { tolerates } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type {
  AllocationResult,
  DeviceClass,
  DeviceSubRequest,
  DeviceTaint,
  DeviceToleration,
  ExactDeviceRequest,
  ResourceClaim,
} from "#api/types/resource.v1.ts";
import { allocationResult } from "./allocation-result.ts";
import { capacityConsumptionOf, hasCapacityFor, type CapacityConsumption } from "./capacity.ts";
import { satisfiesDeviceConstraint } from "./constraints.ts";
import type { DevicePool, NodeDevicePool, PooledDevice } from "./pools.ts";
import { matchDeviceSelectors } from "./selectors.ts";
import type { SelectedDevice, DeviceRequestOption } from "./selected-device.ts";

export interface DeviceInput {
  readonly poolsAt: (node: Node) => readonly NodeDevicePool[];
  readonly deviceClass: (name: string) => DeviceClass | undefined;
  readonly usageOf: (device: string) => DeviceUsage | undefined;
}

export interface DeviceUsage {
  /** The device is allocated exclusively to one claim. */
  readonly isTaken: boolean;
  /** The capacity consumed by each claim that shares the device. */
  readonly shares: readonly CapacityConsumption[];
}

export const cannotAllocateReason = "cannot allocate all claims";

/** Upstream's limit on devices per claim. */
const resultsMax = 32;
/** Bounds the search, because proving that constraints are unsatisfiable can take exponential time. */
const stepsMax = 50_000;

/** Aborts the search: the claims cannot be allocated on this node, regardless of which devices are free. */
class AllocationError extends Error {
  override readonly name = "AllocationError";
}

/** Returns one result per claim, in order, or the reason that the claims cannot be allocated on this node. */
export function allocateDevices(
  claims: readonly ResourceClaim[],
  node: Node,
  input: DeviceInput,
): readonly AllocationResult[] | string {
  const pools = input.poolsAt(node);
  let picked: readonly SelectedDevice[] | undefined;
  try {
    const requests = claims.map((claim) => optionsOf(claim, pools, input));
    picked = new Search(claims, requests, input).run();
  } catch (error) {
    if (error instanceof AllocationError) return error.message;
    throw error;
  }
  if (picked) {
    return claims.map((claim, at) => {
      const own = picked.filter((each) => each.claim === at);
      return allocationResult(claim, own, node.metadata.name);
    });
  }
  const hasInvalid = pools.some(({ pool }) => pool.problem === "invalid");
  return hasInvalid ? "invalid resource pools were encountered" : cannotAllocateReason;
}

const isShared = ({ device }: PooledDevice): boolean => device.allowMultipleAllocations ?? false;

/** Returns the options of each request, in order of preference. */
function optionsOf(
  { metadata: { namespace, name }, spec }: ResourceClaim,
  pools: readonly NodeDevicePool[],
  input: DeviceInput,
): readonly (readonly DeviceRequestOption[])[] {
  const claimName = `claim ${namespace}/${name}`;
  const requests = (spec?.devices?.requests ?? []).map(({ name: request, exactly, firstAvailable = [] }) => {
    const where = (own: string) => `${claimName}, request ${own}`;
    if (exactly) return [prepareOption(exactly, [request], where(request), pools, input)];
    return firstAvailable.map((each) => {
      const own = `${request}/${each.name}`;
      return prepareOption(each, [own, request], where(own), pools, input);
    });
  });
  const least = requests.reduce((sum, options) => sum + Math.min(...options.map(({ count }) => count)), 0);
  if (least > resultsMax) {
    throw new AllocationError(
      `${claimName}: number of requested devices ${least} exceeds the claim limit of ${resultsMax}`,
    );
  }
  return requests;
}

function prepareOption(
  ask: ExactDeviceRequest | DeviceSubRequest,
  names: readonly string[],
  where: string,
  pools: readonly NodeDevicePool[],
  input: DeviceInput,
): DeviceRequestOption {
  const className = ask.deviceClassName;
  const deviceClass = input.deviceClass(className);
  if (!deviceClass) throw new AllocationError(`${where}: device class ${className} does not exist`);
  const known = new Map<PooledDevice, CapacityConsumption | undefined>();
  const suits = (device: PooledDevice) => {
    if (!known.has(device)) known.set(device, look(device));
    return known.get(device);
  };
  const look = (device: PooledDevice) => {
    const byClass = matchDeviceSelectors(deviceClass.spec?.selectors, device);
    if (typeof byClass === "string") throw new AllocationError(`${where}: class ${className}: ${byClass}`);
    const byRequest = byClass && matchDeviceSelectors(ask.selectors, device);
    if (typeof byRequest === "string") throw new AllocationError(`${where}: ${byRequest}`);
    return byRequest ? capacityConsumptionOf(device.device, ask.capacity) : undefined;
  };
  const takesAll = ask.allocationMode === "All";
  const option = { name: names[0]!, names, ask, deviceClass, takesAll, suits };
  const devices = pools.flatMap((each) => (each.pool.problem ? [] : each.devices));
  if (!takesAll) return { ...option, devices, count: Number(ask.count ?? 1) };
  // The number of devices is unknown while a pool has a problem.
  const unknown = pools.find(({ pool }) => pool.problem)?.pool;
  if (unknown) {
    throw new AllocationError(
      `${where}: asks for all devices, but resource pool ${unknown.id} is ${unknown.problem === "invalid" ? "currently invalid" : "currently being updated"}`,
    );
  }
  const all = devices.filter((device) => {
    const consumption = suits(device);
    return consumption && hasCapacityFor(device.device, input.usageOf(device.id)?.shares ?? [], consumption);
  });
  return { ...option, devices: all, count: all.length };
}

class Search {
  readonly #claims: readonly ResourceClaim[];
  readonly #requests: readonly (readonly (readonly DeviceRequestOption[])[])[];
  readonly #input: DeviceInput;
  readonly #picked: SelectedDevice[] = [];
  /** Each pool's counters that remain after existing allocations. */
  readonly #counters = new Map<DevicePool, Map<string, bigint>>();
  #steps = 0;

  constructor(
    claims: readonly ResourceClaim[],
    requests: readonly (readonly (readonly DeviceRequestOption[])[])[],
    input: DeviceInput,
  ) {
    this.#claims = claims;
    this.#requests = requests;
    this.#input = input;
  }

  run(): readonly SelectedDevice[] | undefined {
    return this.#fillFrom(0, 0) ? this.#picked : undefined;
  }

  /** Allocates this request and all after it. */
  #fillFrom(claim: number, request: number): boolean {
    const requests = this.#requests[claim];
    if (!requests) return true;
    const options = requests[request];
    if (!options) return this.#fillFrom(claim + 1, 0);
    return options.some((option) => {
      // A request for all devices needs at least one.
      return option.count > 0 && this.#pickFrom(option, 0, { claim, request, missing: option.count });
    });
  }

  /** Picks the missing devices of an option, from index `first` on, and then allocates the requests after it. */
  #pickFrom(
    option: DeviceRequestOption,
    first: number,
    at: { readonly claim: number; readonly request: number; readonly missing: number },
  ): boolean {
    const { claim, request, missing } = at;
    if (missing === 0) return this.#fillFrom(claim, request + 1);
    if (this.#countOf(claim) + missing > resultsMax) return false;
    for (let index = first; index < option.devices.length; index++) {
      if (++this.#steps > stepsMax) throw new AllocationError("timed out trying to allocate devices");
      const device = option.devices[index]!;
      // Check this first, so that a selector error on a device that is already taken does not fail the allocation.
      const consumption = this.#isTaken(device, option, claim) ? undefined : option.suits(device);
      const picked = consumption && { claim, option, device, consumption };
      if (picked && this.#canPick(picked)) {
        this.#picked.push(picked);
        if (this.#pickFrom(option, index + 1, { claim, request, missing: missing - 1 })) return true;
        this.#picked.pop();
      }
      if (option.takesAll) return false;
    }
    return false;
  }

  #countOf(claim: number): number {
    return this.#picked.filter((each) => each.claim === claim).length;
  }

  /** Admin access may use devices that are in use, but one claim never gets the same device twice. */
  #isTaken(device: PooledDevice, { ask }: DeviceRequestOption, claim: number): boolean {
    const same = isShared(device) ? [] : this.#picked.filter((each) => each.device === device);
    if (ask.adminAccess) return same.some((each) => each.claim === claim);
    return same.length > 0 || (this.#input.usageOf(device.id)?.isTaken ?? false);
  }

  #canPick(next: SelectedDevice): boolean {
    const { claim, option, device } = next;
    if (!this.#hasCapacity(next) || hasUntoleratedTaint(device.device.taints, option.ask.tolerations)) return false;
    const { metadata, spec } = this.#claims[claim]!;
    const { constraints = [] } = spec?.devices ?? {};
    if (constraints.length === 0) return true;
    const others = this.#picked.filter((each) => each.claim === claim).map(forConstraint);
    if (constraints.every((each) => satisfiesDeviceConstraint(each, others, forConstraint(next)))) return true;
    if (!option.takesAll) return false;
    const where = `claim ${metadata.namespace}/${metadata.name}, request ${option.name}`;
    throw new AllocationError(
      `${where}: cannot add device ${device.id} because a claim constraint would not be satisfied`,
    );
  }

  /** Returns whether capacity and counters suffice. */
  #hasCapacity({ device, consumption }: SelectedDevice): boolean {
    if (isShared(device)) {
      const same = this.#picked.filter((each) => each.device === device);
      const shares = [...(this.#input.usageOf(device.id)?.shares ?? []), ...same.map((each) => each.consumption)];
      if (!hasCapacityFor(device.device, shares, consumption)) return false;
      if (shares.length > 0) return true;
    }
    return device.consumes.size === 0 || this.#hasCounters(device);
  }

  /** Counters model devices that share hardware, such as a GPU and its partitions. */
  #hasCounters(device: PooledDevice): boolean {
    const { pool } = device;
    let left = this.#counters.get(pool);
    if (!left) {
      left = new Map(pool.counters);
      const used = pool.devices.filter(({ id }) => this.#input.usageOf(id));
      for (const [key, amount] of used.flatMap((each) => [...each.consumes])) left.set(key, left.get(key)! - amount);
      this.#counters.set(pool, left);
    }
    const picked = this.#picked.flatMap((each) => (each.device.pool === pool ? [each.device] : []));
    const taken = [...new Set([...picked, device])];
    return [...left].every(([key, amount]) => {
      return taken.reduce((sum, each) => sum + (each.consumes.get(key) ?? 0n), 0n) <= amount;
    });
  }
}

const forConstraint = ({ option, device }: SelectedDevice) => ({ names: option.names, device });

function hasUntoleratedTaint(
  taints: readonly DeviceTaint[] = [],
  tolerations: readonly DeviceToleration[] = [],
): boolean {
  return taints.some((taint) => {
    return taint.effect !== "None" && !tolerations.some((each) => tolerates(each, taint));
  });
}
