/** Takes cluster snapshots on a running server, on request over the admin socket or on a schedule. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { formatTime } from "#api/index.ts";
import { recordKeysNeeded } from "#apiserver/encryption/index.ts";
import { isIdentityFile } from "#cluster/certificates/index.ts";
import { isWithin, raceTimeout, type World } from "#lib/base/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import { findPkiDamage, readPkiFiles } from "#lib/pki/index.ts";
import {
  type SnapshotLocation,
  unusedSnapshotName,
  isS3,
  openSnapshotLocation,
  planClusterSnapshot,
  writeFileDurably,
} from "#store/cluster-snapshot/index.ts";
import { withHash } from "#store/etcd/index.ts";
import type { SavedSnapshot } from "../../admin-socket/methods.ts";
import { readNodeFile } from "../../config/data-directory/node-file.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { kubunVersion } from "../../config/version.ts";
import { scrubSmallFiles } from "../../scrub/small-files.ts";
import type { NodeStore } from "../store/node-store.ts";

export interface ClusterSnapshotsOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly store: NodeStore;
}

const recordMsMax = 2_000;

export class ClusterSnapshots {
  /** Where scheduled snapshots are stored. */
  readonly target: SnapshotLocation;
  readonly #options: ClusterSnapshotsOptions;

  constructor(options: ClusterSnapshotsOptions) {
    this.#options = options;
    this.target = openSnapshotLocation(options.config.snapshotLocation ?? options.paths.backups, options.config.s3);
  }

  /** Writes a snapshot to a local file, and returns once it is synced. */
  async save(path?: string, { mayReplace = false } = {}): Promise<SavedSnapshot> {
    const { config, paths, store, world } = this.#options;
    scrubSmallFiles(world, paths);
    const time = formatTime(world.clock.now());
    const { info, file } = await planClusterSnapshot({
      storage: store.storage,
      files: filesOf(paths),
      info: {
        clusterId: store.member?.status().clusterId ?? "",
        nodeName: config.nodeName,
        time,
        version: kubunVersion,
      },
    });
    const isTaken = (name: string) => existsSync(join(paths.backups, name));
    const to = path ?? join(paths.backups, unusedSnapshotName(Date.parse(time), isTaken));
    const sizeBytes = await writeFileDurably(to, withHash(file.chunks()), { mayReplace });
    return { path: to, sizeBytes, info };
  }

  /** Like `save`, for a user, who may take the file anywhere. */
  async saveOnRequest(path: string | undefined, options: { readonly mayReplace: boolean }): Promise<SavedSnapshot> {
    const saved = await this.save(path, options);
    await this.#recordKeys();
    return saved;
  }

  /** Writes a snapshot to `target` without leaving other files behind. Returns its size in bytes. */
  async saveToTarget(name: string): Promise<number> {
    const sizeBytes = await this.#writeToTarget(name);
    // A snapshot in the data directory does not outlast the keys beside it.
    if (!isWithin(this.target.description, this.#options.config.dataDirectory)) await this.#recordKeys();
    return sizeBytes;
  }

  /** Never rejects, because a snapshot is most needed when the store cannot be written. */
  async #recordKeys(): Promise<void> {
    const { world, store } = this.#options;
    const result = recordKeysNeeded(store.storage).catch((error: unknown) => {
      world.log.warn("failed to record the keys that a snapshot needs", { error });
    });
    await raceTimeout(world.clock, recordMsMax, { result, late: undefined });
  }

  async #writeToTarget(name: string): Promise<number> {
    const { description } = this.target;
    if (!isS3(description)) return (await this.save(join(description, name))).sizeBytes;
    const uploads = join(this.#options.paths.backups, ".upload");
    // Remove leftovers from an agent that was killed during an upload.
    removeTreeSync(uploads);
    const { path, sizeBytes } = await this.save(join(uploads, name));
    await this.target.put(name, path).finally(() => rmSync(path, { force: true }));
    return sizeBytes;
  }
}

/**
 * Returns the CA keys and certificates, and node.json. A node's identity stays on its machine. Throws if a restore could
 * not use them, so that good snapshots are never replaced with useless ones.
 */
function filesOf(paths: DataPaths): ReadonlyMap<string, Uint8Array> {
  const pki = new Map([...readPkiFiles(paths.pki)].filter(([name]) => !isIdentityFile(name)));
  const damage = findPkiDamage(pki).find(({ isReissuable }) => !isReissuable);
  if (damage) {
    throw new Error(
      `${join(paths.pki, damage.name)} is ${damage.reason}; try again in a minute, when the server has rewritten it`,
    );
  }
  const node = readNodeFile(paths.node);
  if (node === undefined) throw new Error(`${paths.node} is missing`);

  const files = new Map(Array.from(pki, ([name, text]) => [`pki/${name}`, Buffer.from(text)]));
  return files.set("node.json", Buffer.from(JSON.stringify(node, undefined, 2)));
}
