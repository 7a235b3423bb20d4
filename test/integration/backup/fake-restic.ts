/** An in-memory restic. A repository is a list of snapshots, and a snapshot is a string. */
import { createHash } from "node:crypto";
import {
  type DamagedFile,
  type OpenRepository,
  type Repository,
  type RepositoryAccess,
  type Restic,
  ResticError,
  type ResticBackupOptions,
  type ResticSnapshot,
} from "#features/backup/restic/index.ts";

export interface FakeRepository {
  readonly keyDigest: string;
  readonly passwords: Set<string>;
  dataFileCount: number;
  /** Returns what a check finds. A repair removes the function. */
  readDamage?: (() => readonly DamagedFile[]) | undefined;
  isAppendOnly?: boolean;
  snapshots: (ResticSnapshot & { readonly content: string; isIncomplete?: boolean })[];
}

export interface FakeResticOptions {
  readonly nowMs: () => number;
  /** Returns the key of a repository in `repositories`. Throws if the repository cannot be reached. */
  readonly locate: (repository: Repository) => { readonly key: string; readonly access: RepositoryAccess };
  /** Awaited before restic transfers a snapshot, or checks a repository. */
  readonly beforeTransfer?: (repository: Repository, signal: AbortSignal) => Promise<void>;
  /** The fake file system, which maps directory paths to contents. */
  readonly files: Map<string, string>;
}

export class FakeRestic implements Restic {
  /** The key is `PLACE NAME`, such as `node:m2 _cluster`. */
  readonly repositories = new Map<string, FakeRepository>();
  /** The number of times that the real restic would have started. */
  runs = 0;
  readonly #options: FakeResticOptions;
  #lastId = 0;

  constructor(options: FakeResticOptions) {
    this.#options = options;
  }

  open(repository: Repository, signal = new AbortController().signal): OpenRepository {
    const { locate, beforeTransfer, files, nowMs } = this.#options;
    const { label, password } = repository;
    const find = (needed: RepositoryAccess): FakeRepository => {
      this.runs += 1;
      const { key, access } = locate(repository);
      if (access !== "full" && needed !== "read" && needed !== access) throw new Error(`${label} refuses: 403`);
      const found = this.repositories.get(key);
      if (found === undefined) throw new ResticError("NoRepository", `${label} does not exist`);
      if (!found.passwords.has(password)) throw new ResticError("WrongPassword", `${label} has a different password`);
      return found;
    };
    const save = async (content: string | undefined, { tags }: ResticBackupOptions) => {
      await beforeTransfer?.(repository, signal);
      if (content === undefined) throw new ResticError("Other", "the directory does not exist");
      const id = this.#newId();
      find("append").snapshots.push({ id, time: new Date(nowMs()).toISOString(), tags, content });
      return { snapshotId: id.slice(0, 8), sizeBytes: content.length, addedBytes: content.length };
    };
    const read = (snapshotId: string): string => {
      const snapshot = find("read").snapshots.find(({ id }) => id.startsWith(snapshotId));
      if (snapshot === undefined) throw new ResticError("Other", `${label} has no snapshot ${snapshotId}`);
      return snapshot.content;
    };
    const isDamaged = (snapshotId: string) =>
      find("read").snapshots.some(({ id, isIncomplete }) => id.startsWith(snapshotId) && isIncomplete);
    return {
      init: async () => {
        const created = { keyDigest: this.#newId(), passwords: new Set([password]), dataFileCount: 10, snapshots: [] };
        this.repositories.set(locate(repository).key, created);
      },
      keyDigest: async () => find("read").keyDigest,
      addPassword: async (other) => {
        find("full").passwords.add(other);
      },
      saveDirectory: async (path, options) => save(files.get(path), options),
      saveStream: async (_name, chunks, options) =>
        save(Buffer.concat(await Array.fromAsync(chunks())).toString(), options),
      snapshots: async () => find("read").snapshots.toSorted((a, b) => a.time.localeCompare(b.time)),
      restore: async (snapshotId, path) => {
        await beforeTransfer?.(repository, signal);
        if (isDamaged(snapshotId)) throw new ResticError("Damaged", `${label} is damaged`);
        files.set(path, read(snapshotId));
      },
      restoreReadable: async (snapshotId, path) => {
        files.set(path, `part of ${read(snapshotId)}`);
        return ["a", "b"];
      },
      async *dump(snapshotId) {
        yield Buffer.from(read(snapshotId));
      },
      forget: async (snapshotIds) => {
        const found = find("full");
        found.snapshots = found.snapshots.filter(({ id }) => !snapshotIds.includes(id));
      },
      prune: async () => {
        if (find("full").snapshots.some(({ isIncomplete }) => isIncomplete))
          throw new ResticError("Damaged", `${label} is damaged`);
      },
      check: async () => {
        await beforeTransfer?.(repository, signal);
        const { readDamage, snapshots } = find("read");
        return { files: readDamage?.() ?? [], lacksBlobs: snapshots.some(({ isIncomplete }) => isIncomplete) };
      },
      isComplete: async (snapshotId) => !isDamaged(snapshotId),
      repairIndex: async () => {
        const found = find("full");
        if (found.isAppendOnly) throw new ResticError("Other", `${label} refuses: 403`);
        found.readDamage = undefined;
      },
      canRepairPacks: async () => false,
      repairPacks: async () => undefined,
      async *readPack() {},
    };
  }

  #newId(): string {
    this.#lastId += 1;
    return createHash("sha256").update(String(this.#lastId)).digest("hex");
  }
}
