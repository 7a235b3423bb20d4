/** `encryption.keys`: the keys with which a server encrypts the store, one on each line. */
import { closeSync, existsSync, fsyncSync, openSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import type { KeyFile } from "#apiserver/encryption/index.ts";
import { writePrivate } from "#lib/base/io.ts";
import { ConfigError } from "./config-error.ts";

const explanation = "# Keys that encrypt the store, oldest first. Without them, Secrets are lost.\n";

export function keyFile(path: string): KeyFile {
  return {
    read: () => (existsSync(path) ? readKeys(path) : []),
    write(keys) {
      writePrivate(path, explanation + keys.map((key) => `${key.toBase64()}\n`).join(""));
      // The store can name a new key as soon as this returns, so the new directory entry must survive a power failure.
      const folder = openSync(dirname(path), "r");
      try {
        fsyncSync(folder);
      } finally {
        closeSync(folder);
      }
    },
  };
}

/** Several such files, one after the other, are such a file, too. */
export function readKeys(path: string): readonly Uint8Array[] {
  const lines = readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));
  return lines.map((line) => {
    if (!/^[A-Za-z0-9+/]{43}=$/.test(line)) {
      throw new ConfigError(`${path} is no file with keys, or is damaged; other servers have the same file`);
    }
    return Uint8Array.fromBase64(line);
  });
}
