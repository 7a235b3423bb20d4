import { type Draft, formatQuantity, type LocalDirectory, quantityFromValue } from "#api/index.ts";
import type { PersistentVolumeClaim } from "#api/types/core.v1.ts";

/** Claim size for a volume directory whose recorded capacity is lost. */
const capacityBytesDefault = 2 ** 30;

/** Sets `volumeName`, so that a waiting pod does not make the provisioner create an empty volume first. */
export function newClaim(
  metadata: { namespace: string; name: string },
  { capacityBytes }: Pick<LocalDirectory, "capacityBytes">,
): Draft<PersistentVolumeClaim> {
  const resources = {
    requests: {
      storage: formatQuantity(quantityFromValue(capacityBytes ?? capacityBytesDefault, "BinarySI")),
    },
  };
  const volumeName = `pvc-${crypto.randomUUID()}`;
  return { metadata, spec: { accessModes: ["ReadWriteOnce"], resources, storageClassName: "local", volumeName } };
}
