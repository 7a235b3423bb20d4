/**
 * Pools of devices, made from the ResourceSlices of drivers. Only the newest generation of a pool counts, and only when
 * all of its slices exist. Pure.
 */
import { nodeTestFromSelector, parseQuantity, type NodeTest } from "#api/index.ts";
import type { Node, NodeSelector } from "#api/types/core.v1.ts";
import type { Counter, Device, ResourceSlice } from "#api/types/resource.v1.ts";
import { compareNumbers } from "#lib/base/index.ts";

/** `Amounts` holds the values of counters by `set/name`, in billionths. */
export type Amounts = ReadonlyMap<string, bigint>;

export interface PooledDevice {
  /** The form is `driver/pool/device`. */
  readonly id: string;
  readonly driver: string;
  readonly pool: Pool;
  readonly device: Device;
  readonly location: DeviceLocation;
  /** `index` is the position within the pool. */
  readonly index: number;
  /** `consumes` holds what the device uses of the pool's counters. */
  readonly consumes: Amounts;
}

/** A DeviceLocation names the nodes that can reach a device, and no node if all fields are absent. */
export interface DeviceLocation {
  readonly nodeName?: string;
  readonly nodeSelector?: NodeSelector;
  readonly allNodes?: boolean;
}

/** A PoolAtNode holds the devices of a pool that one node can reach. */
export interface PoolAtNode {
  readonly pool: Pool;
  readonly devices: readonly PooledDevice[];
}

export class Pool {
  /** The form is `driver/pool`. */
  readonly id: string;
  /** `problem` says why none of its devices can be allocated. */
  readonly problem: "updating" | "invalid" | undefined;
  readonly devices: readonly PooledDevice[];
  readonly counters: Amounts;
  /** `isRemote` says whether some of its devices must be prepared before a pod can be bound (KEP-5007). */
  readonly isRemote: boolean;
  /** Slices are missing and the pool has counters, so any node may still get devices that use them. */
  readonly isIncomplete: boolean;
  /** `#local` holds devices that only one node can reach, by name of the node. */
  readonly #local = new Map<string, PooledDevice[]>();
  readonly #shared: { readonly device: PooledDevice; readonly isReachable: NodeTest }[] = [];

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

  /** Returns the nodes with devices that no other node can reach. */
  get nodeNames(): Iterable<string> {
    return this.#local.keys();
  }

  /** Returns whether a change may concern other nodes than `nodeNames`. */
  get isShared(): boolean {
    return this.#shared.length > 0 || this.isIncomplete;
  }

  devicesAt(node: Node): readonly PooledDevice[] {
    const local = this.#local.get(node.metadata.name!) ?? [];
    if (!this.isShared) return local;
    const shared = this.#shared.flatMap(({ device, isReachable }) => (isReachable(node) ? [device] : []));
    return [...local, ...shared].sort((a, b) => a.index - b.index);
  }

  /** Names of devices are unique, and all counters that devices use exist. */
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
    else if (selector) this.#shared.push({ device, isReachable: nodeTestFromSelector(selector) });
  }
}

function amountsOf(set: string, counters: Readonly<Record<string, Counter>>): readonly (readonly [string, bigint])[] {
  return Object.entries(counters).map(([name, { value }]) => [`${set}/${name}`, parseQuantity(value).nanos] as const);
}

const none: ReadonlySet<string> = new Set();

/** After more changes than this, all nodes count as changed. */
const changesMax = 10_000;

export interface DeviceChanges {
  /** `names` holds the nodes whose devices or free devices may have changed. Undefined stands for all nodes. */
  readonly names: readonly string[] | undefined;
  readonly mark: number;
}

/** `Pools` holds all pools, updated slice by slice. */
export class Pools {
  readonly #slices = new Map<string, Map<string, ResourceSlice>>();
  readonly #pools = new Map<string, Pool>();
  readonly #byNode = new Map<string, Set<string>>();
  readonly #shared = new Set<string>();
  /** `#stale` holds pools to make again, because their slices have changed. */
  readonly #stale = new Set<string>();
  /**
   * `#changed` holds the names of nodes whose devices have changed, the latest last. `#forgotten` counts the changes
   * dropped before them.
   */
  #changed: string[] = [];
  #forgotten = 0;

  put(slice: ResourceSlice): void {
    const id = poolOf(slice);
    const slices = this.#slices.get(id) ?? new Map<string, ResourceSlice>();
    this.#slices.set(id, slices.set(slice.metadata.name!, slice));
    this.#stale.add(id);
  }

  delete(slice: ResourceSlice): void {
    const id = poolOf(slice);
    const slices = this.#slices.get(id);
    slices?.delete(slice.metadata.name!);
    if (slices?.size === 0) this.#slices.delete(id);
    this.#stale.add(id);
  }

  /** Returns pools that this node can reach, in a fixed order: those whose devices must be prepared come last. */
  at(node: Node): readonly PoolAtNode[] {
    this.#refresh();
    const ids = (this.#byNode.get(node.metadata.name!) ?? none).union(this.#shared);
    const pools = [...ids].sort().map((id) => {
      const pool = this.#pools.get(id)!;
      return { pool, devices: pool.devicesAt(node) };
    });
    return pools
      .filter(({ pool, devices }) => devices.length > 0 || pool.isIncomplete)
      .sort((a, b) => Number(isRemote(a)) - Number(isRemote(b)));
  }

  /** `mark` is the one that the previous call returned, or 0. */
  changesSince(mark: number): DeviceChanges {
    this.#refresh();
    const names = mark < this.#forgotten ? undefined : this.#changed.slice(mark - this.#forgotten);
    return { names, mark: this.#forgotten + this.#changed.length };
  }

  /** The caller must call this method after a device got or lost a user. */
  touch(device: string): void {
    this.#note(this.#pools.get(device.slice(0, device.lastIndexOf("/"))));
  }

  touchAll(): void {
    this.#forgotten += this.#changed.length + 1;
    this.#changed = [];
  }

  #note(pool: Pool | undefined): void {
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
      if (slices) this.#add(new Pool(id, inOrder(slices)));
    }
    this.#stale.clear();
  }

  #add(pool: Pool): void {
    this.#pools.set(pool.id, pool);
    this.#note(pool);
    if (pool.isShared) this.#shared.add(pool.id);
    for (const name of pool.nodeNames) {
      const there = this.#byNode.get(name) ?? new Set<string>();
      this.#byNode.set(name, there.add(pool.id));
    }
  }
}

const isRemote = ({ pool, devices }: PoolAtNode): boolean =>
  pool.isRemote && devices.some(({ device }) => device.bindingConditions);

const poolOf = ({ spec }: ResourceSlice): string => `${spec.driver}/${spec.pool.name}`;

function inOrder(slices: ReadonlyMap<string, ResourceSlice>): readonly ResourceSlice[] {
  return [...slices].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, slice]) => slice);
}
