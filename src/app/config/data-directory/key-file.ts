/** Reads and writes `encryption.keys`, which holds the store's encryption keys, one per line. */
import { existsSync, readFileSync } from "node:fs";
import type { KeyFile } from "#apiserver/encryption/index.ts";
import { hasMirror, readMirroredFile, replaceFileSync } from "#lib/base/io.ts";
import { ConfigError } from "../config-error.ts";

const explanation = "# Keys that encrypt the store, oldest first. Without them, Secrets are lost.\n";
const retiredExplanation = "# Keys that the store no longer uses. Older backups need them.\n";
/** Only the newest retired keys are kept. With daily rotation, this covers more than two years. */
const retiredKeysMax = 1_000;

/** Keys removed from the file are appended to `retiredPath`, because backups may still need them. */
export function keyFile(path: string, retiredPath: string): KeyFile {
  return {
    read: () => (existsSync(path) || hasMirror(path) ? readEncryptionKeyFile(path) : []),
    write(keys) {
      const lines = keys.map((key) => key.toBase64());
      const leaving = linesIn(path).filter((line) => keyPattern.test(line) && !lines.includes(line));
      if (leaving.length > 0) {
        const retired = new Set([...linesIn(retiredPath), ...leaving]);
        replaceFileSync(retiredPath, textOf(retiredExplanation, [...retired].slice(-retiredKeysMax)));
      }
      replaceFileSync(path, formatKeyFile(lines));
    },
  };
}

/** @param lines the keys in base64 */
export const formatKeyFile = (lines: readonly string[]): string => textOf(explanation, lines);

const textOf = (head: string, lines: readonly string[]): string => head + lines.map((line) => `${line}\n`).join("");

/** Does not validate the lines, so that a corrupt retired keys file cannot prevent saving new keys. */
const linesIn = (path: string): readonly string[] => (existsSync(path) ? readLines(path) : []);

const readLines = (path: string): readonly string[] => keyLinesOf(readKeyFileText(path));

/** Reads the mirror if the file is damaged. Throws if neither exists. */
export const readKeyFileText = (path: string): string =>
  readMirroredFile(path, isKeyFileValid) ?? readFileSync(path, "utf8");

const keyLinesOf = (text: string): readonly string[] =>
  text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));

const keyPattern = /^[A-Za-z0-9+/]{43}=$/;

export const isKeyFileValid = (text: string): boolean => keyLinesOf(text).every((line) => keyPattern.test(line));

/** Parses a key file, or a concatenation of several. Throws ConfigError for an invalid line. */
export function readEncryptionKeyFile(path: string): readonly Uint8Array[] {
  return readLines(path).map((line) => {
    if (!keyPattern.test(line)) {
      throw new ConfigError(`${path} is not a key file, or is damaged; you can copy the file from another server`);
    }
    return Uint8Array.fromBase64(line);
  });
}
