/** Backups of a running node: on request over the admin socket, and on a schedule. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { formatTime } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import {
  backupName,
  openLocation,
  planBackup,
  type Schedule,
  startSchedule,
  writeFileDurably,
} from "#store/backup/index.ts";
import { createSha256 } from "#store/etcd/index.ts";
import type { MadeBackup } from "../admin-socket/methods.ts";
import { nextTimeOrNone } from "../config/backup-schedule.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { DataPaths } from "../config/paths.ts";
import { kubunVersion } from "../config/version.ts";
import type { NodeStore } from "./store.ts";

export interface BackupsOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly store: NodeStore;
}

export class Backups {
  readonly #options: BackupsOptions;

  constructor(options: BackupsOptions) {
    this.#options = options;
  }

  /** Writes a backup to a file of this machine. Resolves when the file is synced. */
  async save(path?: string): Promise<MadeBackup> {
    const { config, paths, store, world } = this.#options;
    const time = formatTime(world.clock.now());
    const { info, file } = await planBackup({
      storage: store.storage,
      files: filesOf(paths),
      info: {
        clusterId: store.member?.status().clusterId ?? "",
        nodeName: config.nodeName,
        time,
        version: kubunVersion,
      },
    });
    const to = path ?? join(paths.backups, backupName(time));
    const sizeBytes = await writeFileDurably(to, withHash(file.chunks()));
    return { path: to, sizeBytes, info };
  }

  /** Starts the scheduled backups. Returns undefined without a schedule. */
  schedule(): Schedule | undefined {
    const { config, paths, world } = this.#options;
    const { backupSchedule, backupLocation = paths.backups, backupsKept, s3 } = config;
    if (backupSchedule === undefined) return undefined;
    const location = openLocation(backupLocation, s3);
    return startSchedule({
      world,
      location,
      keep: backupsKept,
      nextAfter: (ms) => nextTime(backupSchedule, ms),
      save: async () => {
        const made = await this.save();
        await location.put(backupName(made.info.time), made.path);
      },
    });
  }
}

function nextTime(schedule: string, afterMs: number): number {
  return nextTimeOrNone(schedule, afterMs) ?? Number.MAX_SAFE_INTEGER;
}

/** Returns the CA keys and certificates, and node.json. */
function filesOf(paths: DataPaths): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  for (const name of readdirSync(paths.pki)) files.set(`pki/${name}`, readFileSync(join(paths.pki, name)));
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
