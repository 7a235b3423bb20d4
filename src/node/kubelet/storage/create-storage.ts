/** Joins the parts of this folder. A new type of volume is a `VolumePlugin`, and an entry in the list below. */
import { CsiDrivers, type CsiDriversOptions } from "./csi/csi-drivers.ts";
import { CsiVolumes, type CsiVolumesOptions } from "./csi/csi-volumes.ts";
import { createHostPaths } from "./host-paths.ts";
import { LocalVolumes, type LocalVolumesOptions } from "./local-volumes.ts";
import { createNfsVolumes } from "./nfs.ts";
import type { PodMountsOptions } from "./pod-mounts.ts";
import { PodStorage, type PodStorageOptions } from "./pod-storage.ts";

export type StorageOptions = Omit<PodStorageOptions, "plugins"> &
  Omit<CsiVolumesOptions, "drivers"> &
  CsiDriversOptions &
  LocalVolumesOptions &
  PodMountsOptions;

export function createStorage(options: StorageOptions) {
  const drivers = new CsiDrivers(options);
  const csi = new CsiVolumes({ ...options, drivers });
  const local = new LocalVolumes(options);
  // Local volumes have the form of CSI volumes, so they come first.
  const plugins = [local, csi, createNfsVolumes(options), createHostPaths(options)];
  return { drivers, csi, local, pods: new PodStorage({ ...options, plugins }) };
}
