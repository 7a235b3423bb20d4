/**
 * Binds a pod's PersistentVolumeClaims once its node is chosen. Writes which volume each PVC gets, or which node to
 * provision for, and waits for the controllers to act. Scheduling decisions see these choices before the API reflects
 * them.
 */
import {
  compareResourceVersions,
  resourceReferences,
  type Client,
  type Informer,
  type InformerSet,
} from "#api/client/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import type { CSINode } from "#api/types/storage.v1.ts";
import type { World } from "#lib/base/index.ts";
import { InformerWaiters } from "../state/informer-waiters.ts";
import type { NodeInfo } from "../state/node-info.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { isBound, annSelectedNode, type StorageLister } from "./claims.ts";
import { volumeNodeMatcher, volumePlanner, type VolumePlan } from "./volume-plan.ts";

/** Upstream's bindTimeoutSeconds. */
const bindTimeoutMs = 600_000;
const boundByController = "pv.kubernetes.io/bound-by-controller";

export class VolumeBinder {
  readonly lister: StorageLister;
  readonly #client: Client;
  readonly #claims: Informer<PersistentVolumeClaim>;
  readonly #waits: InformerWaiters;
  /** Names of the volumes reserved for pending PVCs. */
  readonly #taken = new Set<string>();
  /** The node selected for provisioning, by PVC key. */
  readonly #selectedNodes = new Map<string, string>();

  constructor(options: {
    readonly client: Client;
    readonly world: World;
    readonly informers: InformerSet;
    /** Called when PVCs, volumes, classes or capacities change, which may let more pods fit. */
    readonly onChange: () => void;
  }) {
    const { client, world, informers, onChange } = options;
    this.#client = client;
    this.#claims = informers.informer(resourceReferences.persistentVolumeClaims);
    this.#waits = new InformerWaiters(world.clock);
    this.lister = storageLister(informers, { taken: this.#taken, selectedNodes: this.#selectedNodes, onChange });
  }

  /**
   * Reserves the volumes that the pod needs on this node. Call this right after the scheduling decision. Returns
   * undefined if there is nothing to bind.
   */
  reserve({ claims: keys }: PodInfo, node: NodeInfo): VolumePlan | undefined {
    const wanted = keys.flatMap((key) => this.lister.claim(key) ?? []);
    const plan = volumePlanner(wanted, this.lister)?.(node.node!);
    if (!plan || !("bindings" in plan) || plan.bindings.length + plan.provisions.length === 0) return undefined;
    for (const { volume } of plan.bindings) this.#taken.add(volume.metadata.name);
    for (const claim of plan.provisions) this.#selectedNodes.set(keyOf(claim), node.name);
    return plan;
  }

  /** Resolves when all claims of the pod are bound. */
  async bind({ claims: keys }: PodInfo, node: NodeInfo, plan: VolumePlan): Promise<void> {
    const written = await writePlan(this.#client, plan, node.name);
    const check = () => {
      const current = keys.map((key) => this.#claims.get(key));
      if (current.includes(undefined)) throw new Error("a claim of the pod has been deleted");
      const refused = written.find((claim) => isRefused(claim, this.#claims.get(keyOf(claim))!));
      if (refused) throw new Error(`provisioning failed for PVC ${JSON.stringify(refused.metadata.name)}`);
      return current.every((claim) => isBound(claim!));
    };
    const timeout = "binding volumes: timed out";
    await this.#waits.until(this.#claims, { check, timeoutMs: bindTimeoutMs, timeout });
    // A provisioner can place a volume on another node. For example, a clone is created next to its source.
    for (const claim of written) {
      const name = this.#claims.get(keyOf(claim))?.spec?.volumeName ?? "";
      const volume =
        this.lister.volume(name) ?? (await this.#client.get(resourceReferences.persistentVolumes, { name }));
      if (volumeNodeMatcher(volume)?.(node.node!) === false) {
        throw new Error(`pv ${JSON.stringify(name)} node affinity doesn't match node ${JSON.stringify(node.name)}`);
      }
    }
  }

  /** Drops the in-memory reservations. Call this after `bind`, or if the pod will not be bound. */
  release({ bindings, provisions }: VolumePlan): void {
    for (const { volume } of bindings) this.#taken.delete(volume.metadata.name);
    for (const claim of provisions) this.#selectedNodes.delete(keyOf(claim));
  }

  /** Cancels all waits. */
  stop(): void {
    this.#waits.stop();
  }
}

/** Lists storage as it will be after the pending choices. */
function storageLister(
  informers: InformerSet,
  pending: {
    readonly taken: ReadonlySet<string>;
    readonly selectedNodes: ReadonlyMap<string, string>;
    readonly onChange: () => void;
  },
): StorageLister {
  const claims = informers.informer(resourceReferences.persistentVolumeClaims);
  const volumes = informers.informer(resourceReferences.persistentVolumes);
  const classes = informers.informer(resourceReferences.storageClasses);
  const csiNodes = informers.informer(resourceReferences.csiNodes);
  const csiDrivers = informers.informer(resourceReferences.csiDrivers);
  const capacities = informers.informer(resourceReferences.csiStorageCapacities);
  volumes.addIndex("free", ({ spec, status, metadata }) => {
    const isFree = status?.phase === "Available" && !spec?.claimRef && !metadata.deletionTimestamp;
    return isFree ? [spec?.storageClassName ?? ""] : [];
  });
  capacities.addIndex("class", ({ storageClassName }) => [storageClassName]);
  const all = [claims, volumes, classes, csiNodes, csiDrivers, capacities];
  for (const subscribe of all.map((each) => each.subscribe)) subscribe(pending.onChange);
  const attachableMin = new Map<string, number>();
  csiNodes.subscribe(() => attachableMin.clear());
  return {
    claim(key) {
      const claim = claims.get(key);
      const node = pending.selectedNodes.get(key);
      return claim && node ? withSelectedNode(claim, node) : claim;
    },
    volume: (name) => volumes.get(name),
    freeVolumes: (storageClass) =>
      volumes.byIndex("free", storageClass).filter((each) => !pending.taken.has(each.metadata.name)),
    storageClass: (name) => classes.get(name),
    csiNode: (name) => csiNodes.get(name),
    attachableMin(driver) {
      let least = attachableMin.get(driver);
      if (least === undefined) attachableMin.set(driver, (least = leastAttachable(driver, csiNodes.list())));
      return least;
    },
    csiDriver: (name) => csiDrivers.get(name),
    capacities: (storageClass) => capacities.byIndex("class", storageClass),
  };
}

/** A provisioner that lacks capacity on the selected node removes the annotation, so that another node is chosen. */
function isRefused(written: PersistentVolumeClaim, current: PersistentVolumeClaim): boolean {
  const isNewer = compareResourceVersions(current.metadata.resourceVersion!, written.metadata.resourceVersion!) > 0;
  return isNewer && !current.spec?.volumeName && current.metadata.annotations?.[annSelectedNode] === undefined;
}

/** Returns the PVCs whose volumes need provisioning. */
async function writePlan(
  client: Client,
  { bindings, provisions }: VolumePlan,
  nodeName: string,
): Promise<readonly PersistentVolumeClaim[]> {
  const how = { type: "merge" } as const;
  const bound = bindings.map(({ claim, volume }) => {
    const { namespace, name, uid, resourceVersion } = claim.metadata;
    const claimRef = { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name, uid, resourceVersion };
    const annotations = { [boundByController]: "yes" };
    const patch = { metadata: { resourceVersion: volume.metadata.resourceVersion, annotations }, spec: { claimRef } };
    return client.patch(resourceReferences.persistentVolumes, { name: volume.metadata.name }, patch, how);
  });
  const selected = provisions.map(({ metadata: { namespace, name, uid } }) => {
    const patch = { metadata: { uid, annotations: { [annSelectedNode]: nodeName } } };
    return client.patch(resourceReferences.persistentVolumeClaims, { namespace, name }, patch, how);
  });
  const [claims] = await Promise.all([Promise.all(selected), ...bound]);
  return claims;
}

function leastAttachable(driver: string, csiNodes: Iterable<CSINode>): number {
  let least = Number.POSITIVE_INFINITY;
  for (const { spec } of csiNodes) {
    for (const { name, allocatable } of spec?.drivers ?? []) {
      if (name === driver) least = Math.min(least, allocatable?.count ?? least);
    }
  }
  return least;
}

function withSelectedNode(claim: PersistentVolumeClaim, nodeName: string): PersistentVolumeClaim {
  const annotations = { ...claim.metadata.annotations, [annSelectedNode]: nodeName };
  return { ...claim, metadata: { ...claim.metadata, annotations } };
}

function keyOf({ metadata: { namespace, name } }: PersistentVolumeClaim): string {
  return `${namespace}/${name}`;
}
