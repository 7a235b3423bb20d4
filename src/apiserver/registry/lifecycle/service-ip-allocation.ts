/**
 * Allocates ClusterIPs and node ports for Services. Each is claimed by its own key, which is created in the transaction
 * that writes the Service and deleted in the one that releases it. The store's compare guarantees uniqueness, and there
 * is no allocator state to lose or leak. A ClusterIP's key is that of its IPAddress object.
 */
import {
  addressAt,
  type Cidr,
  cidrContainsIpString,
  cidrSize,
  cloneJson,
  equalJson,
  formatCidr,
  type IpFamily,
  type Random,
  type World,
} from "#lib/base/index.ts";
import {
  type Draft,
  internalError,
  invalid,
  invalidValue,
  type ApiError,
  type FieldError,
  type KubeObject,
} from "#api/index.ts";
import type { Service, ServicePort, ServiceSpec } from "#api/types/core.v1.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { nodePortAllocationKey, nodePortAllocationPrefix, prefixEnd } from "../keys.ts";
import { ipAddressKey, ipAddressKeyPrefix, newIpAddressObject } from "./ip-addresses.ts";
import { chooseIpFamilies } from "./service-families.ts";
import type { AllocationClaim, AllocationChanges, LifecycleRules } from "./rules.ts";
import { encodeText } from "../stored.ts";

export interface ServiceLifecycleOptions {
  readonly storage: Storage;
  readonly world: Pick<World, "clock" | "random">;
  /** The cluster's IP families, primary first. */
  readonly families: readonly IpFamily[];
  /** Returns the cluster's ranges, followed by those of additional ServiceCIDRs. */
  readonly clusterIps: () => readonly Cidr[];
  readonly nodePorts: { readonly first: number; readonly last: number };
}

/** Offsets that are never allocated automatically: the network address, the `kubernetes` Service and DNS. */
const reservedOffsets: ReadonlySet<number> = new Set([0, 1, 10]);
/** After this many random picks collide, the used values are read from the store. */
const drawsMax = 4;
/** Maximum number of addresses per range for automatic allocation. Services can request the others explicitly. */
const rangeSizeMax = 2 ** 32;

export function serviceLifecycle(options: ServiceLifecycleOptions): LifecycleRules {
  return {
    group: "",
    plural: "services",
    claim: (next, old, attempt) =>
      new ServiceIpAllocation(options, attempt).of(next as Draft<Service>, old as Draft<Service> | undefined),
    claimsOf: (object) => claimsOf(object as Draft<Service>),
  };
}

class ServiceIpAllocation {
  readonly #options: ServiceLifecycleOptions;
  readonly #attempt: number;
  readonly #take: AllocationClaim[] = [];

  constructor(options: ServiceLifecycleOptions, attempt: number) {
    this.#options = options;
    this.#attempt = attempt;
  }

  async of(next: Draft<Service>, old: Draft<Service> | undefined): Promise<AllocationChanges> {
    const object = cloneJson(next);
    const held = new Set(old === undefined ? [] : claimsOf(old));
    if (object.spec !== undefined) {
      if (!hasSameAddresses(object.spec, old?.spec)) await this.#clusterIps(object, object.spec, held);
      await this.#nodePorts(object, object.spec, held);
    }
    const kept = new Set(claimsOf(object));
    return { take: this.#take, release: [...held].filter((key) => !kept.has(key)), object };
  }

  async #clusterIps(service: Draft<Service>, spec: ServiceSpec, held: ReadonlySet<string>): Promise<void> {
    if (spec.type === "ExternalName") {
      for (const field of ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] as const) delete spec[field];
      return;
    }
    const choice = chooseIpFamilies(spec, this.#options.families);
    if ("errors" in choice) throw invalidService(service, ...choice.errors);
    Object.assign(spec, choice);
    if (spec.clusterIP === "None") return;
    const addresses: string[] = [];
    for (const [index, family] of choice.ipFamilies.entries()) {
      addresses.push(await this.#clusterIp(service, { family, requested: spec.clusterIPs?.[index], held }));
    }
    spec.clusterIP = addresses[0]!;
    spec.clusterIPs = addresses;
  }

  async #clusterIp(
    service: Draft<Service>,
    of: { readonly family: IpFamily; readonly requested: string | undefined; readonly held: ReadonlySet<string> },
  ): Promise<string> {
    const { family, requested, held } = of;
    const ranges = this.#options.clusterIps().filter((range) => range.family === family);
    const address = requested ?? (await this.#freeAddress(ranges));
    if (held.has(ipAddressKey(address))) return address;
    const fail = (why: string) => invalidAddress(service, address, why);
    if (requested !== undefined) checkAddress(ranges, address, fail);
    this.#take.push({
      key: ipAddressKey(address),
      value: newIpAddressObject(service, address, this.#options.world),
      ...(requested === undefined ? {} : { taken: () => fail("provided IP is already allocated") }),
    });
    return address;
  }

  async #nodePorts(service: Draft<Service>, spec: ServiceSpec, held: ReadonlySet<string>): Promise<void> {
    const ports = spec.ports ?? [];
    if (!usesNodePorts(spec)) {
      for (const port of ports) delete port.nodePort;
      delete spec.healthCheckNodePort;
      return;
    }
    const chosen = new Set<number>();
    for (const [index, port] of ports.entries()) {
      const field = `spec.ports[${index}].nodePort`;
      if (port.nodePort) this.#claimPort(service, { port: port.nodePort, field, held, chosen });
    }
    for (const port of ports) {
      if (port.nodePort || !allocatesNodePorts(spec)) continue;
      port.nodePort = sharedPort(ports, port, chosen) ?? (await this.#freePort(chosen));
      if (chosen.has(port.nodePort)) continue;
      chosen.add(port.nodePort);
      this.#claim(service, nodePortAllocationKey(port.nodePort), undefined);
    }
    await this.#healthCheckNodePort(service, spec, held, chosen);
  }

  async #healthCheckNodePort(
    service: Draft<Service>,
    spec: ServiceSpec,
    held: ReadonlySet<string>,
    chosen: Set<number>,
  ): Promise<void> {
    if (spec.type !== "LoadBalancer" || spec.externalTrafficPolicy !== "Local") {
      delete spec.healthCheckNodePort;
      return;
    }
    if (spec.healthCheckNodePort) {
      const field = "spec.healthCheckNodePort";
      return this.#claimPort(service, { port: spec.healthCheckNodePort, field, held, chosen });
    }
    spec.healthCheckNodePort = await this.#freePort(chosen);
    this.#claim(service, nodePortAllocationKey(spec.healthCheckNodePort), undefined);
  }

  #claimPort(
    service: Draft<Service>,
    of: {
      readonly port: number;
      readonly field: string;
      readonly held: ReadonlySet<string>;
      readonly chosen: Set<number>;
    },
  ): void {
    const { port, field, held, chosen } = of;
    const { first, last } = this.#options.nodePorts;
    if (chosen.has(port)) return;
    chosen.add(port);
    if (held.has(nodePortAllocationKey(port))) return;
    const fail = (why: string) => invalidService(service, invalidValue(field, port, why));
    if (port < first || port > last) {
      throw fail(`provided port is not in the valid range. The range of valid ports is ${first}-${last}`);
    }
    this.#claim(service, nodePortAllocationKey(port), () => fail("provided port is already allocated"));
  }

  #claim(service: Draft<Service>, key: string, taken: (() => ApiError) | undefined): void {
    const { namespace = "", name = "" } = service.metadata;
    this.#take.push({ key, value: encodeText(`${namespace}/${name}`), ...(taken ? { taken } : {}) });
  }

  /** Additional ranges are used when the first is full. */
  async #freeAddress(ranges: readonly Cidr[]): Promise<string> {
    if (this.#attempt < drawsMax) {
      const drawn = this.#drawAddress(ranges[0]!, () => true);
      if (drawn !== undefined) return drawn;
    }
    const used = await this.#used(ipAddressKeyPrefix);
    for (const range of ranges) {
      const free = this.#drawAddress(range, (address) => !used.has(address));
      if (free !== undefined) return free;
    }
    throw internalError(new Error("failed to allocate a serviceIP: range is full"));
  }

  /** The low end of the range is reserved for Services that request a specific address, until the rest is exhausted. */
  #drawAddress(range: Cidr, isFree: (address: string) => boolean): string | undefined {
    const { random } = this.#options.world;
    const size = Math.min(Number(cidrSize(range)), rangeSizeMax);
    const last = size - 2;
    const lowerBand = Math.min(Math.max(16, Math.floor(size / 16)), 256);
    const first = lowerBand < last ? lowerBand : 1;
    const isOffsetFree = (offset: number) => !reservedOffsets.has(offset) && isFree(addressAt(range, offset));
    const offset = pick(first, last, isOffsetFree, random) ?? pick(1, first - 1, isOffsetFree, random);
    return offset === undefined ? undefined : addressAt(range, offset);
  }

  async #freePort(chosen: ReadonlySet<number>): Promise<number> {
    const { nodePorts, world } = this.#options;
    const { random } = world;
    const { first, last } = nodePorts;
    if (this.#attempt < drawsMax) {
      const drawn = pick(first, last, (port) => !chosen.has(port), random);
      if (drawn !== undefined) return drawn;
    }
    const used = await this.#used(nodePortAllocationPrefix);
    const port = pick(first, last, (each) => !chosen.has(each) && !used.has(String(each)), random);
    if (port === undefined) throw internalError(new Error("failed to allocate a nodePort: range is full"));
    return port;
  }

  async #used(prefix: string): Promise<ReadonlySet<string>> {
    const { kvs } = await this.#options.storage.range({ key: prefix, rangeEnd: prefixEnd(prefix), keysOnly: true });
    return new Set(kvs.map((kv) => kv.key.slice(prefix.length)));
  }
}

/** Returns the first free number at or after a random one, wrapping around. */
function pick(first: number, last: number, isFree: (value: number) => boolean, random: Random): number | undefined {
  const count = last - first + 1;
  if (count <= 0) return undefined;
  const start = Math.floor(random.float() * count);
  for (let step = 0; step < count; step++) {
    const value = first + ((start + step) % count);
    if (isFree(value)) return value;
  }
  return undefined;
}

/** Ports with the same number and different protocols share a node port. */
function sharedPort(ports: readonly ServicePort[], port: ServicePort, chosen: ReadonlySet<number>): number | undefined {
  const twin = ports.find(
    (each) => each !== port && each.port === port.port && each.protocol !== port.protocol && each.nodePort,
  );
  return twin?.nodePort !== undefined && chosen.has(twin.nodePort) ? twin.nodePort : undefined;
}

const hasSameAddresses = (spec: ServiceSpec, old: ServiceSpec | undefined): boolean =>
  old !== undefined &&
  (["type", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] as const).every((field) =>
    equalJson(spec[field], old[field]),
  );

function usesNodePorts({ type }: ServiceSpec): boolean {
  return type === "NodePort" || type === "LoadBalancer";
}

function allocatesNodePorts(spec: ServiceSpec): boolean {
  return spec.type === "NodePort" || spec.allocateLoadBalancerNodePorts !== false;
}

function claimsOf({ spec }: Draft<Service>): string[] {
  if (spec === undefined) return [];
  const addresses = (spec.clusterIPs ?? []).filter((address) => address !== "None" && address !== "");
  const ports = [...(spec.ports ?? []).map((port) => port.nodePort), spec.healthCheckNodePort];
  return [
    ...addresses.map(ipAddressKey),
    ...new Set(ports.filter((port) => port !== undefined && port > 0).map((port) => nodePortAllocationKey(port!))),
  ];
}

function checkAddress(ranges: readonly Cidr[], address: string, fail: (why: string) => ApiError): void {
  if (ranges.some((range) => cidrContainsIpString(range, address))) return;
  const valid = ranges.map(formatCidr).join(", ");
  throw fail(`the provided IP (${address}) is not in the valid range. The range of valid IPs is ${valid}`);
}

function invalidAddress(service: Draft<Service>, address: string, why: string): ApiError {
  return invalidService(
    service,
    invalidValue("spec.clusterIPs", [address], `failed to allocate IP ${address}: ${why}`),
  );
}

function invalidService(service: KubeObject, ...errors: readonly FieldError[]): ApiError {
  return invalid({ group: "", kind: "Service", name: service.metadata.name ?? "" }, errors);
}
