/**
 * Wires this directory's parts together. To add a volume type, implement `VolumePlugin` and add it to the list below.
 */
import { isOffline } from "#api/client/index.ts";
import { CsiDrivers, type CsiDriversOptions } from "./csi/csi-drivers.ts";
import { CsiVolumes, type CsiVolumesOptions } from "./csi/csi-volumes.ts";
import { PodFreezeTracker } from "./freezes.ts";
import { createHostPathPlugin } from "./host-paths.ts";
import { VolumePathGuard, type VolumePathGuardOptions } from "./identity/path-guard.ts";
import { VolumeInventory, type VolumeInventoryOptions } from "./inventory.ts";
import { LocalVolumes, type LocalVolumesOptions } from "./local-volumes.ts";
import { MountMonitor } from "./mount-monitor.ts";
import { createCifsVolumes } from "./cifs.ts";
import { createNfsVolumes } from "./nfs.ts";
import type { PodMountsOptions } from "./pod-mounts.ts";
import { PodStorage, type PodStorageOptions } from "./pod-storage.ts";
import { VolumeArchives } from "./volume-archives.ts";
import { VolumePool } from "./volume-pool.ts";
import { VolumeSpace, type VolumeSpaceOptions } from "./volume-space.ts";

export type StorageOptions = Omit<PodStorageOptions, "plugins" | "monitor"> &
  Omit<CsiVolumesOptions, "drivers" | "monitor"> &
  CsiDriversOptions &
  Omit<VolumeInventoryOptions, "pool"> &
  Omit<
    LocalVolumesOptions,
    "inventory" | "freezes" | "usersOf" | "pendingUsersOf" | "untrackedClaims" | "paths" | "pool" | "space"
  > &
  Omit<VolumePathGuardOptions, "monitor"> &
  Pick<VolumeSpaceOptions, "onRoom"> &
  PodMountsOptions;

export function createStorage(options: StorageOptions) {
  const drivers = new CsiDrivers(options);
  const monitor = new MountMonitor(options.world.clock, options.host.storage);
  const csi = new CsiVolumes({ ...options, drivers, monitor });
  const paths = new VolumePathGuard({ ...options, monitor });
  const freezes = new PodFreezeTracker(options.world.clock);
  const pool: VolumePool = new VolumePool({
    ...options,
    usersOf: (path) => pods.usersOf(path),
    onDamage: () => void inventory.refresh(),
    makeRoom: (...need) => space.makeRoom(...need),
  });
  const inventory: VolumeInventory = new VolumeInventory({ ...options, pool });
  const space: VolumeSpace = new VolumeSpace({
    ...options,
    pool,
    writers: () => pods.localWriters(),
    listDirectories: () => inventory.read(),
    freeDeleted: (name) => local.freeDeleted(name),
  });
  const local: LocalVolumes = new LocalVolumes({
    ...options,
    inventory,
    freezes,
    paths,
    pool,
    space,
    isOffline: () => isOffline(options.client),
    usersOf: (path) => pods.usersOf(path),
    pendingUsersOf: (claims) => pods.pendingUsersOf(claims),
    untrackedClaims: () => pods.untrackedClaims(),
  });
  // Local volumes are represented as CSI volumes, so their plugin must come first.
  const plugins = [
    local,
    csi,
    createNfsVolumes(options, monitor),
    createCifsVolumes(options, monitor),
    createHostPathPlugin(options, paths),
  ];
  const pods = new PodStorage({ ...options, plugins, monitor });
  const archives = new VolumeArchives({ ...options, storage: pods, local, inventory });
  return { archives, drivers, csi, local, inventory, freezes, monitor, paths, pods, pool, space };
}
