/** The kubelet part that prepares a pod's volumes and devices before its containers start. */
import { dirname } from "node:path/posix";
import { keyOf } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { KubeletDependencies } from "../base.ts";
import { deviceRequestsOf } from "../devices/allocation-plan.ts";
import { DeviceAllocations } from "../devices/device-allocations.ts";
import { DevicePlugins } from "../devices/device-plugins.ts";
import { DraDrivers } from "../devices/drivers.ts";
import { PodDevices } from "../devices/pod-devices.ts";
import { PreparedClaims } from "../devices/prepared-claims.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import type { PluginCall, PluginWatch } from "../plugins/plugin-call.ts";
import { PluginRegistry } from "../plugins/plugin-registry.ts";
import { socketPaths } from "../server/socket-paths.ts";
import { createStorage } from "../storage/create-storage.ts";
import type { PodFreezeTracker } from "../storage/freezes.ts";
import type { VolumePathGuard } from "../storage/identity/path-guard.ts";
import type { VolumeInventory } from "../storage/inventory.ts";
import type { LocalVolumes, LocalVolumesOptions } from "../storage/local-volumes.ts";
import type { MountMonitor } from "../storage/mount-monitor.ts";
import type { PodStorage } from "../storage/pod-storage.ts";
import type { SharedVolumePool, VolumePool } from "../storage/volume-pool.ts";
import type { VolumeSpace } from "../storage/volume-space.ts";
import { CertificateSources } from "./certificate-sources.ts";
import { createConfigMapSecretCache, type ConfigMapSecretCache } from "./configmaps-and-secrets.ts";
import { createVolumeManager, type VolumeManager } from "./volume-manager.ts";
import { VolumeViews } from "./volume-views.ts";
import type { VolumeArchives } from "../storage/volume-archives.ts";

export interface VolumeSubsystem extends Disposable {
  readonly volumes: VolumeManager;
  readonly devices: PodDevices;
  readonly devicePlugins: DevicePlugins;
  /** The ConfigMaps and Secrets that pods refer to. */
  readonly references: ConfigMapSecretCache;
  readonly localVolumes: LocalVolumes;
  readonly pool: SharedVolumePool;
  readonly space: Pick<VolumeSpace, "start" | "reclaim">;
  readonly checkPool: VolumePool["check"];
  readonly listDirectories: VolumeInventory["read"];
  readonly inventory: Pick<VolumeInventory, "confirmFences" | "withdrawFences">;
  readonly volumeArchives: VolumeArchives;
  readonly paths: VolumePathGuard;
  /** Returns the path of one of the pod's claims or NFS shares, or undefined if it is not set up. */
  readonly mountPathOf: (pod: Pod, volumeName: string) => string | undefined;
  readonly hasBrokenMount: MountMonitor["hasBrokenMount"];
  readonly wasFrozen: PodFreezeTracker["wasFrozen"];
  readonly measureClaims: PodStorage["measure"];
  /**
   * Starts to replace the projected tokens that another key has signed. Returns the running pods that still have such a
   * token, as `namespace/name`.
   */
  readonly refreshTokens: (keyId: string) => readonly string[];
  /** Returns the uids of the pods for which drivers have prepared or mounted something. */
  readonly podsOfDrivers: () => readonly string[];
  /** Reports problems with volume views, CSI drivers, mounts and pod devices. */
  readonly problems: () => readonly ComponentProblem[];
  /**
   * Calls `listener` with the UID of a pod whose sources have changed, or with undefined for all pods when a driver
   * registers.
   */
  onChange(listener: (podUid: string | undefined) => void): void;
  /** Loads the records that a previous kubelet left on disk. */
  load(): Promise<void>;
  /**
   * Unless the node is in offline mode, the Node object must exist first, because CSI registration updates the Node,
   * and the Node owns the LocalVolumeInventory.
   */
  startDrivers(): Promise<void>;
}

export interface VolumeSubsystemOptions {
  readonly node: Pick<NodeSubsystem, "object" | "follow" | "refresh">;
  /** Returns the pods that are bound to this node. */
  readonly boundPods: () => Iterable<Pod>;
  readonly podsSynced: Promise<void>;
  readonly workerPodOf: (uid: string) => Pod | undefined;
  readonly callPlugin: PluginCall;
  readonly watchPlugin: PluginWatch;
  readonly reachPeer: LocalVolumesOptions["reachPeer"];
  readonly admitHostPaths: (paths: readonly string[], signal: AbortSignal) => Promise<void>;
}

export function createVolumeSubsystem(
  base: KubeletDependencies,
  {
    node,
    boundPods,
    podsSynced,
    workerPodOf,
    callPlugin: call,
    watchPlugin: watch,
    reachPeer,
    admitHostPaths,
  }: VolumeSubsystemOptions,
): VolumeSubsystem {
  const { world, client, host, events, nodeName, directory, podDirectory, driverDirectory } = base;
  const listeners: ((podUid: string | undefined) => void)[] = [];
  const onChange = (podUid?: string): void => {
    for (const listener of listeners) listener(podUid);
  };

  const references = createConfigMapSecretCache({ world, client, onChange });
  const certificates = new CertificateSources({ world, client, events, nodeName, onChange });
  const plugins = new PluginRegistry({
    world,
    host,
    call,
    directory: `${driverDirectory}/plugins_registry`,
    onRegistered: () => onChange(),
  });
  const storage = createStorage({
    world,
    client,
    host,
    events,
    references,
    plugins,
    call,
    nodeName,
    root: driverDirectory,
    directory,
    podDirectory,
    reachPeer,
    node: () => node.object,
    pods: boundPods,
    podsSynced,
    workerPodOf,
    runtime: base.runtime,
    onUsable: onChange,
    onRoom: onChange,
    onInUseChanged: node.refresh,
  });
  node.follow({ volumesInUse: () => storage.csi.inUse });
  const views = new VolumeViews(base);
  const volumes = createVolumeManager({
    world,
    metrics: base.metrics,
    client,
    host,
    references,
    certificates,
    podDirectory,
    views,
    storage: storage.pods,
    paths: storage.paths,
    admitHostPaths,
  });
  const drivers = new DraDrivers({ world, client, nodeName, plugins });
  const claims = new PreparedClaims({ world, client, host, drivers, call, directory: `${directory}/resource-claims` });
  /** Wakes the pods that wait for plugin devices or report their health. */
  const wakeDeviceUsers = (): void => {
    const users = [...boundPods()].filter((pod) => deviceRequestsOf(pod).length > 0);
    for (const uid of new Set([...users.map(({ metadata }) => metadata.uid), ...allocations.podUids()])) onChange(uid);
  };
  const devicePlugins = new DevicePlugins({
    world,
    host,
    events,
    call,
    watch,
    registry: plugins,
    directory: dirname(`${driverDirectory}/${socketPaths.devicePlugins}`),
    file: `${directory}/device-plugin-resources`,
    onChange() {
      node.refresh();
      wakeDeviceUsers();
    },
  });
  node.follow({ devices: () => devicePlugins.resources() });
  const allocations = new DeviceAllocations({
    log: world.log,
    host,
    call,
    plugins: devicePlugins,
    directory: `${directory}/device-allocations`,
    capacityOf: (resource) => node.object?.status?.capacity?.[resource],
    onReleased: wakeDeviceUsers,
  });
  const devices = new PodDevices({ claims, allocations, host });

  return {
    volumes,
    devices,
    devicePlugins,
    references,
    localVolumes: storage.local,
    pool: storage.pool,
    space: storage.space,
    checkPool: (timeMsMax) => storage.pool.check(timeMsMax),
    inventory: storage.inventory,
    listDirectories: () => storage.inventory.read(),
    volumeArchives: storage.archives,
    paths: storage.paths,
    mountPathOf: (pod, volumeName) => storage.pods.get(pod, volumeName)?.path,
    hasBrokenMount: (podUid) => storage.monitor.hasBrokenMount(podUid),
    wasFrozen: (podUid, sinceMs) => storage.freezes.wasFrozen(podUid, sinceMs),
    measureClaims: (pod) => storage.pods.measure(pod),
    refreshTokens(keyId) {
      const stale = [...boundPods()].filter((pod) => volumes.expireTokens(pod, keyId));
      for (const { metadata } of stale) if (!metadata.deletionTimestamp) onChange(metadata.uid);
      return stale
        .filter(({ metadata, status }) => status?.phase === "Running" && !metadata.deletionTimestamp)
        .map(keyOf);
    },
    podsOfDrivers: () => [...devices.podUids(), ...storage.csi.podUids()],
    problems: () => [
      ...storage.paths.problems,
      ...storage.pool.problems,
      ...storage.space.problems,
      ...views.problems,
      ...storage.csi.problems,
      ...storage.monitor.problems,
      ...allocations.problems([...boundPods()]),
    ],
    onChange: (listener) => void listeners.push(listener),
    async load() {
      await storage.pool.reopen();
      storage.local.recover();
      for (const each of [claims, allocations, devicePlugins]) await each.load();
      await storage.csi.load();
      await storage.paths.start();
    },
    async startDrivers() {
      storage.inventory.start();
      await plugins.start();
      drivers.start();
      storage.drivers.start();
    },
    [Symbol.dispose]() {
      for (const each of [
        certificates,
        plugins,
        storage.csi,
        storage.drivers,
        storage.inventory,
        storage.monitor,
        storage.paths,
        storage.pool,
        storage.space,
        drivers,
        claims,
        devicePlugins,
        references,
      ])
        each.stop();
    },
  };
}
