/** Compares the keys, certificates and records of a data directory with their mirrors, and repairs them. */
import { existsSync, globSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, shellQuoteIfNeeded, type World } from "#lib/base/index.ts";
import {
  discardMirror,
  hasFlippedMirror,
  hasMirror,
  inspectMirroredFile,
  isWellFormed,
  mirrorPathOf,
  removeDurablySync,
  removeMirror,
  type TextValidator,
  withoutMirrorSuffix,
  writeMirror,
} from "#lib/base/io.ts";
import { isPkiFileValid } from "#lib/pki/index.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { Quarantine, repairFromMirror } from "#lib/scrub/io.ts";
import { ConfigError } from "../config/config-error.ts";
import { type FileKindName, fileKindOf, fileKinds } from "../config/data-directory/file-kinds.ts";
import { isKeyFileValid } from "../config/data-directory/key-file.ts";
import { isNodeFileValid, readNodeFile } from "../config/data-directory/node-file.ts";
import type { DataPaths } from "../config/data-directory/paths.ts";

interface SmallFile {
  readonly path: string;
  readonly kind: FileKindName;
  readonly mayBeDeleted: boolean;
  readonly isValid: TextValidator;
}

/** Repairs each damaged file, and mirrors each new one. Returns a problem for each file that stays damaged. */
export function scrubSmallFiles(world: World, paths: DataPaths): readonly ComponentProblem[] {
  const repairs = new Quarantine(world, paths.quarantine);
  return listSmallFiles(paths).flatMap((file): ComponentProblem[] => {
    try {
      return scrub(file, repairs) ? [] : [unrepairableProblemOf(file, paths)];
    } catch (error) {
      return [{ code: "DataFileDamaged", detail: `failed to check or repair ${file.path}: ${errorMessage(error)}` }];
    }
  });
}

/** Like `scrubSmallFiles`, but throws ConfigError if a key that the node cannot replace stays damaged. */
export function scrubBeforeStart(world: World, paths: DataPaths, role: "server" | "worker"): void {
  if (scrubSmallFiles(world, paths).length === 0) return;
  const repairs = new Quarantine(world, paths.quarantine);
  for (const file of listSmallFiles(paths).filter(isUnrepairable)) {
    const { path, kind } = file;
    if (kind !== "authority" && kind !== "certificate") continue;
    if (kind === "authority" || role === "worker") {
      const { detail, remedy } = unrepairableProblemOf(file, paths);
      throw new ConfigError(`${detail}. ${remedy}`);
    }
    repairs.quarantine(path);
    removeDurablySync(path);
    repairs.report({ path, damage: "not valid", source: "reissue" });
  }
}

/** Returns a problem for each file that is damaged and has no good mirror. Changes nothing. */
export function findUnrepairableFiles(paths: DataPaths): readonly ComponentProblem[] {
  return listSmallFiles(paths)
    .filter(isUnrepairable)
    .map((file) => unrepairableProblemOf(file, paths));
}

function isUnrepairable({ path, isValid }: Pick<SmallFile, "path" | "isValid">): boolean {
  const found = inspectMirroredFile(path, isValid);
  return found.state === "unmirrored" && !isWellFormed(path, found.text, isValid);
}

/** Returns false if neither the file nor its mirror is usable. */
function scrub({ path, kind, mayBeDeleted, isValid }: SmallFile, repairs: RepairLog): boolean {
  if (mayBeDeleted && !existsSync(path)) removeMirror(path);
  const found = repairFromMirror(path, repairs, isValid);
  if (found.state === "unmirrored") {
    if (!isWellFormed(path, found.text, isValid)) return false;
    const wasFlipped = hasFlippedMirror(path, found.text);
    // Someone may have overwritten the only key by mistake.
    if ((kind === "authority" || kind === "encryptionKeys") && hasMirror(path)) repairs.quarantine(mirrorPathOf(path));
    discardMirror(path);
    writeMirror(path, found.text);
    // Another process may have replaced or removed the file meanwhile.
    if (inspectMirroredFile(path).state !== "intact") removeMirror(path);
    else if (wasFlipped) repairs.report({ path: mirrorPathOf(path), damage: "checksum mismatch", source: "copy" });
  }
  return true;
}

const mirroredDirectories = new Set(
  Object.values(fileKinds).flatMap(({ paths, detection }) =>
    detection === "mirror" ? paths.map((path) => dirname(path)) : [],
  ),
);

/** Includes the files of which only the mirror is left. */
function listSmallFiles({ root }: DataPaths): readonly SmallFile[] {
  const entries = [...mirroredDirectories]
    .flatMap((pattern) => (pattern.includes("*") ? globSync(pattern, { cwd: root }) : pattern))
    .filter((directory) => existsSync(join(root, directory)))
    .flatMap((directory) =>
      readdirSync(join(root, directory)).map((name) => join(directory, withoutMirrorSuffix(name))),
    );

  return [...new Set(entries)].flatMap((entry) => {
    const kind = fileKindOf(entry);
    if (kind?.detection !== "mirror") return [];
    const isValid = validators[kind.name] ?? ((text: string) => isPkiFileValid(basename(entry), text));
    return { path: join(root, entry), kind: kind.name, mayBeDeleted: kind.mayBeDeleted ?? false, isValid };
  });
}

const validators: Partial<Record<FileKindName, TextValidator>> = {
  nodeFile: isNodeFileValid,
  encryptionKeys: isKeyFileValid,
  retiredKeys: isKeyFileValid,
};

function unrepairableProblemOf({ path, kind }: SmallFile, paths: DataPaths): ComponentProblem {
  const { root } = paths;
  const remove = `"rm ${shellQuoteIfNeeded(path)}"`;
  const isNodeFileLost = isUnrepairable({ path: paths.node, isValid: isNodeFileValid });
  const name = (isNodeFileLost ? undefined : readNodeFile(paths.node)?.nodeName) ?? "NAME";
  const rejoin = `run "agent member remove ${name}" and "agent delete node ${name}" on another server, and then "agent join SERVER --token-file FILE" here, which keeps the volumes`;
  const remedies: Partial<Record<FileKindName, string>> = {
    authority:
      basename(path) === "node.key"
        ? `It identifies this node, so never copy another node's. To replace it, ${rejoin}. On the only server, run ${remove}.`
        : `Copy it from another server. On the only server, you can instead run ${remove}: the next start generates a new one, and workers and users then need new credentials.`,
    certificate: `A server reissues it. For a worker, ${rejoin}.`,
    encryptionKeys: "Copy it from another server, or from your own copy of the keys.",
    nodeFile: `On the only server, run "agent recover --data-dir ${shellQuoteIfNeeded(root)}". Otherwise, restore it from a backup of this machine.`,
  };
  return {
    code: "DataFileDamaged",
    detail: `${path} is damaged, and has no usable mirror`,
    remedy: remedies[kind] ?? `Restore it from a backup of this machine, or give up its contents with ${remove}.`,
  };
}
