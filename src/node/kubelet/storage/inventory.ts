/** Reports this node's local volume and snapshot directories in its LocalVolumeInventory. */
import pLimit from "p-limit";
import { type Client, undefinedIfNotFound } from "#api/client/index.ts";
import { inventoryDirectoriesMax, type LocalDirectory, localVolumeInventories, semanticallyEqual } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import {
  siblingPath,
  isVolumeDirectoryName,
  volumeMetadataBytesMax,
  localParentsOf,
  localPathOf,
  localStorageKinds,
  parseVolumeMetadata,
} from "./local-directories.ts";
import type { VolumePool } from "./volume-pool.ts";

export interface VolumeInventoryOptions {
  readonly world: World;
  readonly client: Client;
  readonly host: KubeletHost;
  readonly nodeName: string;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly node: () => Node | undefined;
  readonly pool: Pick<VolumePool, "whileMounted" | "damageOf">;
}

/** Polling interval, to detect outside changes to the disk and restores of the store. */
const periodMs = 15_000;

const withdrawalAnnotation = "local.kubun.dev/fence-withdrawal";

export class VolumeInventory {
  readonly #options: VolumeInventoryOptions;
  readonly #turn = pLimit(1);
  #cancel: Cancel | undefined;
  /** Most nodes never have a local volume. This flag lets such nodes query the API only once. */
  #isKnownAbsent = false;
  #fenced: ReadonlySet<string> = new Set();
  /** Set by each withdrawal of a fence. */
  #withdrawal: string | undefined;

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

  /** Reports exactly these volume directories as fenced. */
  confirmFences(directories: ReadonlySet<string>): Promise<void> {
    this.#fenced = directories;
    return this.publish();
  }

  /**
   * Like `confirmFences`, but resolves only once no earlier report can take effect any more. It always writes, because
   * a confirmation that has timed out could otherwise still be applied.
   */
  withdrawFences(remaining: ReadonlySet<string>): Promise<void> {
    this.#withdrawal = this.#options.world.random.uuid();
    return this.confirmFences(remaining);
  }

  /** Resolves once the inventory in the API matches the disk. */
  publish(): Promise<void> {
    return this.#turn(async () => {
      const { client, nodeName: name, node } = this.#options;
      const directories = await this.read();
      if (directories.length === 0 && this.#isKnownAbsent) return;
      const present = await undefinedIfNotFound(client.get(localVolumeInventories, { name }));
      this.#isKnownAbsent = present === undefined && directories.length === 0;
      if (this.#isKnownAbsent) return;
      const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid: node()!.metadata.uid }];
      const annotations = this.#withdrawal && {
        ...present?.metadata.annotations,
        [withdrawalAnnotation]: this.#withdrawal,
      };
      const metadata = { ...present?.metadata, name, ownerReferences, ...(annotations && { annotations }) };
      const wanted = { ...present, metadata, spec: { directories } };
      if (present === undefined) await client.create(localVolumeInventories, wanted);
      else if (!semanticallyEqual(present, wanted)) await client.update(localVolumeInventories, wanted);
    });
  }

  /** Lists volumes first, so that snapshots are dropped if there are too many entries. */
  read(): Promise<readonly LocalDirectory[]> {
    return this.#options.pool.whileMounted(() => this.#read());
  }

  async #read(): Promise<readonly LocalDirectory[]> {
    const { host, directory, pool } = this.#options;
    const directories: LocalDirectory[] = [];
    for (const kind of localStorageKinds) {
      for (const parent of localParentsOf(directory, kind)) {
        for (const name of (await host.list(parent)).filter(isVolumeDirectoryName).toSorted()) {
          const path = `${parent}/${name}`;
          if (path !== localPathOf(directory, kind, name) || (await host.storage.isStandIn(path))) continue;
          const label =
            kind === "localVolumes" && (await host.readFile(siblingPath(path, "label"), volumeMetadataBytesMax));
          const damage = pool.damageOf(path);
          directories.push({
            kind,
            name,
            ...(label && parseVolumeMetadata(label)),
            ...(damage && { damage }),
            ...(this.#fenced.has(name) && { fenced: true }),
          });
        }
      }
    }
    return directories.slice(0, inventoryDirectoriesMax);
  }
}
