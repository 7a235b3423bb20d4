/** Takes cluster snapshots on a running server, on request over the admin socket or on a schedule. */
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { formatTime } from "#api/index.ts";
import { isIdentityFile } from "#cluster/certificates/index.ts";
import type { World } from "#lib/base/index.ts";
import { removeTreeSync } from "#lib/linux/io.ts";
import {
  type SnapshotLocation,
  unusedSnapshotName,
  isS3,
  openSnapshotLocation,
  planClusterSnapshot,
  writeFileDurably,
} from "#store/cluster-snapshot/index.ts";
import { createSha256 } from "#store/etcd/index.ts";
import type { SavedSnapshot } from "../../admin-socket/methods.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { kubunVersion } from "../../config/version.ts";
import type { NodeStore } from "../store/node-store.ts";

export interface ClusterSnapshotsOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly store: NodeStore;
}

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

  /** Writes a snapshot to `target` without leaving other files behind. Returns its size in bytes. */
  async saveToTarget(name: string): Promise<number> {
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

/** Returns the CA keys and certificates, and node.json. A node's identity stays on its machine. */
function filesOf(paths: DataPaths): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  for (const name of readdirSync(paths.pki).filter((file) => !isIdentityFile(file)))
    files.set(`pki/${name}`, readFileSync(join(paths.pki, name)));
  files.set("node.json", readFileSync(paths.node));
  return files;
}

function* withHash(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const hash = createSha256();
  for (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}
