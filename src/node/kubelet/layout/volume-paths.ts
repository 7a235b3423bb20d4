/** Upstream's layout of the directory of a pod. Backup agents and drivers compute these paths themselves. */
import type { PersistentVolume, Volume } from "#api/types/core.v1.ts";

/** These folders have mounts of data that outlives the pod. */
export const persistentFolders = ["csi", "nfs", "local-volume"].map((plugin) => `volumes/kubernetes.io~${plugin}`);

/**
 * Returns the path of a volume, relative to the directory of its pod. `persistent` is what its claim is bound to. Host
 * paths and images have no such path.
 */
export function volumePathOf(volume: Volume, persistent?: PersistentVolume): string | undefined {
  const plugin = pluginOf(volume, persistent);
  if (plugin === undefined) return undefined;
  const entry = `kubernetes.io~${plugin}/${persistent?.metadata.name ?? volume.name}`;
  if (isBlockVolume(persistent)) return `volumeDevices/${entry}`;
  return plugin === "csi" ? `volumes/${entry}/mount` : `volumes/${entry}`;
}

export const isBlockVolume = (persistent: PersistentVolume | undefined): boolean =>
  persistent?.spec?.volumeMode === "Block";

function pluginOf(volume: Volume, persistent: PersistentVolume | undefined): string | undefined {
  const { csi, nfs } = persistent?.spec ?? volume;
  if (csi) return "csi";
  if (nfs) return "nfs";
  if (persistent?.spec?.local) return "local-volume";
  if (volume.emptyDir) return "empty-dir";
  if (volume.configMap) return "configmap";
  if (volume.secret) return "secret";
  if (volume.downwardAPI) return "downward-api";
  return volume.projected && "projected";
}
