/**
 * Decides which entries in a data directory belong to kubun. The directory may be the root of a disk that also holds
 * the user's files, so cleanups delete only the entries recognized here.
 *
 * @see docs/internals/crash-recovery.md#what-cleanup-may-delete
 */
import { existsSync, lstatSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { isWithin, shellQuoteIfNeeded } from "#lib/base/index.ts";
import { withoutMirrorSuffix } from "#lib/base/io.ts";
import { removeTreeExceptMounts } from "#lib/linux/io.ts";
import { ConfigError } from "../config-error.ts";
import { fileKindOf } from "./file-kinds.ts";
import { dataPaths } from "./paths.ts";

/**
 * - `state`: belongs to the node, including its contents, and is deleted with the node.
 * - `data`: a volume, snapshot, backup, backup key or revocation list. It outlives the node.
 * - `shared`: a directory that kubun writes to but that may hold other files. Its entries are classified individually.
 * - `foreign`: everything else.
 */
type Ownership = "state" | "data" | "shared" | "foreign";

/** The first match wins. Paths are relative to the data directory. All other paths in `dataPaths` are `state`. */
const rules: readonly (readonly [RegExp, Ownership])[] = [
  [/^(audit|backups|history|metrics|kubelet(\/(volumes|snapshots|plugins))?|providers(\/local(\/[^/]+)?)?)$/, "shared"],
  [/^encryption\.keys\.kept-[\dTZ]+$/, "data"],
  [/^revocations\.json$/, "data"],
  // The host directories that these describe outlive the node too.
  [/^kubelet\/(untrusted-directories|trusted-symlinks)\.json(\.\w+)?$/, "data"],
  [/^backups\/(nodes|kubun-\d{8}T\d{6}Z((-r\d+)?-scheduled-\w+)?\.db)$/, "data"],
  [/^backups\/(\.upload|kubun-.+\.db\.\w+\.tmp)$/, "state"],
  [/^kubelet\/(volumes\/(pvc-.+|\..+\.label)|snapshots\/snapshot-.+)$/, "data"],
  [/^kubelet\/(volumes|snapshots)\/\..+\.identity$/, "data"],
  [/^kubelet\/pool(\.img)?$/, "data"],
  [/^kubelet\/pool\.img\.new$/, "state"],
  [/^kubelet\/(volumes|snapshots)\/\..+\.(partial|records|records\.open|removed|label\.tmp|identity\.\d+)$/, "state"],
  [/^kubelet\/(pods|logs|temporary-mounts|host-paths|resource-claims|device-allocations)$/, "state"],
  [/^kubelet\/(plugins_registry|device-plugins|pod-resources|pods-api|plugins\/(kubernetes\.io|kubun\.dev))$/, "state"],
  [
    /^kubelet\/(allocatable-enforced|device-plugin-resources|interrupted-containers|(private-images|file-systems|stale-copies|volume-fences)\.json)(\.\w+)?$/,
    "state",
  ],
  [/^providers\/(known_hosts|local\/[^/]+\/(pid|log))$/, "state"],
  [/^(history\/history|metrics\/metrics)\.db/, "state"],
  [/^audit\/audit-\d{4}-.+\.log/, "state"],
  [/^former-\d+$/, "state"],
];

const declared = new Set(Object.values(dataPaths("/")).map((path) => relative("/", path)));

/** Suffixes of temporary files during a replace, and of the directories that `agent recover` sets aside. */
const siblingSuffix = /\.(new|part(\.new)?|(new|lost)-\d+)$/;

/** Each machine of the autoscaler's local provider has its own nested data directory. */
const machineDirectory = /^providers\/local\/[^/]+\/data(\/|$)/;

/** Classifies `entry`, a path relative to `root` whose parent is `shared`. */
function ownershipOf(root: string, entry: string): Ownership {
  const path = entry.replace(machineDirectory, "");
  if (path === "") return "shared";
  if (path !== withoutMirrorSuffix(path) && fileKindOf(withoutMirrorSuffix(path))?.detection === "mirror")
    return "state";
  // Beside its image, the pool's directory is only a mount point.
  if (path === "kubelet/pool" && existsSync(join(root, `${entry}.img`))) return "state";
  const rule = rules.find(([pattern]) => pattern.test(path));
  if (rule) return rule[1];
  if (declared.has(path) || declared.has(path.replace(siblingSuffix, ""))) return "state";
  // A directory with any other name counts as a volume once a pod has mounted it, which creates its label file.
  const label = entry.replace(/(?<=kubelet\/volumes\/)([^/]+)$/, ".$1.label");
  return label !== entry && existsSync(join(root, label)) ? "data" : "foreign";
}

/** Absolute paths grouped by ownership. In `shared`, each directory comes before its parent. */
export type PathsByOwnership = Readonly<Record<Ownership, readonly string[]>>;

/**
 * Classifies the entries under `root` without following symlinks. A symlink in place of a shared directory is foreign.
 */
export function scanDataDirectory(root: string): PathsByOwnership {
  const survey: Record<Ownership, string[]> = { state: [], data: [], shared: [], foreign: [] };
  const visit = (directory: string): void => {
    const entries = readdirSync(join(root, directory), { withFileTypes: true });
    for (const entry of entries.toSorted((left, right) => left.name.localeCompare(right.name))) {
      if (entry.name === "lost+found") continue;
      const path = join(directory, entry.name);
      const byName = ownershipOf(root, path);
      const ownership = byName === "shared" && !entry.isDirectory() ? "foreign" : byName;
      if (ownership === "shared") visit(path);
      survey[ownership].push(join(root, path));
    }
  };
  if (existsSync(root)) visit("");
  return survey;
}

/** Files that only kubun writes. An interrupted join or restore leaves some of them, but no `node.json`. */
const tracesOfNode = [
  "node.json",
  "node.json.new",
  "node.json.part",
  "member/lock",
  "pki/kubelet-server.key",
  "pki/kubelet-server.key.new",
  "pki/kubelet.key",
  "pki/kubelet-client-ca.key",
  "runtime/images/records",
];

/** If this is false, entries that look like node state, such as `pki`, belong to someone else. */
export const hasNodeStateFiles = (root: string): boolean => tracesOfNode.some((path) => existsSync(join(root, path)));

function holdsFiles(path: string): boolean {
  const info = lstatSync(path);
  return info.isDirectory() ? readdirSync(path).some((name) => name !== "lost+found") : !info.isSocket();
}

/** The disk probe is one page of zeros. It is a node's first file, so a start that is killed may leave nothing else. */
export function isLeftoverProbe(root: string, path: string): boolean {
  if (path !== dataPaths(root).probe) return false;
  const info = lstatSync(path);
  return info.isFile() && info.size <= 4096 && readFileSync(path).every((byte) => byte === 0);
}

/** Throws ConfigError if a new node in `root` would take over files that are not kubun's. */
export function assertNoFileCollisions(root: string): void {
  if (hasNodeStateFiles(root)) return;
  const collisions = scanDataDirectory(root).state.filter((path) => holdsFiles(path) && !isLeftoverProbe(root, path));
  if (collisions.length === 0) return;
  throw new ConfigError(
    `${root} contains ${summarizePaths(root, collisions)}, which a node would overwrite; move these files away, or give kubun ` +
      `its own directory: --data-dir ${shellQuoteIfNeeded(join(root, "kubun"))}`,
  );
}

const namedMax = 3;

/** Lists the first few `paths` for a message, relative to `root`. */
export function summarizePaths(root: string, paths: readonly string[]): string {
  const names = paths.slice(0, namedMax).map((path) => relative(root, path));
  return names.join(", ") + (paths.length > namedMax ? ` and ${paths.length - namedMax} more` : "");
}

/** The state of a data directory before a first start or a restore. */
export interface PriorDirectoryState {
  readonly found: PathsByOwnership;
  /** The topmost directory that was created for the data directory, if any. */
  readonly made: string | undefined;
}

/** Removes the node state and directories created since `before`, except for the paths in `kept`. */
export async function removeNewState(
  root: string,
  before: PriorDirectoryState,
  kept: readonly string[] = [],
): Promise<void> {
  const { state, shared } = scanDataDirectory(root);
  const old = new Set([...Object.values(before.found).flat(), ...kept]);
  for (const path of state.filter((each) => !old.has(each))) await removeTreeExceptMounts(path);
  for (const path of shared.filter((each) => !old.has(each))) removeIfEmpty(path);
  removeCreatedDirectories(root, before.made);
}

/** Removes `root` and its parents up to `made`, if they are empty. */
export function removeCreatedDirectories(root: string, made: string | undefined): void {
  if (made === undefined) return;
  for (let path = root; isWithin(path, made); path = dirname(path)) removeIfEmpty(path);
}

/** Does nothing for a mount point or a symlink. */
export function removeIfEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch (error) {
    if (!["EBUSY", "ENOENT", "ENOTEMPTY", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}
