/** What the backup controllers need from the server that they run on. */
import type { Client } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import type { ImageSelection, KubeObject } from "#api/index.ts";
import type { Backup } from "../api/kinds/backup.ts";
import type { OpenRepository, Restic } from "../restic/index.ts";

export interface BackupContext {
  readonly world: World;
  readonly client: Client;
  readonly engine: BackupEngine;
  /** Aborts all work. */
  readonly signal: AbortSignal;
}

export interface SkippedImage {
  readonly reference: string;
  readonly reason: string;
}

/** The repository returns what was saved, but that cannot be restored. */
export class UnusableBackupError extends Error {
  override readonly name = "UnusableBackupError";
}

export interface StagedState extends Disposable {
  readonly path: string;
  /** Call it once the directory is saved outside the nodes' data directories. Never rejects. */
  readonly recordKeysCopied?: () => Promise<void>;
}

export interface BackupEngine {
  readonly nodeName: string;
  readonly clusterId: string;
  readonly restic: Restic;
  /** Privileged client that reads objects in all namespaces for a backup, and creates them for a restore. */
  readonly administrator: Client;
  /** Derives the password of a repository from the user's password. Both are in base64. */
  passwordOf(userPassword: string, repositoryName: string): Promise<string>;
  /**
   * Writes the store, its keys, `backup` and the passwords into a directory named `state`. Disposing the result removes it.
   *
   * @param passwords the password of each node's repository in base64, by node name
   */
  stageState(backup: Backup, passwords: ReadonlyMap<string, string>): Promise<StagedState>;
  /**
   * Opens the saved state as a cluster restore does, and reads the images.
   *
   * @returns the names of what the saved store refers to, but the backup lacks
   * @throws UnusableBackupError
   */
  verifyState(
    repository: OpenRepository,
    snapshotIds: { readonly state: string; readonly images: string | undefined },
  ): Promise<readonly string[]>;
  /** Absent on a server that cannot hold the backups of earlier releases, as in a simulation. */
  readonly conversion?: {
    /** Returns the objects of a namespace in `backup` in the present format. */
    convertObjects(backup: Backup, objects: readonly KubeObject[]): readonly KubeObject[];
    /** Reports whether the cluster's repository of `backup` may lack the derived password. */
    hasOnlyUserPassword(backup: Backup): boolean;
  };
  /** Absent unless this server uses the embedded container runtime. */
  readonly images?: {
    readonly architecture: string;
    /** Both methods skip and report images that fail. */
    archive(
      references: readonly string[],
      signal: AbortSignal,
      onSkipped: (image: SkippedImage) => void,
    ): AsyncIterable<Uint8Array>;
    load(
      archive: AsyncIterable<Uint8Array>,
      selection?: ImageSelection,
    ): Promise<{ readonly names: readonly string[]; readonly skipped: readonly SkippedImage[] }>;
  };
  /**
   * Returns true while a restored cluster has not yet adjusted the Backups and schedules that it inherited from the
   * original cluster.
   */
  isRestorePending(): boolean;
  /**
   * Returns true from the start of a credential rotation until it has replaced the backup password. A backup in between
   * would store the new keys under the stolen password.
   */
  isPasswordExposed(): Promise<boolean>;
}

export interface BackupOptions {
  /** Without an engine, Backups do not run. */
  readonly backups?: BackupEngine;
}
