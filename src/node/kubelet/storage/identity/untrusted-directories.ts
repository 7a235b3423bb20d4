/**
 * Remembers the host directories whose content comes from containers or backups, and confines their symlinks to them.
 *
 * @see docs/internals/volumes.md#symlinks-in-host-paths
 */
import { dirname } from "node:path/posix";
import * as v from "valibot";
import { isWithin } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../../base.ts";
import { localParentsOf } from "../local-directories.ts";
import type { ResolvedPath, Symlink } from "../storage-host.ts";
import { formatVolumeAcceptCommand, PathError } from "./path-error.ts";
import { PathIdentityRecords } from "./path-records.ts";

type Dependencies = Pick<KubeletDependencies, "host" | "nodeName" | "directory">;

export class UntrustedDirectories {
  readonly #of: Dependencies;
  /** Keyed by real path. A record outlives its pod, as the pod's symlinks do. */
  readonly #directories: PathIdentityRecords<true>;
  /** The targets of the symlinks that an administrator has made or accepted. */
  readonly #trustedSymlinks: PathIdentityRecords<string>;

  constructor(of: Dependencies) {
    this.#of = of;
    this.#directories = new PathIdentityRecords(of.host, `${of.directory}/untrusted-directories.json`, v.literal(true));
    this.#trustedSymlinks = new PathIdentityRecords(of.host, `${of.directory}/trusted-symlinks.json`, v.string());
  }

  async add(path: string): Promise<void> {
    await this.#directories.set((await this.#of.host.storage.tracePath(path)).realPath, true);
  }

  /**
   * Returns the path to use instead of `path`. A path that only root can redirect is returned unchanged.
   *
   * @param remembers whether to keep trusting the path's symlinks if their directories become untrusted later
   * @throws PathError if the path leads through a symlink to a place that its author may not have had access to
   */
  async resolve(path: string, { remembers }: { readonly remembers: boolean }): Promise<ResolvedPath> {
    const { realPath, symlinks, isUserWritable } = await this.#of.host.storage.tracePath(path);
    let isExposed = isUserWritable || (await this.#directoryAround(realPath)) !== undefined;
    for (const symlink of symlinks) {
      const directory = await this.#directoryAround(symlink.path);
      isExposed ||= directory !== undefined;
      if ((await this.#trustedSymlinks.read()).get(symlink.path) === symlink.target) continue;
      if (directory === undefined) {
        if (symlink.changesOwner) throw this.#refusal(symlink, "which the link's owner does not own");
        if (remembers) await this.#trustedSymlinks.set(symlink.path, symlink.target);
      } else if (!isWithin(symlink.target, directory)) {
        throw this.#refusal(symlink, `outside of ${directory}, whose files may come from a container or a backup`);
      }
    }
    return isExposed ? { path: realPath, isResolved: true } : { path };
  }

  /** Trusts the symlink at exactly this path for as long as it keeps its target. Returns a line if there is one. */
  async accept(path: string): Promise<readonly string[]> {
    const symlink = (await this.#of.host.storage.tracePath(path)).symlinks.find((each) => each.path === path);
    if (symlink === undefined) return [];
    await this.#trustedSymlinks.set(path, symlink.target);
    return [`${path} leads to ${symlink.target}`];
  }

  /** Returns the innermost untrusted directory above a real path. Local volumes need no record. */
  async #directoryAround(path: string): Promise<string | undefined> {
    const directories = await this.#directories.read();
    const volumes = localParentsOf(this.#of.directory, "localVolumes");
    for (let parent = dirname(path); parent !== dirname(parent); parent = dirname(parent)) {
      if (directories.has(parent) || volumes.includes(dirname(parent))) return parent;
    }
    return undefined;
  }

  #refusal({ path, target }: Symlink, reason: string): PathError {
    return new PathError({
      code: "SymlinkUntrusted",
      detail: `${path} is a symbolic link to ${target}, ${reason}`,
      remedy: `If you made the link, run "${formatVolumeAcceptCommand(this.#of.nodeName, path)}". Otherwise, remove it.`,
    });
  }
}
