/** Finds where a workload keeps its data. Pure. */
import { type KubeObject, normalizeHostPath, podTemplateOf } from "#api/index.ts";

/** Returns the node that the workload is pinned to, if any. */
export function assignedNodeOf(workload: KubeObject): string | undefined {
  const required =
    podTemplateOf(workload)?.spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  return required?.nodeSelectorTerms[0]?.matchFields?.[0]?.values?.[0];
}

/** Mounts with the same `location` lead to the same data. Objects other than workloads have no mounts. */
export function persistentMountsOf(workload: KubeObject) {
  const { containers = [], volumes = [] } = podTemplateOf(workload)?.spec ?? {};
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts);
  return mounts.flatMap(({ name, mountPath, readOnly, subPath = "" }) => {
    const { persistentVolumeClaim, hostPath, nfs, flexVolume } = volumes.find((each) => each.name === name) ?? {};
    const claimName = persistentVolumeClaim?.claimName;
    const pathIn = (root: string | undefined) => normalizeHostPath(`${root}/${subPath}`);
    // Devices and time zones hold no data.
    if (/^\/(dev\/|etc\/(localtime|timezone)$)/.test(hostPath?.path ?? "")) return [];
    const location =
      (claimName && `the volume ${claimName}${subPath && pathIn("")}`) ??
      (hostPath && `${assignedNodeOf(workload)}:${pathIn(hostPath.path)}`) ??
      (flexVolume && `smb:/${pathIn(flexVolume.options?.["source"])}`) ??
      (nfs && `nfs://${nfs.server}${pathIn(nfs.path)}`);
    return location === undefined ? [] : { mountPath, readOnly, claimName, location };
  });
}
