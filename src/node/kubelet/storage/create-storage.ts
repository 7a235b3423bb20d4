/** Joins the parts of this folder. A new type of volume is a `VolumePlugin`, and an entry in the list below. */
import { CsiDrivers, type CsiDriversOptions } from "./csi/csi-drivers.ts";
import { CsiVolumes, type CsiVolumesOptions } from "./csi/csi-volumes.ts";
import { createHostPaths } from "./host-paths.ts";
import { LocalVolumes, type LocalVolumesOptions } from "./local-volumes.ts";
import { createNfsVolumes } from "./nfs.ts";
import { PodStorage, type PodStorageOptions } from "./pod-storage.ts";

export type StorageOptions = Omit<PodStorageOptions, "plugins"> &
  Omit<CsiVolumesOptions, "drivers"> &
  CsiDriversOptions &
  LocalVolumesOptions & { readonly podDirectory: (podUid: string) => string };

export function createStorage(options: StorageOptions) {
  const { host, podDirectory } = options;
  const drivers = new CsiDrivers(options);
  const csi = new CsiVolumes({ ...options, drivers });
  const local = new LocalVolumes(options);
  // Local volumes have the form of CSI volumes, so they come first.
  const plugins = [local, csi, createNfsVolumes(host, podDirectory), createHostPaths(host)];
  return { drivers, csi, local, pods: new PodStorage({ ...options, plugins }) };
}
