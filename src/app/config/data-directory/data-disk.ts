/**
 * Finds the installed node, and keeps a new node from taking its place. An empty data directory can mean a new node, a
 * wrong path or a missing disk. Only files outside the data directory can tell these apart: the service's settings,
 * `/etc/kubun/data-dir` (see `recordPath`) and `/etc/fstab`.
 */
import { existsSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { isWithin, type Logger, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { mountPoints } from "#lib/linux/io.ts";
import { ConfigError } from "../config-error.ts";
import type { NodeSettings } from "../node-config.ts";
import { readYamlMap } from "../user-files/config-file.ts";
import {
  dataPaths,
  installedConfigPath,
  installedUnitPath,
  standardDataDirectory,
  systemDataDirectory,
} from "./paths.ts";

/** Holds the path of the installed node's data directory, from its first start until it is reset. */
const recordPath = "/etc/kubun/data-dir";

/** Returns the data directory that every command uses without `--data-dir`: the installed node's, if there is one. */
export function defaultDataDirectory(): string {
  if (!hasInstallation()) return standardDataDirectory();
  // The settings may have been edited since the node last started.
  const candidates = [configuredDirectory(), recordedDirectory()].filter((each) => each !== undefined);
  return candidates.find(holdsNode) ?? candidates[0] ?? systemDataDirectory;
}

/** Adds the service's settings file, unless `settings` select another file or another node. */
export function withInstalledSettings(settings: NodeSettings): NodeSettings {
  const { config, dataDir = defaultDataDirectory() } = settings;
  const applies = config === undefined && isInstalledNode(String(dataDir)) && existsSync(installedConfigPath);
  return applies ? { ...settings, config: installedConfigPath } : settings;
}

/** Returns true if systemd runs the node in `dataDirectory`. */
export const isSystemdService = (dataDirectory: string): boolean =>
  existsSync(installedUnitPath) && isInstalledNode(dataDirectory);

/** Returns the command that starts the node in `dataDirectory`, for use in messages. */
export function startCommandOf(dataDirectory: string): string {
  if (isSystemdService(dataDirectory)) return "systemctl start kubun";
  return dataDirectory === defaultDataDirectory()
    ? "agent up"
    : `agent up --data-dir ${shellQuoteIfNeeded(dataDirectory)}`;
}

/** Only root can read an installation. `agent uninstall --keep-data` removes the unit, but keeps the record. */
const hasInstallation = (): boolean => process.getuid?.() === 0 && [installedUnitPath, recordPath].some(existsSync);

const isInstalledNode = (dataDirectory: string): boolean =>
  hasInstallation() && realPathOf(resolve(dataDirectory)) === realPathOf(defaultDataDirectory());

const holdsNode = (dataDirectory: string): boolean => existsSync(dataPaths(dataDirectory).node);

/** Returns undefined if the settings are missing or not valid YAML, which the service reports when it starts. */
function configuredDirectory(): string | undefined {
  try {
    return resolve("/", String(readYamlMap(installedConfigPath)["dataDir"] ?? systemDataDirectory));
  } catch (error) {
    if (error instanceof ConfigError) return undefined;
    throw error;
  }
}

/** Records that `dataDirectory` holds a node, if it is the installed node. Failures are only logged. */
export function recordIfInstalled(dataDirectory: string, log: Logger): void {
  const directory = realPathOf(dataDirectory);
  try {
    if (!isSystemdService(directory) || recordedDirectory() === directory) return;
    replaceFileSync(recordPath, `${directory}\n`);
  } catch (error) {
    log.warn("failed to record the data directory; starting without its disk would create a new cluster", { error });
  }
}

/** Removes the record, so that a new cluster may be created in `dataDirectory`. Returns whether there was a record. */
export function removeInstalledNodeRecord(dataDirectory: string): boolean {
  const isRecorded = recordedDirectory() === realPathOf(dataDirectory);
  if (isRecorded) removeDurablySync(recordPath);
  return isRecorded;
}

/** Returns an error message with remedies if the installed node's data directory holds no node. */
export function explainMissingNode(dataDirectory: string): string | undefined {
  const recorded = recordedDirectory();
  const isConcerned = recorded === realPathOf(dataDirectory) || isInstalledNode(dataDirectory);
  if (recorded === undefined || !isConcerned || holdsNode(recorded)) return undefined;
  return (
    `the node installed on this machine keeps its data in ${recorded}, but that directory holds no node, so its ` +
    `disk is probably not mounted; mount the disk and start again. If the data is lost, run "agent backup restore" ` +
    `or "agent join", or allow a new, empty cluster with "agent reset --data-dir ${shellQuoteIfNeeded(recorded)}"`
  );
}

/**
 * Throws ConfigError if a new node in `dataDirectory` would take over the ports and the pod network of the installed
 * node. Nodes in other network namespaces, such as those of `agent chaos`, do not.
 */
export function assertNoOtherNode(dataDirectory: string): void {
  const recorded = recordedDirectory();
  if (recorded === undefined || recorded === realPathOf(dataDirectory) || !isInSystemdNetns()) return;
  throw new ConfigError(
    `the node installed on this machine keeps its data in ${recorded}, and ${dataDirectory} would become a second ` +
      `node. Use that directory, move it as docs/guides/maintenance.md describes, or remove the installed node first ` +
      `with "agent reset --data-dir ${shellQuoteIfNeeded(recorded)}"`,
  );
}

export const isInSystemdNetns = (): boolean =>
  readIfAllowed("/proc/1/comm") === "systemd\n" && readlinkSync("/proc/1/ns/net") === readlinkSync("/proc/self/ns/net");

/**
 * Throws ConfigError if `dataDirectory` appears to be on an unmounted disk. Starting there would create a new, empty
 * cluster in place of the existing cluster.
 */
export async function assertDataDiskMounted(dataDirectory: string): Promise<void> {
  const missingNode = explainMissingNode(dataDirectory);
  if (missingNode !== undefined) throw new ConfigError(missingNode);
  const directory = realPathOf(dataDirectory);
  const expected = fstabMountPoints(readIfAllowed("/etc/fstab") ?? "").map(realPathOf);
  const above = expected.filter((point) => point !== "/" && isWithin(directory, point));
  const mounted = above.length === 0 ? [] : await mountPoints();
  const missing = above.find((point) => !mounted.includes(point));
  if (missing === undefined) return;
  throw new ConfigError(
    `${dataDirectory} belongs on the disk that /etc/fstab mounts at ${missing}, which is not mounted; run ` +
      `"mount ${missing}", or choose another --data-dir`,
  );
}

/** @see https://man7.org/linux/man-pages/man5/fstab.5.html */
const fstabMountPoints = (fstab: string): readonly string[] =>
  [...fstab.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm)].map(([, point]) => point!.replaceAll("\\040", " "));

const recordedDirectory = (): string | undefined => readIfAllowed(recordPath)?.trim();

/**
 * Returns undefined if the file is missing or unreadable. A non-root user cannot read the record, but cannot start the
 * installed node either.
 */
function readIfAllowed(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** Resolves the symbolic links in the part of `path` that exists. */
function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}
