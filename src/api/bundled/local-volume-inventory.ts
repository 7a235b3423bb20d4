/** LocalVolumeInventory: the folders of local volumes and snapshots that lie on the disk of one node. */
import type { LocalKind } from "../kinds/storage/local-volumes.ts";
import type { KubeObject } from "../meta/object.ts";
import { count, defineOwnKind, object } from "./own-kind.ts";

/** The object has the name of its node, whose kubelet writes it. A node that never had a folder has none. */
export interface LocalVolumeInventory extends KubeObject {
  readonly spec: { readonly folders: readonly LocalFolder[] };
}

export interface LocalFolder {
  readonly kind: LocalKind;
  readonly name: string;
  /** `claim` is the `namespace/name` of the claim through which a pod has last mounted the folder. */
  readonly claim?: string;
  readonly capacityBytes?: number;
}

/** With this many folders, the object stays well below the limit of the store. */
export const inventoryFoldersMax = 5_000;

const folder = object(
  {
    kind: { type: "string", enum: ["localVolumes", "localSnapshots"] },
    name: { type: "string", maxLength: 255, description: "The name below kubelet/volumes or kubelet/snapshots." },
    claim: { type: "string", maxLength: 317, description: "The claim through which a pod has last mounted it." },
    capacityBytes: count,
  },
  ["kind", "name"],
);

export const { reference: localVolumeInventories, definition: localVolumeInventoryDefinition } =
  defineOwnKind<LocalVolumeInventory>({
    kind: "LocalVolumeInventory",
    plural: "localvolumeinventories",
    namespaced: false,
    description: "The folders of local volumes and their snapshots on one node, as its kubelet finds them.",
    columns: [],
    spec: object({ folders: { type: "array", maxItems: inventoryFoldersMax, items: folder } }, ["folders"]),
  });
