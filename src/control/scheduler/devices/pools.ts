/**
 * Device pools, built from drivers' ResourceSlices. Only a pool's newest generation is used, and only once all its
 * slices exist. Pure.
 */
import { nodePredicateFromSelector, parseQuantity, type NodePredicate } from "#api/index.ts";
import type { Node, NodeSelector } from "#api/types/core.v1.ts";
import type { Counter, Device, ResourceSlice } from "#api/types/resource.v1.ts";
import { compareNumbers } from "#lib/base/index.ts";

/** Counter values in nano-units, by `set/name`. */
export type CounterAmounts = ReadonlyMap<string, bigint>;

export interface PooledDevice {
  /** `driver/pool/device`. */
  readonly id: string;
  readonly driver: string;
  readonly pool: DevicePool;
  readonly device: Device;
  readonly location: DeviceLocation;
  /** Position within the pool. */
  readonly index: number;
  /** The pool counters that this device consumes. */
  readonly consumes: CounterAmounts;
}

/** The nodes that can access a device. If no field is set, no node can. */
export interface DeviceLocation {
  readonly nodeName?: string;
  readonly nodeSelector?: NodeSelector;
  readonly allNodes?: boolean;
}

/** A pool's devices that one node can access. */
export interface NodeDevicePool {
  readonly pool: DevicePool;
  readonly devices: readonly PooledDevice[];
}

export class DevicePool {
  /** `driver/pool`. */
  readonly id: string;
  /** Set if none of the pool's devices can be allocated. */
  readonly problem: "updating" | "invalid" | undefined;
  readonly devices: readonly PooledDevice[];
  readonly counters: CounterAmounts;
  /** Some devices must be prepared before a pod can be bound (KEP-5007). */
  readonly isRemote: boolean;
  /** The pool has counters and is missing slices, which could contain devices for any node. */
  readonly isIncomplete: boolean;
  /** Node-local devices, by node name. */
  readonly #local = new Map<string, PooledDevice[]>();
  readonly #shared: { readonly device: PooledDevice; readonly isReachable: NodePredicate }[] = [];

  constructor(id: string, slices: readonly ResourceSlice[]) {
    this.id = id;
    const generation = slices
      .map(({ spec }) => spec.pool.generation)
      .sort(compareNumbers)
      .at(-1);
    const newest = slices.filter(({ spec }) => spec.pool.generation === generation);
    this.devices = newest.flatMap((slice) => this.#devicesOf(slice)).map((each, index) => ({ ...each, index }));
    const sets = newest.flatMap(({ spec }) => spec.sharedCounters ?? []);
    this.counters = new Map(sets.flatMap(({ name, counters = {} }) => amountsOf(name, counters)));
    const isComplete = newest.length === newest[0]!.spec.pool.resourceSliceCount;
    this.problem = isComplete ? (this.#isValid ? undefined : "invalid") : "updating";
    this.isRemote = this.devices.some(({ device }) => device.bindingConditions !== undefined);
    this.isIncomplete = !isComplete && sets.length > 0;
    for (const device of this.devices) this.#locate(device);
  }

  /** Names of the nodes that have node-local devices. */
  get nodeNames(): Iterable<string> {
    return this.#local.keys();
  }

  /** Whether a change can affect nodes other than `nodeNames`. */
  get isShared(): boolean {
    return this.#shared.length > 0 || this.isIncomplete;
  }

  devicesAt(node: Node): readonly PooledDevice[] {
    const local = this.#local.get(node.metadata.name) ?? [];
    if (!this.isShared) return local;
    const shared = this.#shared.flatMap(({ device, isReachable }) => (isReachable(node) ? [device] : []));
    return [...local, ...shared].sort((a, b) => a.index - b.index);
  }

  /** A pool is valid if its device names are unique and all counters that its devices consume exist. */
  get #isValid(): boolean {
    const names = new Set(this.devices.map(({ id }) => id));
    const areCounted = this.devices.every(({ consumes }) =>
      [...consumes.keys()].every((key) => this.counters.has(key)),
    );
    return names.size === this.devices.length && areCounted;
  }

  #devicesOf({ spec }: ResourceSlice): readonly Omit<PooledDevice, "index">[] {
    return (spec.devices ?? []).map((device) => ({
      id: `${this.id}/${device.name}`,
      driver: spec.driver,
      pool: this,
      device,
      location: spec.perDeviceNodeSelection ? device : spec,
      consumes: new Map(
        (device.consumesCounters ?? []).flatMap(({ counterSet, counters = {} }) => amountsOf(counterSet, counters)),
      ),
    }));
  }

  #locate(device: PooledDevice): void {
    const { nodeName, nodeSelector: selector, allNodes } = device.location;
    if (nodeName) {
      const there = this.#local.get(nodeName);
      if (there) there.push(device);
      else this.#local.set(nodeName, [device]);
    } else if (allNodes) this.#shared.push({ device, isReachable: () => true });
    else if (selector) this.#shared.push({ device, isReachable: nodePredicateFromSelector(selector) });
  }
}

function amountsOf(set: string, counters: Readonly<Record<string, Counter>>): readonly (readonly [string, bigint])[] {
  return Object.entries(counters).map(([name, { value }]) => [`${set}/${name}`, parseQuantity(value).nanos] as const);
}

const none: ReadonlySet<string> = new Set();

/** After more changes than this, all nodes count as changed. */
const changesMax = 10_000;

export interface DeviceChanges {
  /** Nodes whose devices or device usage may have changed. Undefined means all nodes. */
  readonly names: readonly string[] | undefined;
  readonly mark: number;
}

/** All pools, updated incrementally from slices. */
export class DevicePools {
  readonly #slices = new Map<string, Map<string, ResourceSlice>>();
  readonly #pools = new Map<string, DevicePool>();
  readonly #byNode = new Map<string, Set<string>>();
  readonly #shared = new Set<string>();
  /** Pools to rebuild because their slices changed. */
  readonly #stale = new Set<string>();
  /** Log of nodes whose devices changed, oldest first. `#forgotten` counts the earlier entries that were dropped. */
  #changed: string[] = [];
  #forgotten = 0;

  put(slice: ResourceSlice): void {
    const id = poolOf(slice);
    const slices = this.#slices.get(id) ?? new Map<string, ResourceSlice>();
    this.#slices.set(id, slices.set(slice.metadata.name, slice));
    this.#stale.add(id);
  }

  delete(slice: ResourceSlice): void {
    const id = poolOf(slice);
    const slices = this.#slices.get(id);
    slices?.delete(slice.metadata.name);
    if (slices?.size === 0) this.#slices.delete(id);
    this.#stale.add(id);
  }

  /** Returns the pools that this node can access, in a stable order. Pools whose devices need preparation come last. */
  at(node: Node): readonly NodeDevicePool[] {
    this.#refresh();
    const ids = (this.#byNode.get(node.metadata.name) ?? none).union(this.#shared);
    const pools = [...ids].sort().map((id) => {
      const pool = this.#pools.get(id)!;
      return { pool, devices: pool.devicesAt(node) };
    });
    return pools
      .filter(({ pool, devices }) => devices.length > 0 || pool.isIncomplete)
      .sort((a, b) => Number(isRemote(a)) - Number(isRemote(b)));
  }

  /** `mark` is the value returned by the previous call, or 0. */
  changesSince(mark: number): DeviceChanges {
    this.#refresh();
    const names = mark < this.#forgotten ? undefined : this.#changed.slice(mark - this.#forgotten);
    return { names, mark: this.#forgotten + this.#changed.length };
  }

  /** Call this after a device gains or loses a user. */
  touch(device: string): void {
    this.#note(this.#pools.get(device.slice(0, device.lastIndexOf("/"))));
  }

  touchAll(): void {
    this.#forgotten += this.#changed.length + 1;
    this.#changed = [];
  }

  #note(pool: DevicePool | undefined): void {
    if (pool?.isShared || this.#changed.length > changesMax) this.touchAll();
    else for (const name of pool?.nodeNames ?? []) this.#changed.push(name);
  }

  #refresh(): void {
    if (this.#stale.size === 0) return;
    for (const id of this.#stale) {
      const old = this.#pools.get(id);
      this.#note(old);
      for (const name of old?.nodeNames ?? []) {
        const there = this.#byNode.get(name)!;
        there.delete(id);
        if (there.size === 0) this.#byNode.delete(name);
      }
      this.#shared.delete(id);
      this.#pools.delete(id);
      const slices = this.#slices.get(id);
      if (slices) this.#add(new DevicePool(id, inOrder(slices)));
    }
    this.#stale.clear();
  }

  #add(pool: DevicePool): void {
    this.#pools.set(pool.id, pool);
    this.#note(pool);
    if (pool.isShared) this.#shared.add(pool.id);
    for (const name of pool.nodeNames) {
      const there = this.#byNode.get(name) ?? new Set<string>();
      this.#byNode.set(name, there.add(pool.id));
    }
  }
}

const isRemote = ({ pool, devices }: NodeDevicePool): boolean =>
  pool.isRemote && devices.some(({ device }) => device.bindingConditions);

const poolOf = ({ spec }: ResourceSlice): string => `${spec.driver}/${spec.pool.name}`;

function inOrder(slices: ReadonlyMap<string, ResourceSlice>): readonly ResourceSlice[] {
  return [...slices].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, slice]) => slice);
}
