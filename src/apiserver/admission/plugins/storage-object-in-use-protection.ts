/**
 * StorageObjectInUseProtection: adds a finalizer to PVCs, volumes and VolumeAttributesClasses, which a controller
 * removes once they are no longer in use.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/storage/storageobjectinuseprotection
 */
import { lookupTable } from "#lib/base/index.ts";
import type { AdmissionPlugin } from "../plugin.ts";

const finalizers = lookupTable<string>({
  "/persistentvolumeclaims": "kubernetes.io/pvc-protection",
  "/persistentvolumes": "kubernetes.io/pv-protection",
  "storage.k8s.io/volumeattributesclasses": "kubernetes.io/vac-protection",
});

export const storageObjectInUseProtection: AdmissionPlugin = {
  name: "StorageObjectInUseProtection",
  operations: ["CREATE"],
  matches: ({ definition, subresource }) =>
    `${definition.group}/${definition.plural}` in finalizers && subresource === "",
  admit({ definition, object }) {
    const { metadata } = object!;
    const finalizer = finalizers[`${definition.group}/${definition.plural}`]!;
    if (!metadata.finalizers?.includes(finalizer)) metadata.finalizers = [...(metadata.finalizers ?? []), finalizer];
  },
};
