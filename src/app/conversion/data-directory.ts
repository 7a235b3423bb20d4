/** Converts a stopped node's data directory. `state.ts` shows the files that make each step repeatable. */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { copyBinary, inspectBinary } from "#cluster/upgrade/io.ts";
import { errorMessage, formatBytes, isJsonObject, UnreadableFormatError, type World } from "#lib/base/index.ts";
import { makeDirectorySync, renameDurablySync, replaceFileSync, statFileSystem } from "#lib/base/io.ts";
import { listeningProcessOf, notifySystemd, removeTreeDurablySync, trySystemCall } from "#lib/linux/io.ts";
import { localDirectories } from "#node/kubelet/index.ts";
import { markVolume } from "#node/kubelet/io.ts";
import { defaultRunDirectory } from "#node/runtime/io.ts";
import { ConfigError } from "../config/config-error.ts";
import { type NodeFile, parseNodeFile, readNodeFile } from "../config/data-directory/node-file.ts";
import { scanDataDirectory } from "../config/data-directory/ownership.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";
import { assertAgentNotRunning, refuseFilesOfOthers } from "../preflight/preflight.ts";
import { editJson } from "./rename.ts";
import { conversionPathsOf, type ConversionState, readConversionState, readOldFormat } from "./state.ts";
import { convertHistory } from "./steps/history.ts";
import { addLayerChecksums } from "./steps/image-layers.ts";
import { convertedFormat, convertProcessIdentity, fileSteps, obsoletePaths } from "./steps/node-files.ts";
import { convertReplica, isMemberFile } from "./steps/raft-log.ts";

/** Time to read all image layers and the history on a slow disk. */
const conversionMsMax = 60 * 60_000;

/**
 * Converts the data directory, or completes an interrupted conversion. `print` receives lines for the user.
 *
 * @throws UnreadableFormatError if the data cannot be converted, which leaves the directory as it was
 */
export async function convertDataDirectory(world: World, paths: DataPaths, print: (text: string) => void) {
  using _lock = lockDirectory(paths.root);
  const from = readOldFormat(paths);
  if (from !== undefined) {
    const files = planFiles(paths, from);
    refuseFilesOfOthers(paths.root, scanDataDirectory(paths.root));
    if (existsSync(paths.adminSocket) && listeningProcessOf(paths.adminSocket)) await assertAgentNotRunning(paths);
    // A former release may have run since an earlier attempt, so nothing of that attempt is used.
    for (const path of [stagingOf(paths), paths.conversion]) removeTreeDurablySync(path);
    checkSpace(paths, files);
    print(
      `Converting ${paths.root} from data format ${from} to ${convertedFormat}. This reads its store, history and images.\n`,
    );
    notifySystemd(`EXTEND_TIMEOUT_USEC=${conversionMsMax * 1000}\nSTATUS=converting the data directory`);
    await stage(world, paths, { from, files: new Map([...files, ...addLayerChecksums(world, paths.root)]) });
  }
  install(paths);
  print(`Converted ${paths.root}. The former files stay in ${paths.conversion} until the node is healthy.\n`);
}

/**
 * Like `readNodeFile`, but returns what a conversion will write for a former format. Changes nothing.
 *
 * @throws UnreadableFormatError if the checks that a running node allows rule out the conversion
 */
export function previewNodeFile(paths: DataPaths): NodeFile | undefined {
  const from = readOldFormat(paths);
  if (from === undefined) return readNodeFile(paths.node);
  const files = planFiles(paths, from);
  checkSpace(paths, files);
  return parseNodeFile(paths.node, files.get("node.json")!);
}

/** Only the former binary can open the data if its conversion is refused. A repeated installation must not replace it. */
export async function keepFormerBinary(installed: string, paths: DataPaths): Promise<void> {
  if (!existsSync(installed) || readOldFormat(paths) === undefined) return;
  await inspectBinary(installed, convertedFormat).catch(() => copyBinary(installed, paths.previousBinary));
}

/** Returns the new text of each JSON file that changes, by relative path. `node.json` is first. */
function planFiles(paths: DataPaths, from: number): ReadonlyMap<string, string> {
  const files = new Map<string, string>();
  for (const { files: pattern, convert } of fileSteps) {
    for (const name of new Bun.Glob(pattern).scanSync(paths.root)) {
      const path = join(paths.root, name);
      const text = readFileSync(path, "utf8");
      const converted = editJson(text, (json) => isJsonObject(json) && convert(json, { path, from }));
      if (converted !== text) files.set(name, converted);
    }
  }
  try {
    parseNodeFile(paths.node, files.get("node.json")!);
  } catch (cause) {
    throw refusal(paths, errorMessage(cause).replace(/;.*/, ""), "Restore that file", cause);
  }
  return files;
}

const historyFileOf = (paths: DataPaths): string => join(paths.history, "history.db");
const stagingOf = (paths: DataPaths): string => `${paths.conversion}.new`;

/** The node also needs room for its first writes. */
const spareBytes = 16 * 2 ** 20;

/** The store and the history are copied, and each copy is then rewritten. */
function checkSpace(paths: DataPaths, files: ReadonlyMap<string, string>): void {
  const member = existsSync(paths.member) ? readdirSync(paths.member).filter(isMemberFile) : [];
  const copied = [...member.map((name) => join(paths.member, name)), ...historyFilesOf(paths)];
  const sizes = [
    ...copied.map((path) => statSync(path).size),
    ...[...files.values()].map(({ length }) => length + 4096),
  ];
  const neededBytes = 2 * sizes.reduce((sum, size) => sum + size, 0) + spareBytes;
  const { bavail, bsize } = statFileSystem(paths.root);
  if (bavail * bsize >= neededBytes) return;
  const cause = `it needs ${formatBytes(neededBytes)} of free disk space, but has ${formatBytes(bavail * bsize)}`;
  throw refusal(paths, cause, "Free some space");
}

const historyFilesOf = (paths: DataPaths): readonly string[] =>
  ["-wal", ""].map((suffix) => historyFileOf(paths) + suffix).filter(existsSync);

/** Writes everything that the conversion will install, and then decides it with one rename. */
async function stage(
  world: World,
  paths: DataPaths,
  { from, files }: { readonly from: number; readonly files: ReadonlyMap<string, string> },
): Promise<void> {
  const staged = conversionPathsOf(stagingOf(paths));
  const nameOf = (path: string): string => relative(paths.root, path);
  const copyOf = (source: string) => ({ source, target: join(staged.new, nameOf(source)), from });
  try {
    for (const [name, text] of files) {
      const mode = statSync(join(paths.root, name)).mode & 0o777;
      replaceFileSync(join(staged.old, name), readFileSync(join(paths.root, name)), { mode });
      replaceFileSync(join(staged.new, name), text, { mode });
    }
    if (existsSync(paths.member)) await convertReplica(world, copyOf(paths.member));
    if (existsSync(historyFileOf(paths))) await convertHistory(world, copyOf(historyFileOf(paths)));
    await assertAgentNotRunning(paths);
    const replaced = [paths.member, `${historyFileOf(paths)}-wal`, historyFileOf(paths)].map(nameOf);
    const state: ConversionState = {
      from,
      moved: [...replaced, ...obsoletePaths].filter((name) => existsSync(join(paths.root, name))),
      installed: [...files.keys(), ...replaced.filter((name) => existsSync(join(staged.new, name)))],
    };
    replaceFileSync(staged.state, JSON.stringify(state));
  } catch (cause) {
    removeTreeDurablySync(stagingOf(paths));
    if (cause instanceof UnreadableFormatError || cause instanceof ConfigError) throw cause;
    const remedy = `If other servers have the store, move ${paths.member} out of the data directory. Otherwise, fix this with the former binary, which "agent install" saves as ${paths.previousBinary}`;
    throw refusal(paths, errorMessage(cause), remedy, cause);
  }
  renameDurablySync(stagingOf(paths), paths.conversion);
}

/** `node.json` changes first and in one step, so that a former release never opens a directory that is half converted. */
function install(paths: DataPaths): void {
  const own = conversionPathsOf(paths.conversion);
  const { moved, installed } = readConversionState(paths)!;
  const move = (from: string, to: string): void => {
    makeDirectorySync(dirname(to));
    renameDurablySync(from, to);
  };
  const put = (name: string) => existsSync(join(own.new, name)) && move(join(own.new, name), join(paths.root, name));
  put("node.json");
  for (const name of moved) if (!existsSync(join(own.old, name))) move(join(paths.root, name), join(own.old, name));
  installed.forEach(put);
  convertShimRecord(paths);
  markVolumes(paths);
  removeTreeDurablySync(own.new);
}

/** The shim of the former release still runs, and the runtime must recognize it to replace it. */
function convertShimRecord(paths: DataPaths): void {
  const path = join(defaultRunDirectory(paths.runtime), "shim.json");
  if (!existsSync(path)) return;
  const text = editJson(readFileSync(path, "utf8"), (json) => isJsonObject(json) && convertProcessIdentity(json));
  replaceFileSync(path, text);
}

/** An empty directory without a marker would count as a missing volume. */
function markVolumes(paths: DataPaths): void {
  for (const parent of Object.values(localDirectories).map((name) => join(paths.kubelet, name))) {
    const entries = existsSync(parent) ? readdirSync(parent, { withFileTypes: true }) : [];
    for (const entry of entries) if (entry.isDirectory()) markVolume(join(parent, entry.name));
  }
}

const lockExclusiveNoWait = 6;

function lockDirectory(root: string): Disposable {
  const fd = openSync(root, "r");
  if (trySystemCall("flock", fd, lockExclusiveNoWait) === 0) return { [Symbol.dispose]: () => closeSync(fd) };
  closeSync(fd);
  throw new UnreadableFormatError(`another agent is converting ${root}; wait until it has finished`);
}

const refusal = (paths: DataPaths, why: string, remedy: string, cause?: unknown): UnreadableFormatError =>
  new UnreadableFormatError(
    `cannot convert ${paths.root}: ${why}.\nNothing was changed. ${remedy}, and run this command again.`,
    { cause },
  );
