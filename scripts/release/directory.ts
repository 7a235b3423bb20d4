/** Finishes the release directory that install.sh and `agent upgrade` read. */
import { type KeyObject, sign } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatPublicKey, signatureFileName, checksumsFileName } from "#cli/arguments/release-signature.ts";
import { sha256OfFile } from "#cluster/upgrade/io.ts";

export const releaseDirectory = "dist/release";

export function emptyReleaseDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
}

/**
 * Adds install.sh and the checksums of all files. With a private key, it signs the checksums, and embeds the public key
 * in the script. Returns a line to print.
 */
export async function finishReleaseDirectory(directory: string, key?: KeyObject): Promise<string> {
  const script = readFileSync("scripts/install.sh", "utf8");
  const trusted = `own_key='${key ? formatPublicKey(key) : ""}'`;
  writeFileSync(join(directory, "install.sh"), script.replace("own_key=''", trusted), { mode: 0o755 });
  let sums = "";
  for (const file of readdirSync(directory).toSorted())
    sums += `${await sha256OfFile(join(directory, file))}  ${file}\n`;
  writeFileSync(join(directory, checksumsFileName), sums);
  if (key) writeFileSync(join(directory, signatureFileName), sign(null, Buffer.from(sums), key));
  return `${directory}/${checksumsFileName} has the checksum ${Bun.SHA256.hash(sums, "hex")}`;
}
