/** Reports this node's local volume and snapshot directories in its LocalVolumeInventory. */
import { type Client, undefinedIfNotFound } from "#api/client/index.ts";
import { inventoryDirectoriesMax, type LocalDirectory, localVolumeInventories, semanticallyEqual } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Cancel, repeat, Semaphore, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import {
  siblingPath,
  isVolumeDirectoryName,
  volumeMetadataBytesMax,
  localDirectories,
  localStorageKinds,
  parseVolumeMetadata,
} from "./local-directories.ts";

export interface VolumeInventoryOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly nodeName: string;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly node: () => Node | undefined;
}

/** Polling interval, to detect outside changes to the disk and restores of the store. */
const periodMs = 15_000;

export class VolumeInventory {
  readonly #options: VolumeInventoryOptions;
  readonly #turn = new Semaphore(1);
  #cancel: Cancel | undefined;
  /** Most nodes never have a local volume. This flag lets such nodes query the API only once. */
  #isKnownAbsent = false;

  constructor(options: VolumeInventoryOptions) {
    this.#options = options;
  }

  /** The Node must exist. */
  start(): void {
    void this.refresh();
    this.#cancel = repeat(this.#options.world.clock, periodMs, () => this.refresh());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Like `publish`, but never rejects. A failure is retried in the next period. */
  async refresh(): Promise<void> {
    await this.publish().catch((error: unknown) => {
      this.#options.world.log.debug("failed to report the local volume inventory", { error });
    });
  }

  /** Resolves once the inventory in the API matches the disk. */
  publish(): Promise<void> {
    return this.#turn.run(async () => {
      const { client, nodeName: name, node } = this.#options;
      const directories = await this.read();
      if (directories.length === 0 && this.#isKnownAbsent) return;
      const present = await undefinedIfNotFound(client.get(localVolumeInventories, { name }));
      this.#isKnownAbsent = present === undefined && directories.length === 0;
      if (this.#isKnownAbsent) return;
      const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid: node()!.metadata.uid }];
      const wanted = { ...present, metadata: { ...present?.metadata, name, ownerReferences }, spec: { directories } };
      if (present === undefined) await client.create(localVolumeInventories, wanted);
      else if (!semanticallyEqual(present, wanted)) await client.update(localVolumeInventories, wanted);
    });
  }

  /** Lists volumes first, so that snapshots are dropped if there are too many entries. */
  async read(): Promise<readonly LocalDirectory[]> {
    const { host, directory } = this.#options;
    const directories: LocalDirectory[] = [];
    for (const kind of localStorageKinds) {
      const parent = `${directory}/${localDirectories[kind]}`;
      for (const name of (await host.list(parent)).filter(isVolumeDirectoryName).toSorted()) {
        if (await host.storage.isStandIn(`${parent}/${name}`)) continue;
        const label =
          kind === "localVolumes" &&
          (await host.readFile(siblingPath(`${parent}/${name}`, "label"), volumeMetadataBytesMax));
        directories.push({ kind, name, ...(label && parseVolumeMetadata(label)) });
      }
    }
    return directories.slice(0, inventoryDirectoriesMax);
  }
}
