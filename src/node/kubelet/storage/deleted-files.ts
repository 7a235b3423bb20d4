/** Frees the files of deleted claims before their time, when their space is needed. */
import { dirname } from "node:path/posix";
import type { LocalDirectory } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { localPathOf } from "./local-directories.ts";

export interface DeletedFilesOptions {
  readonly world: World;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly listDirectories: () => Promise<readonly LocalDirectory[]>;
  /** Returns false if the claim has been brought back meanwhile. */
  readonly freeDeleted: (name: string) => Promise<boolean>;
}

export interface RoomNeed {
  /** Completes "to make room for". */
  readonly purpose: string;
  /** Whether freeing the directory at `path` adds to the room. */
  readonly helps: (path: string) => boolean;
  /** Called before each directory is freed, with the number that has been. */
  readonly isMet: (freed: number) => Promise<boolean>;
  /** Nothing is freed if all of the files are smaller, because the work would fail anyway. */
  readonly bytesMin?: number | undefined;
}

export class DeletedFiles {
  readonly #options: DeletedFilesOptions;

  constructor(options: DeletedFilesOptions) {
    this.#options = options;
  }

  /** Returns the oldest first. Files that were set aside, or kept from a standby, have no `deletedAt`. */
  async list(): Promise<readonly (LocalDirectory & { readonly path: string })[]> {
    const { directory, listDirectories } = this.#options;
    return (await listDirectories())
      .filter(({ kind, deletedAt }) => kind === "localVolumes" && deletedAt !== undefined)
      .toSorted((a, b) => a.deletedAt!.localeCompare(b.deletedAt!))
      .map((each) => ({ ...each, path: localPathOf(directory, each.kind, each.name) }));
  }

  /** Returns whether it has freed anything. */
  async free({ purpose, helps, isMet, bytesMin = 0 }: RoomNeed): Promise<boolean> {
    const { world, host, events, freeDeleted } = this.#options;
    const candidates = (await this.list()).filter(({ path }) => helps(path));
    if (bytesMin > 0 && (await this.measure(helps, bytesMin)) < bytesMin) return false;

    let freed = 0;
    for (const { name, claim, deletedAt, path } of candidates) {
      if (await isMet(freed)) break;
      try {
        if (!(await freeDeleted(name))) continue;
        freed++;
        const files = `the files of ${claim ? `claim ${claim}` : "a claim"}, deleted at ${deletedAt}`;
        events.node("Warning", "DeletedFilesFreed", `Freed ${files} (directory ${name}), to make room for ${purpose}`);
        await host.storage.awaitFreedSpace(dirname(path));
      } catch (error) {
        world.log.warn("failed to free the files of a deleted claim", { directory: name, error });
      }
    }
    return freed > 0;
  }

  /** Stops counting at `bytesMax`. */
  async measure(helps: RoomNeed["helps"], bytesMax = Infinity): Promise<number> {
    let bytes = 0;
    for (const { path } of await this.list()) {
      if (bytes >= bytesMax || !helps(path)) continue;
      bytes += (await this.#options.host.diskUsage(path, { pauseMs: 1 }).catch(() => undefined))?.bytes ?? 0;
    }
    return bytes;
  }
}
