/** Recognizes damaged data in restic's stderr. Anything that a network failure could also cause is not damage. Pure. */
import type { CheckResult, DamagedFile } from "./types.ts";

const damagePatterns = [
  /ciphertext verification failed|invalid data returned|nonce is invalid|wrong data returned/,
  /not found in (the )?(repository|index)|Unknown blob|blob <\S+> not found/,
  /file is too short|restic-file-too-short|ReadFull(\(<\S+>\))?: (unexpected )?EOF/,
  /416 (Requested )?Range Not Satisfiable|partial out of bounds read|requested range .{0,50}is not satisfiable/,
  /data\/[0-9a-f/]+(: no such file|> does not exist)/,
  // A key or the config file is malformed or missing.
  /Fatal: (Unmarshal|crypto\.KDF|only supported KDF)|config file has zero size|config cannot be loaded: .*too s/,
  /repository already contains (keys|snapshots)/,
];

export const mentionsDamage = (output: string): boolean => damagePatterns.some((pattern) => pattern.test(output));

/** Anchored, because the output also quotes the names of tenants' files. */
const filePatterns: readonly (readonly [Omit<DamagedFile, "id">, RegExp])[] = [
  [{ type: "data", isMissing: true }, /^pack ([0-9a-f]{8,64}): does not exist/gm],
  [{ type: "data" }, /^pack ([0-9a-f]{8,64})(?:: unexpected file size| contains \d+ errors)/gm],
  [{ type: "data" }, /^Pack ID does not match, want ([0-9a-f]{8,64})/gim],
  [{ type: "index" }, /^error: error loading index ([0-9a-f]{8,64}).*invalid data returned/gm],
  [{ type: "snapshots" }, /^error: .*<snapshot\/([0-9a-f]{8,64})>.*invalid data returned/gm],
];

export function damagedFilesIn(checkOutput: string): readonly DamagedFile[] {
  const files = filePatterns.flatMap(([file, pattern]) =>
    capturesOf(checkOutput, pattern).map((id) => ({ ...file, id })),
  );
  return [...new Map(files.map((file) => [file.id, file])).values()].toSorted((a, b) => a.id.localeCompare(b.id));
}

/** Interprets a failed `restic check`. Returns undefined if the failure proves nothing about the data. */
export function parseFailedCheck(output: string): CheckResult | undefined {
  const files = damagedFilesIn(output);
  const lacksBlobs = /not found in (repository|index)$/m.test(output);
  const hasReadAll = /^Fatal: repository contains errors/m.test(output) && !/^(Load|List)\(/m.test(output);
  return files.length > 0 || (lacksBlobs && hasReadAll) ? { files, lacksBlobs } : undefined;
}

/** Returns the file's path in its repository. `*` stands for the digits that restic has not printed. */
export function pathOfDamagedFile({ type, id }: DamagedFile): string {
  const name = id.length < 64 ? `${id}*` : id;
  return type === "data" ? `data/${id.slice(0, 2)}/${name}` : `${type}/${name}`;
}

export const missingBlobsIn = (checkOutput: string): readonly string[] =>
  capturesOf(checkOutput, /blob ([0-9a-f]{64}) not found in index$/gm);

/** `restic find --json` mixes messages about unreadable trees into its JSON. */
export const foundPathsIn = (findOutput: string): readonly string[] =>
  capturesOf(findOutput, /"path":("(?:[^"\\]|\\.)*")/g).map((quoted) => String(JSON.parse(quoted)));

/** A path may contain colons and newlines, so it ends where one of restic's read errors begins. */
const readErrorPattern =
  /^(\/[^]*?): ((?:ciphertext |decrypting blob |nonce is |read blob |ReadFull|StreamPack|id \w+ not found).*)/;

/** Returns the beginnings of the IDs of the packs that restic has failed to read. */
export const unreadPacksIn = (output: string): readonly string[] => capturesOf(output, /^Load\(<data\/([0-9a-f]+)>/gm);

/**
 * Returns the paths in the snapshot that `restic restore` could not read because of damage.
 *
 * @param isEachMissing whether every pack that could not be read is known to be missing
 */
export function unreadablePathsIn(restoreOutput: string, isEachMissing = false): readonly string[] {
  return restoreOutput.split(/^ignoring error for /m).flatMap((report) => {
    const [, path, cause = ""] = readErrorPattern.exec(report) ?? [];
    return path !== undefined && (isEachMissing || mentionsDamage(cause)) ? [path] : [];
  });
}

/** Escapes a path for `--exclude`. A byte that is not UTF-8 was lost in decoding, so it matches any byte. */
export const patternOfPath = (path: string): string => path.replaceAll(/[\\*?[]/g, "\\$&").replaceAll("\uFFFD", "?");

const capturesOf = (text: string, pattern: RegExp): readonly string[] => [
  ...new Set(Array.from(text.matchAll(pattern), ([, capture = ""]) => capture)),
];
