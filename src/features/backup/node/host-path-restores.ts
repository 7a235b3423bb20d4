/**
 * Restores host paths on this node, and keeps pods from starting with an empty directory in the meantime
 * (docs/internals/backups.md#what-is-saved).
 */
import { dirname } from "node:path/posix";
import { type Client, undefinedIfNotFound, isOffline, type ResourceReference } from "#api/client/index.ts";
import { fnv1a32, type KubeObject, parseHostPathId, type PathInspection, pathsOverlap } from "#api/index.ts";
import { errorMessage, KeyedLock, shellQuoteIfNeeded, untilAborted } from "#lib/base/index.ts";
import {
  isEffectivelyEmptyDirectory,
  restoreStagingName,
  type KubeletHost,
  type KubeletExtensionContext,
} from "#node/kubelet/public.ts";
import {
  isRestoreFinished,
  type HostPathRestoreJob,
  type HostPathRestoreOutcome,
  type LostFiles,
  type PathQuery,
  savedPathAnnotation,
  snapshotContents,
} from "../api/backups.ts";
import { backupRules } from "../api/kinds/backup-rule.ts";
import { restores } from "../api/kinds/restore.ts";
import type { Restic } from "../restic/index.ts";
import { restoreSnapshot } from "./restore-snapshot.ts";

export interface HostPathRestoresOptions {
  readonly host: KubeletHost;
  readonly paths: KubeletExtensionContext["paths"];
  readonly restic: Restic;
  readonly kubeletDir: string;
}

/**
 * Marker file that exists once this node has seen the host path. After a restore, it holds the restore's ID and result.
 */
const recordPathOf = (kubeletDir: string, path: string): string =>
  `${kubeletDir}/host-paths/${fnv1a32(path).toString(16)}`;

export class HostPathRestores {
  readonly #options: HostPathRestoresOptions;
  readonly #locks = new KeyedLock();

  constructor(options: HostPathRestoresOptions) {
    this.#options = options;
  }

  async inspect({ paths, targetDirectory }: PathQuery, signal: AbortSignal): Promise<readonly PathInspection[]> {
    const { host, kubeletDir } = this.#options;
    const reserved = [kubeletDir, ...(targetDirectory === undefined ? [] : [targetDirectory])];
    // Check each path separately first, so that one that hangs does not fail the others.
    const checks = await Promise.allSettled(paths.map((path) => this.#options.paths.check(path)));
    const usable = paths.filter((_, index) => checks[index]!.status === "fulfilled");
    const found = [...(await host.storage.inspectHostPaths({ paths: usable, reserved }, signal))];
    const inspections = checks.map((check): PathInspection =>
      check.status === "fulfilled" ? found.shift()! : { type: "Unusable", reason: errorMessage(check.reason) },
    );
    for (const [index, path] of paths.entries()) {
      const exists = inspections[index]!.type === "Directory" || inspections[index]!.type === "File";
      if (exists && (await host.readFile(recordPathOf(kubeletDir, path))) === undefined) await this.#record(path, "");
    }
    return inspections;
  }

  async #record(path: string, text: string): Promise<void> {
    const { host, kubeletDir } = this.#options;
    await host.makeDirectory(dirname(recordPathOf(kubeletDir, path)), 0o700);
    await host.writeFile(recordPathOf(kubeletDir, path), text, 0o600);
  }

  restore(job: HostPathRestoreJob, signal: AbortSignal): Promise<HostPathRestoreOutcome> {
    return this.#locks.run(job.path, () => this.#restore(job, signal));
  }

  async #restore(
    { snapshot, restoreId, ...job }: HostPathRestoreJob,
    signal: AbortSignal,
  ): Promise<HostPathRestoreOutcome> {
    const { host, restic, kubeletDir } = this.#options;
    // A new leader repeats the job. The repeated job must not mistake the restored files for existing data and set them
    // aside.
    const [recordedId, recorded] = new TextDecoder()
      .decode(await host.readFile(recordPathOf(kubeletDir, job.path)))
      .split(" ");
    if (recordedId === restoreId) return { setAside: recorded === "replaced" };

    const fill = { ...job, inner: snapshotContents.volume, reserved: [kubeletDir] };
    // Fail now if the mount hangs, because the next call has no timeout.
    await host.storage.findBrokenMounts([job.path]);
    const start = await host.storage.beginHostPathRestore(fill);
    let outcome: string = start.state;
    let lost: LostFiles | undefined;
    if (start.state === "staged") {
      try {
        if (snapshot === undefined) return { needsSnapshot: true };
        lost = await restoreSnapshot(restic, snapshot, `${start.stage}/${fill.inner}`, signal);
        if (job.isFile && lost?.count) return { refusal: "the only file is damaged; choose another backup" };
        await this.#options.paths.distrust(job.path);
        const end = await host.storage.commitHostPathRestore(fill, start.stage);
        if (typeof end !== "string") return { refusal: `the backup ${end.refusal}` };
        outcome = end;
      } finally {
        await host.storage.discardHostPathRestore(start.stage);
      }
    }
    if (outcome === "kept") return { isKept: true };
    await this.#options.paths.accept(job.path);
    await this.#record(job.path, `${restoreId} ${outcome}`);
    return { setAside: outcome === "replaced", ...(lost && { lost }) };
  }
}

export interface RestoreGateOptions {
  readonly host: KubeletHost;
  readonly client: Client;
  readonly nodeName: string;
  readonly kubeletDir: string;
  /** Returns the host paths pending in a cluster restore, until their Restores have been created. */
  readonly pendingHostPaths: () => readonly string[];
}

/**
 * Rejects if a path is missing or empty, and either a restore is about to fill it or the machine was replaced since the
 * path was backed up. Otherwise a database would initialize the directory, and the next backup would save the empty
 * data.
 */
export async function rejectWhileRestoring(
  { host, client, nodeName, kubeletDir, pendingHostPaths }: RestoreGateOptions,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const isVacant = async (path: string): Promise<boolean> => {
    // If a path cannot be listed, mounting it will report the error.
    const names = await host.storage.listHostPath(path).catch(() => undefined);
    if (names === undefined) return false;
    if (names.length > 0) return isEffectivelyEmptyDirectory(names) || names.includes(restoreStagingName);
    // A file or a socket also has no entries.
    const [inspection] = await host.storage.inspectHostPaths({ paths: [path], reserved: [] }, signal);
    return inspection?.type === "Missing" || inspection?.type === "Directory";
  };
  const vacant: string[] = [];
  for (const path of new Set(paths)) if (await isVacant(path)) vacant.push(path);
  if (vacant.length === 0) return;
  const isNeeded = (path: string) => vacant.some((each) => pathsOverlap(each, path));
  const list = async <T extends KubeObject>(resource: ResourceReference<T>): Promise<readonly T[]> =>
    isOffline(client)
      ? []
      : ((await undefinedIfNotFound(untilAborted(client.list(resource, {}), signal)))?.items ?? []);

  // Read the pending paths before listing the Restores. The paths are cleared only after their Restores exist, so this
  // order misses none.
  const restoring = [...pendingHostPaths()];
  for (const restore of await list(restores)) {
    const { hostPath, node } = restore.spec;
    const isHere = (restore.status?.node ?? node ?? nodeName) === nodeName;
    if (hostPath !== undefined && isHere && !isRestoreFinished(restore)) restoring.push(hostPath.path);
  }
  const awaited = restoring.find(isNeeded);
  if (awaited !== undefined) throw new Error(`${awaited} is being restored from a backup`);

  for (const { metadata, spec } of await list(backupRules)) {
    const saved = parseHostPathId(metadata.annotations?.[savedPathAnnotation] ?? "");
    if (spec.action !== "Include" || saved?.nodeName !== nodeName || !isNeeded(saved.path)) continue;
    // If this machine has seen the path before, the user emptied it on purpose, for example to reset a database.
    if ((await host.readFile(recordPathOf(kubeletDir, saved.path))) !== undefined || !(await isVacant(saved.path)))
      continue;
    const command = `agent volume restore ${shellQuoteIfNeeded(spec.source)}`;
    throw new Error(
      `${saved.path} is missing on this node but exists in a backup; run "${command}", or add --empty to continue without it`,
    );
  }
}
