import { nameColumn, textColumn } from "../../columns.ts";
import { validateDns1123Subdomain } from "#api/meta/checks.ts";
import { validateLabelSelector } from "#api/meta/labels.ts";
import { tryParseQuantity } from "#api/meta/quantity.ts";
import { invalidValue } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { CSIStorageCapacity } from "#api/types/storage.v1.ts";
import { normalizeQuantityField } from "../../core/v1/pod/resources.ts";

export const csiStorageCapacities = defineResource<CSIStorageCapacity>({
  group: "storage.k8s.io",
  version: "v1",
  kind: "CSIStorageCapacity",
  plural: "csistoragecapacities",
  namespaced: true,
  allowsUnconditionalUpdate: false,
  defaults: (capacity) => {
    normalizeQuantityField(capacity, "capacity");
    normalizeQuantityField(capacity, "maximumVolumeSize");
  },
  validate: ({ nodeTopology, storageClassName, capacity }) => [
    ...validateLabelSelector(nodeTopology, "nodeTopology", { checkValues: true }),
    ...validateDns1123Subdomain(storageClassName ?? "", "storageClassName"),
    ...(capacity !== undefined && (tryParseQuantity(capacity)?.nanos ?? 0n) < 0n
      ? [invalidValue("capacity", capacity, "must be greater than or equal to 0")]
      : []),
  ],
  validateUpdate: (next, old) => [
    ...validateImmutable(next.nodeTopology, old.nodeTopology, "nodeTopology"),
    ...validateImmutable(next.storageClassName, old.storageClassName, "storageClassName"),
  ],
  columns: [
    nameColumn,
    textColumn("StorageClassName", "Name of the StorageClass", ({ storageClassName }) => storageClassName ?? ""),
    textColumn("Capacity", "Free capacity", ({ capacity }) => capacity ?? ""),
  ],
});
