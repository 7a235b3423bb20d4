/**
 * PersistentVolumeClaimResize: allows a bound PVC to request more storage only if its StorageClass allows volume
 * expansion.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/storage/persistentvolume/resize
 */
import { compareQuantities, type Draft, forbidden, tryParseQuantity, zeroQuantity } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { forResource, type AdmissionPlugin, type PluginContext } from "../plugin.ts";
import { betaClassAnnotation } from "./default-classes.ts";

export function persistentVolumeClaimResize({ get }: PluginContext): AdmissionPlugin {
  const claimResource = { group: "", resource: "persistentvolumeclaims" };
  return {
    name: "PersistentVolumeClaimResize",
    operations: ["UPDATE"],
    matches: forResource(claimResource),
    validate({ object, old, name }) {
      const next = object as Draft<PersistentVolumeClaim>;
      if (!grows(next, old as Draft<PersistentVolumeClaim>)) return;
      if (next.status?.phase !== "Bound")
        throw forbidden(claimResource, name, "Only bound persistent volume claims can be expanded");
      const className = next.metadata.annotations?.[betaClassAnnotation] ?? next.spec?.storageClassName ?? "";
      const found = get({ group: "storage.k8s.io", resource: "storageclasses" }, { namespace: "", name: className });
      if ((found as { allowVolumeExpansion?: boolean } | undefined)?.allowVolumeExpansion) return;
      const why =
        "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize";
      throw forbidden(claimResource, name, why);
    },
  };
}

function grows(next: Draft<PersistentVolumeClaim>, old: Draft<PersistentVolumeClaim>): boolean {
  const size = ({ spec }: Draft<PersistentVolumeClaim>) =>
    tryParseQuantity(spec?.resources?.requests?.["storage"] ?? "0") ?? zeroQuantity;
  return compareQuantities(size(next), size(old)) > 0;
}
