/** Finishes the release directory that install.sh and `agent upgrade` read. */
import { type KeyObject, sign } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatPublicKey, signatureFileName, checksumsFileName } from "#cli/arguments/release-signature.ts";
import { sha256OfFile } from "#cluster/upgrade/io.ts";

export const releaseFolder = "dist/release";

export function emptyReleaseFolder(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
}

/**
 * Adds install.sh and the checksums of all files. With a private key, it signs the checksums, and embeds the public key
 * in the script. Returns a line to print.
 */
export async function finishReleaseFolder(folder: string, key?: KeyObject): Promise<string> {
  const script = readFileSync("scripts/install.sh", "utf8");
  const trusted = `own_key='${key ? formatPublicKey(key) : ""}'`;
  writeFileSync(join(folder, "install.sh"), script.replace("own_key=''", trusted), { mode: 0o755 });
  let sums = "";
  for (const file of readdirSync(folder).toSorted()) sums += `${await sha256OfFile(join(folder, file))}  ${file}\n`;
  writeFileSync(join(folder, checksumsFileName), sums);
  if (key) writeFileSync(join(folder, signatureFileName), sign(null, Buffer.from(sums), key));
  return `${folder}/${checksumsFileName} has the checksum ${Bun.SHA256.hash(sums, "hex")}`;
}
