/**
 * Sets up the pod volumes that plugins provide: claims, and inline CSI and NFS volumes.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/volumemanager
 */
import { cifsDriver } from "#api/kubun/index.ts";
import {
  claimUsersOf,
  isBoundTo,
  isControlledBy,
  isLocalVolume,
  isReason,
  localVolumeDriver,
  nodePredicateFromSelector,
  storageBytes,
} from "#api/index.ts";
import { type Client, clientForPod, resourceReferences } from "#api/client/index.ts";
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod, Volume } from "#api/types/core.v1.ts";
import { errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import type { Runtime } from "#node/runtime/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { isContainerLive } from "../pod/plan.ts";
import { claimNameOf, specOf, usedVolumesOf } from "../pod/pod-spec.ts";
import type { FileSystemUsage } from "../stats/machine-usage.ts";
import type { PvcUsageSample } from "../stats/sampler.ts";
import type { ConfigMapSecretCache } from "../volumes/configmaps-and-secrets.ts";
import { expandOnNode, needsExpansion } from "./expansion.ts";
import type { MountMonitor } from "./mount-monitor.ts";
import { ClaimNotBoundError, type ReadyVolume, type VolumePlugin, type VolumeRequest } from "./volume-plugin.ts";

export interface PodStorageOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly references: ConfigMapSecretCache;
  readonly plugins: readonly VolumePlugin[];
  readonly monitor: MountMonitor;
  readonly runtime: Pick<Runtime, "listSandboxes" | "listContainers">;
  readonly node: () => Node | undefined;
  readonly pods: () => Iterable<Pod>;
  /** Resolves once `pods` is complete. */
  readonly podsSynced: Promise<void>;
  /** Returns the pod that a worker runs, even if it has left `pods`. An orphan has no containers in its spec. */
  readonly workerPodOf: (uid: string) => Pod | undefined;
}

export const isPluginVolume = ({ persistentVolumeClaim, ephemeral, csi, nfs, flexVolume }: Volume): boolean =>
  (persistentVolumeClaim ?? ephemeral ?? csi ?? nfs) !== undefined || flexVolume?.driver === cifsDriver;

/** A pod for which a volume is set up. */
export interface VolumeConsumer {
  readonly pod: Pod;
  readonly claim: PersistentVolumeClaim | undefined;
  readonly readOnly: boolean;
}

/** A pod for which a local volume is set up for writing. */
export interface LocalVolumeWriter extends Pick<ReadyVolume, "path" | "usage"> {
  readonly pod: Pod;
  /** `namespace/name`. */
  readonly claim: string;
  readonly capacityBytes: number;
}

interface Entry {
  readonly pod: Pod;
  readonly volume: Volume;
  ready: ReadyVolume;
  readonly persistent: PersistentVolume | undefined;
  /** The volume's capacity, as far as this node knows. */
  sizeBytes: number;
  /** The cached measurement. At most one measurement is in flight, however long the volume hangs. */
  measured?: { readonly usage: Promise<FileSystemUsage | undefined>; validUntilMs: number };
}

const expansionRetryMs = 10_000;
const usageValidMs = 10_000;
/** A volume that takes longer to measure is omitted from the report, so that it does not delay the other metrics. */
const usageWaitMs = 1_000;

export class PodStorage {
  readonly #options: PodStorageOptions;
  /** Keyed by pod UID, then by volume name. */
  readonly #pods = new Map<string, Map<string, Entry>>();
  /** The UID of the pod that holds each `ReadWriteOncePod` volume, by volume name. */
  readonly #holders = new Map<string, string>();

  constructor(options: PodStorageOptions) {
    this.#options = options;
  }

  /** Sets up, refreshes or expands the volume as needed. Returns the time at which to call `setUp` again, if any. */
  async setUp(pod: Pod, volume: Volume, signal: AbortSignal): Promise<number | undefined> {
    const entries = this.#pods.get(pod.metadata.uid) ?? new Map<string, Entry>();
    this.#pods.set(pod.metadata.uid, entries);
    const request = { pod, volume, signal, readOnly: isReadOnly(pod, volume) };
    let entry = entries.get(volume.name);
    if (!entry) {
      const persistent = await this.#persistentOf(pod, volume);
      if (persistent?.spec?.accessModes?.includes("ReadWriteOncePod")) this.#hold(pod, persistent);
      const ready = await this.#callPlugin({ ...request, persistent });
      await this.#applyFsGroup(pod, ready, persistent);
      entry = { pod, volume, ready, persistent, sizeBytes: storageBytes(persistent?.spec?.capacity) };
      entries.set(volume.name, entry);
    } else if ((entry.ready.refreshAtMs ?? Number.POSITIVE_INFINITY) <= this.#options.world.clock.now()) {
      entry.ready = await this.#callPlugin({ ...request, persistent: entry.persistent });
    }
    return (await this.#expand(pod, volume, entry)) ?? entry.ready.refreshAtMs;
  }

  /**
   * Applications tighten the modes of their files, and break if the modes change again. Ownership is therefore set only
   * before a sandbox's first container, and on a local volume only if no pod uses it (upstream's `pkg/volume/local`).
   */
  async #applyFsGroup(pod: Pod, ready: ReadyVolume, persistent: PersistentVolume | undefined): Promise<void> {
    const { fsGroup, fsGroupChangePolicy } = specOf(pod).securityContext ?? {};
    if (fsGroup === undefined || !ready.appliesFsGroup || ready.readOnly) return;
    const started = await this.#startedPodUids();
    if (started.has(pod.metadata.uid)) return;
    const { host, events, pods } = this.#options;
    const isLocal = persistent && (persistent.spec.csi?.driver ?? localVolumeDriver) === localVolumeDriver;
    const isUser = (other: Pod) => usesVolume(other, persistent!) && started.has(other.metadata.uid);
    const user = isLocal && [...pods()].find(isUser);
    if (!user) return host.setGroup(ready.path, fsGroup, fsGroupChangePolicy, ready.isResolved);
    if (specOf(user).securityContext?.fsGroup === fsGroup) return;
    const message = `fsGroup ${fsGroup} was not applied, because pod ${user.metadata.name} is using the volume`;
    events.pod(pod, "Warning", "AlreadyMountedVolume", message);
  }

  /** Asks the runtime, because a pod's status still lists its containers after a reboot. */
  async #startedPodUids(): Promise<ReadonlySet<string>> {
    const { runtime } = this.#options;
    const containers = Map.groupBy(await runtime.listContainers(), ({ sandboxId }) => sandboxId);
    const started = (await runtime.listSandboxes()).filter(({ id, state }) =>
      containers.get(id)?.some((each) => state === "ready" || each.state === "running"),
    );
    return new Set(started.map(({ podUid }) => podUid));
  }

  /** Returns undefined before `setUp` has succeeded. */
  get(pod: Pod, volume: string): ReadyVolume | undefined {
    return this.#pods.get(pod.metadata.uid)?.get(volume)?.ready;
  }

  /** Returns the PersistentVolume that the volume's claim is bound to, once `setUp` has succeeded. */
  boundVolume(pod: Pod, volume: string): PersistentVolume | undefined {
    return this.#pods.get(pod.metadata.uid)?.get(volume)?.persistent;
  }

  /** Returns the pods that use the volume at `path` and have not been torn down. */
  usersOf(path: string): readonly VolumeConsumer[] {
    return [...this.#pods.values()].flatMap((entries) => {
      const entry = entries.values().find(({ ready }) => ready.path === path);
      if (entry === undefined) return [];
      return [{ pod: entry.pod, claim: this.#claimOf(entry.pod, entry.volume), readOnly: entry.ready.readOnly }];
    });
  }

  localWriters(): readonly LocalVolumeWriter[] {
    return [...this.#pods.values()].flatMap((entries) =>
      [...entries.values()].flatMap(({ pod, volume, ready, persistent, sizeBytes }) => {
        if (!persistent || !isLocalVolume(persistent) || ready.readOnly) return [];
        const claim = `${pod.metadata.namespace}/${claimNameOf(pod, volume)}`;
        return [{ pod, claim, capacityBytes: sizeBytes, path: ready.path, usage: () => ready.usage() }];
      }),
    );
  }

  /**
   * Returns the pods for which one of the claims (`namespace/name`) is not set up yet. After a kubelet restart, their
   * containers are already running. A `claim` that cannot be read is undefined.
   */
  async pendingUsersOf(claims: readonly string[]): Promise<readonly VolumeConsumer[]> {
    const { client, pods, podsSynced } = this.#options;
    await podsSynced;
    const users = claims.flatMap((key) => {
      const [namespace, name] = key.split("/") as [string, string];
      return claimUsersOf([...pods()], { namespace, name }).flatMap((pod) => {
        const volume = usedVolumesOf(pod).find((each) => claimNameOf(pod, each) === name);
        return !volume || this.get(pod, volume.name) ? [] : [{ pod, volume, namespace, name }];
      });
    });
    return Promise.all(
      users.map(async ({ pod, volume, namespace, name }) => ({
        pod,
        claim:
          this.#claimOf(pod, volume) ??
          (await client.get(resourceReferences.persistentVolumeClaims, { namespace, name }).catch(() => undefined)),
        readOnly: isReadOnly(pod, volume),
      })),
    );
  }

  /**
   * Returns the claims (`namespace/name`) that running pods use although `usersOf` does not show it, because a previous
   * kubelet started them. Returns undefined if such a pod has left `pods`. It may then be using any volume.
   */
  async untrackedClaims(): Promise<readonly string[] | undefined> {
    const { runtime, pods, workerPodOf } = this.#options;
    const live = new Set((await runtime.listContainers()).filter(isContainerLive).map(({ sandboxId }) => sandboxId));
    const running = (await runtime.listSandboxes()).filter(({ id }) => live.has(id));
    const listed = new Map([...pods()].map((pod) => [pod.metadata.uid, pod]));
    const claims: string[] = [];
    for (const { podUid } of running) {
      const pod = listed.get(podUid) ?? workerPodOf(podUid);
      if (pod === undefined || specOf(pod).containers.length === 0) return undefined;
      for (const volume of usedVolumesOf(pod)) {
        const name = claimNameOf(pod, volume);
        if (name === undefined || this.get(pod, volume.name)) continue;
        if (!listed.has(podUid)) return undefined;
        claims.push(`${pod.metadata.namespace}/${name}`);
      }
    }
    return claims;
  }

  async tearDown(podUid: string): Promise<void> {
    this.#pods.delete(podUid);
    this.#options.monitor.remove(podUid);
    const results = await Promise.allSettled(this.#options.plugins.map(async (each) => each.tearDown?.(podUid)));
    const failed = results.find((each) => each.status === "rejected");
    if (failed) throw failed.reason;
    for (const [name, holder] of this.#holders) if (holder === podUid) this.#holders.delete(name);
  }

  /**
   * Enforces `ReadWriteOncePod`, because a pod can bypass the scheduler by setting its node name. Throws if another pod
   * holds the volume.
   */
  #hold(pod: Pod, persistent: PersistentVolume): void {
    const { metadata } = persistent;
    // After a kubelet restart, only the pod statuses show which pod holds the volume.
    const isRunningWithIt = (other: Pod) =>
      usesVolume(other, persistent) && statusesOf(other).some(({ state }) => state?.running);
    const running = [pod, ...this.#options.pods()].find(isRunningWithIt);
    const holder = this.#holders.get(metadata.name) ?? (running ?? pod).metadata.uid;
    if (holder !== pod.metadata.uid) {
      throw new Error("volume uses the ReadWriteOncePod access mode and is already in use by another pod");
    }
    this.#holders.set(metadata.name, holder);
  }

  /** Returns the usage of the pod's claims. Never rejects. */
  async measure(pod: Pod): Promise<readonly PvcUsageSample[]> {
    const { clock } = this.#options.world;
    const samples = (specOf(pod).volumes ?? []).map(async (volume) => {
      const entry = this.#pods.get(pod.metadata.uid)?.get(volume.name);
      if (!entry?.persistent) return [];
      const usage = await raceTimeout(clock, usageWaitMs, { result: this.#usageOf(entry), late: undefined });
      return usage ? [{ volume: volume.name, claim: claimNameOf(pod, volume)!, usage }] : [];
    });
    return (await Promise.all(samples)).flat();
  }

  #usageOf(entry: Entry): Promise<FileSystemUsage | undefined> {
    const { clock, log } = this.#options.world;
    if (entry.measured && clock.monotonicMs() < entry.measured.validUntilMs) return entry.measured.usage;
    const usage = entry.ready
      .usage()
      .catch((error: unknown) => void log.debug("failed to measure a volume", { path: entry.ready.path, error }))
      .finally(() => (measured.validUntilMs = clock.monotonicMs() + usageValidMs));
    const measured = (entry.measured = { usage, validUntilMs: Number.POSITIVE_INFINITY });
    return usage;
  }

  #claimOf(pod: Pod, volume: Volume): PersistentVolumeClaim | undefined {
    return this.#options.references.claim(pod.metadata.namespace, claimNameOf(pod, volume) ?? "");
  }

  async #persistentOf(pod: Pod, volume: Volume): Promise<PersistentVolume | undefined> {
    if (claimNameOf(pod, volume) === undefined) return undefined;
    const name = JSON.stringify(claimNameOf(pod, volume));
    const claim = this.#claimOf(pod, volume);
    if (!claim) throw new Error(`PersistentVolumeClaim ${name} not found`);
    if (volume.ephemeral && !isControlledBy(claim, pod)) {
      throw new Error(`PVC ${name} was not created for the pod`);
    }
    // Without the finalizer, the volume could be deleted under the pod.
    if (claim.metadata.deletionTimestamp && !claim.metadata.finalizers?.includes("kubernetes.io/pvc-protection"))
      throw new Error(`PVC ${name} is being deleted`);
    if (claim.status?.phase !== "Bound") throw new ClaimNotBoundError(`PVC ${name} is not bound`);
    const found = await clientForPod(this.#options.client, pod.metadata.uid)
      .get(resourceReferences.persistentVolumes, { name: claim.spec.volumeName! })
      .catch((error: unknown) => {
        // A node may read only volumes that are bound to the claims of its pods.
        if (!isReason(error, "NotFound", "Forbidden")) throw error;
      });
    if (!found || !isBoundTo(found, claim)) throw new Error(`the PersistentVolume of PVC ${name} was not found`);
    checkMode(pod, volume.name, found.spec?.volumeMode ?? "Filesystem");
    await this.#checkAffinity(found);
    return found;
  }

  /** A pod that bypasses the scheduler would write to the same path on the wrong node. CSI drivers locate their own volumes. */
  async #checkAffinity({ metadata, spec }: PersistentVolume): Promise<void> {
    const required = spec?.csi ? undefined : spec?.nodeAffinity?.required;
    // In offline mode there is no Node, and otherwise its labels may be outdated.
    const node = this.#options.node();
    if (!required || !node) return;
    const matches = nodePredicateFromSelector(required);
    if (
      matches(node) ||
      matches(await this.#options.client.get(resourceReferences.nodes, { name: node.metadata.name }))
    )
      return;
    throw new Error(`this node does not match the node affinity of PersistentVolume ${metadata.name}`);
  }

  #callPlugin(request: VolumeRequest): Promise<ReadyVolume> {
    for (const plugin of this.#options.plugins) {
      const ready = plugin.setUp(request);
      if (ready) return ready;
    }
    const fields = Object.entries(request.persistent?.spec ?? {});
    const [type] = fields.find(([key, value]) => typeof value === "object" && !commonFields.has(key)) ?? [];
    throw new Error(
      `persistent volumes of type ${type} are not supported by this node; use the CSI driver of this storage`,
    );
  }

  /** Returns the time of the next attempt after a failure. The pod keeps running with the old size. */
  async #expand(pod: Pod, volume: Volume, entry: Entry): Promise<number | undefined> {
    const { world, client, events } = this.#options;
    const claim = this.#claimOf(pod, volume);
    const { expand, readOnly } = entry.ready;
    if (!claim || !expand || readOnly || !needsExpansion(claim, entry.sizeBytes)) return undefined;
    const what = `volume ${JSON.stringify(claim.spec.volumeName)}`;
    try {
      const sizeBytes = await expandOnNode({ world, client, claim, expand, knownBytes: entry.sizeBytes });
      if (sizeBytes === undefined) return undefined;
      entry.sizeBytes = sizeBytes;
      delete entry.measured;
      events.pod(pod, "Normal", "FileSystemResizeSuccessful", `MountVolume.NodeExpandVolume succeeded for ${what}`);
      return undefined;
    } catch (error) {
      const message = `MountVolume.NodeExpandVolume failed for ${what} : ${errorMessage(error)}`;
      if (!isReason(error, "Conflict")) events.pod(pod, "Warning", "VolumeResizeFailed", message);
      return world.clock.now() + expansionRetryMs;
    }
  }
}

const commonFields: ReadonlySet<string> = new Set([
  "capacity",
  "accessModes",
  "claimRef",
  "mountOptions",
  "nodeAffinity",
]);

/**
 * A claim that a pod lists in several volumes is mounted once. The mount is writable if any of those volumes is
 * writable.
 */
function isReadOnly(pod: Pod, volume: Volume): boolean {
  const name = volume.persistentVolumeClaim?.claimName;
  if (name === undefined) return (volume.csi ?? volume.nfs ?? volume.flexVolume)?.readOnly === true;
  const uses = specOf(pod).volumes!.filter((each) => each.persistentVolumeClaim?.claimName === name);
  return uses.every((each) => each.persistentVolumeClaim!.readOnly);
}

function checkMode(pod: Pod, volume: string, mode: string): void {
  const { containers, initContainers = [] } = specOf(pod);
  const wrong = mode === "Block" ? "volumeMounts" : "volumeDevices";
  if ([...containers, ...initContainers].some((each) => each[wrong]?.some(({ name }) => name === volume))) {
    throw new Error(`volume ${volume} has volumeMode ${mode}, but is specified in ${wrong}`);
  }
}

const statusesOf = ({ status }: Pod) => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
];

function usesVolume(pod: Pod, { spec }: PersistentVolume): boolean {
  const { namespace, name } = spec.claimRef!;
  return (
    pod.metadata.namespace === namespace && (specOf(pod).volumes ?? []).some((each) => claimNameOf(pod, each) === name)
  );
}
