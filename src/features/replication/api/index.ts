/** The kind VolumeReplication, and the kubelet routes of replicated volumes. */
import type { Manifest } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { volumeReplicationDefinition } from "./volume-replication.ts";

export * from "./kubelet-routes.ts";
export * from "./lineage.ts";
export * from "./volume-replication.ts";

export const replicationKinds: readonly Manifest<CustomResourceDefinition>[] = [volumeReplicationDefinition];
