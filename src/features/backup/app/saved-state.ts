/** Opens the cluster state in a backup, and proves that it is usable. Both restores and verifications do this. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ClusterImage, isLocalVolumeUsed, withoutTaggedDigests } from "#api/index.ts";
import { createDecryptionCheck } from "#apiserver/encryption/index.ts";
import { ConfigError } from "#app/config/index.ts";
import { readEncryptionKeyFile } from "#app/config/io.ts";
import { convertObject, readConvertedSnapshot } from "#app/conversion/index.ts";
import { findSnapshotDamage } from "#app/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { readTar } from "#lib/tar/index.ts";
import {
  type ClusterSnapshot,
  openSnapshotLocation,
  SnapshotError,
  writeFileDurably,
} from "#store/cluster-snapshot/index.ts";
import type { KeyValue } from "#store/mvcc/index.ts";
import { findBackupSources } from "../api/backup-sources.ts";
import { snapshotContents } from "../api/backups.ts";
import type { Backup } from "../api/kinds/backup.ts";
import { UnusableBackupError } from "../controllers/engine.ts";
import { stateFiles } from "./pending-restore.ts";

export interface SavedStateOptions {
  /** Returns a file of the state snapshot. */
  readonly read: (path: string) => AsyncIterable<Uint8Array>;
  /** Receives the downloaded files. */
  readonly directory: string;
  /**
   * A verification keeps only the few values that it needs in memory. A partial restore tolerates objects that cannot be
   * decrypted.
   */
  readonly purpose: "verification" | "restore" | "partialRestore";
}

export interface SavedState {
  readonly store: ClusterSnapshot;
  readonly saved: Backup;
  readonly keysFile: string;
  /** Names what the store refers to, but the backup lacks. */
  readonly omissions: readonly string[];
}

const prefixes = {
  volumes: "/registry/persistentvolumes/",
  claims: "/registry/persistentvolumeclaims/",
  rules: "/registry/kubun.dev/backuprules/",
  images: "/registry/kubun.dev/clusterimages/",
};
const namedObjectsMax = 5;

/** @throws UnusableBackupError, which names the file, if no working cluster would come of this state */
export async function openSavedState({ read, directory, purpose }: SavedStateOptions): Promise<SavedState> {
  // Unlike `restic restore`, a dump does not trust file names, links or modes from the repository.
  for (const file of [stateFiles.store, stateFiles.keys, stateFiles.backup])
    await writeFileDurably(join(directory, file), read(`${snapshotContents.state}/${file}`));

  const saved = parseObject<Backup>(readFileSync(join(directory, stateFiles.backup)));
  if (saved?.status === undefined) throw new UnusableBackupError(`${stateFiles.backup} is damaged`);

  const keysFile = join(directory, stateFiles.keys);
  const { store, unreadable, external } = await readStore(directory, readKeys(keysFile), purpose);
  if (store.convertedFrom !== undefined) convertObject(saved, store.convertedFrom);
  const damage = await findSnapshotDamage(store);
  if (damage !== undefined) throw new UnusableBackupError(damage);
  if (unreadable.length > 0 && purpose !== "partialRestore") {
    throw new UnusableBackupError(
      `${stateFiles.keys} does not decrypt ${summarize(unreadable)}, which only a restore with --partial tolerates`,
    );
  }

  const omissions = [
    ...unreadable.map((name) => `the key for ${name}`),
    ...(external.length > 0 ? [`your EncryptionConfiguration, which decrypts ${summarize(external)}`] : []),
    ...findOmittedVolumes(store, saved),
  ];
  return { store, saved, keysFile, omissions };
}

/** Names the store's images that are not in the archive. Throws UnusableBackupError if the archive is damaged. */
export async function findOmittedImages(
  store: ClusterSnapshot,
  archive: AsyncIterable<Uint8Array> | undefined,
): Promise<readonly string[]> {
  const digests = archive && (await readBlobDigests(archive));
  return withoutTaggedDigests(objectsIn<ClusterImage>(store, prefixes.images))
    .filter(({ spec }) => !digests?.has(spec.id))
    .map(({ spec }) => `the image ${spec.reference}`);
}

function readKeys(path: string): readonly Uint8Array[] {
  try {
    return readEncryptionKeyFile(path);
  } catch (cause) {
    throw cause instanceof ConfigError ? new UnusableBackupError(`${stateFiles.keys} is damaged`, { cause }) : cause;
  }
}

/** Decrypts each value between two reads of the file, so that a large store does not block the event loop. */
async function readStore(directory: string, keys: readonly Uint8Array[], purpose: SavedStateOptions["purpose"]) {
  const readabilityOf = createDecryptionCheck(keys);
  const names: Record<"unreadable" | "external", string[]> = { unreadable: [], external: [] };
  const visit = (kv: KeyValue): boolean => {
    const readability = readabilityOf(kv);
    if (readability !== "readable") names[readability].push(kv.key.replace("/registry/", ""));
    return purpose !== "verification" || Object.values(prefixes).some((prefix) => kv.key.startsWith(prefix));
  };
  try {
    const store = await openSnapshotLocation(directory, {}).read(stateFiles.store, (file) =>
      readConvertedSnapshot(file, visit),
    );
    return { store, ...names };
  } catch (cause) {
    if (!(cause instanceof SnapshotError)) throw cause;
    throw new UnusableBackupError(`${stateFiles.store} cannot be used: ${cause.message}`, { cause });
  }
}

function findOmittedVolumes(store: ClusterSnapshot, { status }: Backup): readonly string[] {
  const sources = findBackupSources({
    volumes: objectsIn(store, prefixes.volumes),
    claims: objectsIn(store, prefixes.claims),
    rules: objectsIn(store, prefixes.rules),
    pods: [],
    nodeNames: [],
  });
  const accounted = new Set([
    ...(status?.volumes ?? []).map(({ name }) => name),
    ...(status?.skipped ?? []).map(({ source }) => source),
  ]);
  return sources
    .filter(({ type, volume }) => type !== "Local" || (volume !== undefined && isLocalVolumeUsed(volume)))
    .filter(({ id, name, decision }) => decision === "Included" && !accounted.has(name) && !accounted.has(id))
    .map(({ id }) => `the volume ${id}`);
}

async function readBlobDigests(archive: AsyncIterable<Uint8Array>): Promise<ReadonlySet<string>> {
  const digests = new Set<string>();
  try {
    for await (const { entry, content } of readTar(archive, { requiresEndMarker: true })) {
      const [, expected] = /^blobs\/sha256\/(.+)$/.exec(entry.name) ?? [];
      if (expected === undefined) continue;
      const hash = createHash("sha256");
      for await (const chunk of content) hash.update(chunk);
      if (hash.digest("hex") !== expected) throw new RangeError(`${entry.name} does not match its digest`);
      digests.add(`sha256:${expected}`);
    }
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new UnusableBackupError(`${snapshotContents.images} is damaged: ${errorMessage(cause)}`, { cause });
  }
  return digests;
}

const objectsIn = <T extends object>({ kvs }: ClusterSnapshot, prefix: string): readonly T[] =>
  kvs.filter(({ key }) => key.startsWith(prefix)).flatMap(({ value }) => parseObject<T>(value) ?? []);

/** The cluster has validated its objects. Returns undefined for anything but JSON, such as an encrypted value. */
function parseObject<T>(bytes: Uint8Array): T | undefined {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

function summarize(names: readonly string[]): string {
  const others = names.length > namedObjectsMax ? ` and ${names.length - namedObjectsMax} more objects` : "";
  return names.slice(0, namedObjectsMax).join(", ") + others;
}
