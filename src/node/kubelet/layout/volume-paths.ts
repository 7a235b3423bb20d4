/** Upstream's layout of a pod directory. Backup agents and drivers compute these paths themselves. */
import type { PersistentVolume, Volume } from "#api/types/core.v1.ts";

/** Subdirectories that contain mounts of data which outlives the pod. */
export const persistentVolumeDirectories = ["csi", "nfs", "local-volume"].map(
  (plugin) => `volumes/kubernetes.io~${plugin}`,
);

/**
 * Returns a volume's path relative to its pod directory, or undefined for host paths and images. `persistent` is the
 * PersistentVolume to which the volume's claim is bound.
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
  if (nfs ?? volume.flexVolume) return "nfs";
  if (persistent?.spec?.local) return "local-volume";
  if (volume.emptyDir) return "empty-dir";
  if (volume.configMap) return "configmap";
  if (volume.secret) return "secret";
  if (volume.downwardAPI) return "downward-api";
  return volume.projected && "projected";
}

/**
 * Returns the places for the files that the kubelet generates and containers can write. They count as ephemeral
 * storage, and are removed when the pod is evicted.
 */
export const generatedPathsOf = (podDirectory: string) => ({
  hosts: `${podDirectory}/etc-hosts`,
  containers: `${podDirectory}/containers`,
});
