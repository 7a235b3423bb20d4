import type { Manifest } from "#api/meta/object.ts";
import type { CustomResourceDefinition } from "../types/apiextensions.v1.ts";
import { addressPoolDefinition } from "./address-pool.ts";
import { clusterImageDefinition } from "./cluster-image.ts";
import { deletedClaimDefinition } from "./deleted-claim.ts";
import { deletedNamespaceDefinition } from "./deleted-namespace.ts";
import { dnsConfigDefinition } from "./dns-config.ts";
import { localVolumeInventoryDefinition } from "./local-volume-inventory.ts";
import { serviceTrafficDefinition } from "./service-traffic.ts";
import { volumeMoveDefinition } from "./volume-move.ts";

export * from "./image-names.ts";
export * from "./image-report.ts";
export {
  conditionsProperty,
  countProperty,
  defineBundledKind,
  describedStringProperty,
  immutableSpecRule,
  arrayProperty,
  objectProperty,
  readyColumn,
  stringProperty,
} from "./bundled-kind.ts";
export * from "./volume-snapshots.ts";
export { type AddressPool, addressPools } from "./address-pool.ts";
export {
  type ClusterImage,
  clusterImages,
  pushedIndexesAnnotation,
  unclaimedImagePrefix,
  workerImagePrefix,
} from "./cluster-image.ts";
export {
  type DeletedClaim,
  deletedClaims,
  type DeletedClaimStatus,
  eraseFilesFinalizer,
  erasureCauseOf,
} from "./deleted-claim.ts";
export {
  type DeletedNamespace,
  deletedNamespaces,
  type DeletedNamespaceStatus,
  savedObjectsSecretType,
} from "./deleted-namespace.ts";
export * from "./deletion-retention.ts";
export {
  checkDnsConfig,
  type ClusterDns,
  type DNSConfig,
  dnsConfigName,
  dnsConfigs,
  type DNSConfigSpec,
} from "./dns-config.ts";
export {
  inventoryDirectoriesMax,
  type LocalDirectory,
  localVolumeInventories,
  type LocalVolumeInventory,
} from "./local-volume-inventory.ts";
export * from "./saved-claim.ts";
export * from "./service-traffic.ts";
export {
  isVolumeMoveFinished,
  type MovingVolume,
  type VolumeMove,
  volumeMoves,
  type VolumeMoveStatus,
} from "./volume-move.ts";

export const bundledCrds: readonly Manifest<CustomResourceDefinition>[] = [
  addressPoolDefinition,
  clusterImageDefinition,
  deletedClaimDefinition,
  deletedNamespaceDefinition,
  dnsConfigDefinition,
  localVolumeInventoryDefinition,
  serviceTrafficDefinition,
  volumeMoveDefinition,
];
