/**
 * Tracks this node's CSI drivers, and publishes them in the Node's labels and annotation and in the CSINode. The
 * scheduler and CSI sidecars read node IDs, limits and topology from those two objects.
 */
import { type Client, undefinedIfNotFound, isOffline, resourceReferences } from "#api/client/index.ts";
import { type Draft, semanticallyEqual } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { CSINode, CSINodeDriver } from "#api/types/storage.v1.ts";
import { type Cancel, getKey, KeyedLock, type World } from "#lib/base/index.ts";
import type { PluginCall } from "../../plugins/plugin-call.ts";
import { missingPluginGraceMs, type PluginRegistry, type Plugins } from "../../plugins/plugin-registry.ts";
import type { PluginInfo } from "../../plugins/registration-api.ts";
import { type NodeInfo, nodeService } from "./node-api.ts";

export interface CsiDriver {
  /** Path of the driver's socket. */
  readonly endpoint: string;
}

export interface CsiDriversOptions {
  readonly world: World;
  readonly client: Client;
  readonly nodeName: string;
  readonly plugins: PluginRegistry;
  readonly call: PluginCall;
}

const { csiNodes, csiDrivers, nodes } = resourceReferences;
const nodeIdAnnotation = "csi.volume.kubernetes.io/nodeid";
/**
 * Interval for rewriting the Node's driver information and the CSINode, because both are lost when a Node is deleted
 * and re-registered.
 */
const renewalMs = 60_000;
const int32Max = 2 ** 31 - 1;

export class CsiDrivers {
  readonly #options: CsiDriversOptions;
  readonly #registered: Plugins<CsiDriver>;
  readonly #writes = new KeyedLock();
  /** Keyed by driver name. The startup cleanup uses the empty key. */
  readonly #timers = new Map<string, Cancel>();
  #isStopped = false;

  constructor(options: CsiDriversOptions) {
    this.#options = options;
    this.#registered = options.plugins.handle({
      type: "CSIPlugin",
      accept: (plugin) => this.#accept(plugin),
      onRemoved: (name) => this.#after(name, 0, () => this.#withdraw(name)),
    });
  }

  /** Rejects if the driver is not registered. */
  async find(name: string): Promise<CsiDriver> {
    const driver = await this.#registered.find(name);
    if (!driver) throw new Error(`driver name ${name} not found in the list of registered CSI drivers`);
    return driver;
  }

  /** Re-reads the driver's volume limit, and writes it to the CSINode. */
  async renewLimit(name: string): Promise<void> {
    const { endpoint } = await this.find(name);
    await this.#announce(name, await this.#options.call(endpoint, nodeService.getInfo, {}));
  }

  start(): void {
    // Drivers may have been removed while the kubelet was down.
    this.#after("", missingPluginGraceMs, async () => {
      for (const { name } of (await this.#read())?.spec.drivers ?? []) await this.#withdraw(name);
    });
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers.values()) cancel();
  }

  async #accept({ name, endpoint, supportedVersions }: PluginInfo): Promise<CsiDriver> {
    if (!supportedVersions.some((each) => /^v?1\.\d/.test(each))) {
      throw new Error(`none of the versions ${supportedVersions.join(", ")} is supported; CSI 1.x is required`);
    }
    const info = await this.#options.call(endpoint, nodeService.getInfo, {});
    if (info.nodeId === "") throw new Error(`CSI driver ${name} returned no node ID from NodeGetInfo`);
    if (isOffline(this.#options.client)) this.#after(name, 0, () => this.#announce(name, info));
    else await this.#announce(name, info);
    return { endpoint };
  }

  /** A driver with `nodeAllocatableUpdatePeriodSeconds` is polled for its limit (KEP-4876). */
  async #announce(name: string, info: NodeInfo): Promise<void> {
    const { client, call } = this.#options;
    const object = await undefinedIfNotFound(client.get(csiDrivers, { name }));
    const periodSeconds = object?.spec.nodeAllocatableUpdatePeriodSeconds;
    await this.#writes.run("", () => this.#write(name, info));
    this.#after(name, periodSeconds ? Number(periodSeconds) * 1000 : renewalMs, async () => {
      const driver = this.#registered.get(name);
      if (!driver) return this.#withdraw(name);
      await this.#announce(name, periodSeconds ? await call(driver.endpoint, nodeService.getInfo, {}) : info);
    });
  }

  #withdraw(name: string): Promise<void> {
    return this.#writes.run("", async () => {
      // A driver that is still registering has a timer, but is not in the registry yet.
      if (!this.#registered.get(name) && !this.#timers.has(name)) await this.#write(name, undefined);
    });
  }

  /**
   * Without `info`, removes the driver. As upstream, the driver's labels stay on the Node, because other drivers may
   * share those labels.
   */
  async #write(name: string, info: NodeInfo | undefined): Promise<void> {
    const { client, nodeName } = this.#options;
    const node = await client.get(nodes, { name: nodeName });
    const labels = labelsOf(node, info);
    let object = (await this.#read()) ?? (await client.create(csiNodes, newCsiNode(node)));
    const others = (object.spec.drivers ?? []).filter((each) => each.name !== name);
    const wanted = info && entryOf(name, info);
    const present = object.spec.drivers?.find((each) => each.name === name);
    const drivers = wanted ? [...others, wanted] : others;
    const ids = drivers.map((each) => [each.name, each.nodeID]).toSorted();
    const annotation = ids.length > 0 ? JSON.stringify(Object.fromEntries(ids)) : undefined;
    if (Object.keys(labels).length > 0 || annotation !== node.metadata.annotations?.[nodeIdAnnotation]) {
      const metadata = { labels, annotations: { [nodeIdAnnotation]: annotation ?? null } };
      await client.patch(nodes, { name: nodeName }, { metadata }, { type: "merge" });
    }
    const { ownerReferences } = newCsiNode(node).metadata;
    if (semanticallyEqual([present, object.metadata.ownerReferences], [wanted, ownerReferences])) return;
    // Entries are immutable except for their limits, so remove the old one first.
    if (present && wanted && !semanticallyEqual({ ...present, allocatable: wanted.allocatable }, wanted)) {
      object = await client.update(csiNodes, { ...object, spec: { drivers: others } });
    }
    await client.update(csiNodes, { ...object, metadata: { ...object.metadata, ownerReferences }, spec: { drivers } });
  }

  #read(): Promise<CSINode | undefined> {
    return undefinedIfNotFound(this.#options.client.get(csiNodes, { name: this.#options.nodeName }));
  }

  /** Replaces the driver's timer. `act` is retried until it succeeds. */
  #after(name: string, delayMs: number, act: () => Promise<void>): void {
    const { world } = this.#options;
    this.#timers.get(name)?.();
    if (this.#isStopped) return;
    const run = () => {
      this.#timers.delete(name);
      act().catch((error: unknown) => {
        world.log.warn("failed to update the CSINode", { driver: name, error });
        if (!this.#timers.has(name)) this.#after(name, renewalMs, act);
      });
    };
    this.#timers.set(name, world.clock.after(delayMs, run));
  }
}

/**
 * Returns the topology labels that the Node lacks. Throws if the Node has one of those labels with a different value.
 */
function labelsOf({ metadata: { labels = {} } }: Node, info: NodeInfo | undefined): Record<string, string> {
  const missing = (info?.topology?.segments ?? []).filter(({ key, value }) => getKey(labels, key) !== value);
  const other = missing.find(({ key }) => Object.hasOwn(labels, key));
  if (other) {
    const reported = `"${other.key}":"${other.value}"`;
    const existing = `"${other.key}":"${getKey(labels, other.key)}"`;
    throw new Error(`detected topology value collision: driver reported ${reported} but existing label is ${existing}`);
  }
  return Object.fromEntries(missing.map(({ key, value }) => [key, value]));
}

const entryOf = (name: string, { nodeId, maxVolumesPerNode, topology }: NodeInfo): CSINodeDriver => ({
  name,
  nodeID: nodeId,
  topologyKeys: (topology?.segments ?? []).map(({ key }) => key).toSorted(),
  ...(maxVolumesPerNode > 0 ? { allocatable: { count: Math.min(maxVolumesPerNode, int32Max) } } : {}),
});

const newCsiNode = ({ metadata: { name = "", uid = "" } }: Node): Draft<CSINode> => ({
  metadata: { name, ownerReferences: [{ apiVersion: "v1", kind: "Node", name, uid }] },
  spec: { drivers: [] },
});
