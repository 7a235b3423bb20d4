import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { VolumeSnapshot } from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";

/**
 * Read-only snapshots in the pool, at `ROOT/REPLICATION/DIRECTORY/GENERATION`. Each DIRECTORY is a subvolume too, so
 * that `btrfs receive` finds a snapshot's parent without seeing the rest of the pool.
 */
export class SnapshotTree {
  readonly #files: KubeletExtensionContext["host"];
  readonly #host: ReplicationHost;
  readonly #root: string;

  constructor({ host: files, pool }: KubeletExtensionContext, host: ReplicationHost, root: "sent" | "received") {
    this.#files = files;
    this.#host = host;
    this.#root = `${pool.paths.root}/${root}`;
  }

  pathOf(name: string, ...below: readonly string[]): string {
    return [this.#root, name, ...below].join("/");
  }

  names(): Promise<readonly string[]> {
    return this.#files.list(this.#root);
  }

  async has(name: string, { directory, generation }: VolumeSnapshot): Promise<boolean> {
    return (await this.#files.list(this.pathOf(name, directory))).includes(generation);
  }

  async directoriesOf(name: string): Promise<readonly string[]> {
    return (await this.#files.list(this.pathOf(name))).filter((each) => !each.startsWith("."));
  }

  /** Deletes the directory's snapshots, except those in `kept`. */
  async keepOnly(name: string, directory: string, kept: readonly VolumeSnapshot[]): Promise<void> {
    const generations = kept.filter((each) => each.directory === directory).map(({ generation }) => generation);
    for (const generation of await this.#files.list(this.pathOf(name, directory)))
      if (!generations.includes(generation)) await this.#host.destroy(this.pathOf(name, directory, generation));
    if (generations.length === 0) await this.#host.destroy(this.pathOf(name, directory));
  }

  async remove(name: string): Promise<void> {
    for (const directory of await this.directoriesOf(name)) await this.keepOnly(name, directory, []);
    await this.#files.removeTree(this.pathOf(name));
  }
}
