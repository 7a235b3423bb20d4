/** Reads and formats the status of the keys that encrypt the store. */
import { callAdminSocket, type EncryptionStatus } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { dataDirFlag, type OptionsOf } from "#cli/program/syntax.ts";

export const dataDirectoryOf = ({ dataDir }: OptionsOf<typeof dataDirFlag>): string => findDataDirectory({ dataDir });

export const fetchEncryptionStatus = (options: OptionsOf<typeof dataDirFlag>): Promise<EncryptionStatus> =>
  callAdminSocket({ dataDirectory: dataDirectoryOf(options) }, "encryptionStatus");

export function summarizeEncryptionStatus({
  keys,
  differing,
  isSettled,
  unreadable,
  progress,
}: EncryptionStatus): string {
  if (unreadable.length > 0) return `These objects cannot be decrypted:\n${unreadable.join("\n")}`;
  if (isSettled) return "All values are encrypted as configured.";
  if (progress) return `Encrypting: ${progress.seen} values seen, ${progress.rewritten} rewritten.`;
  const missing = keys.at(-1)?.missingOn ?? [];
  if (missing.length > 0) return `The newest key is not in use yet; it is missing on ${missing.join(", ")}.`;
  if (differing.length > 0)
    return `These servers do not use this encryption configuration yet: ${differing.join(", ")}.`;
  return "Some values have yet to be encrypted.";
}

export const encryptionStatusJson = (status: EncryptionStatus) => ({
  ...status,
  keys: status.keys.map((key) => ({ ...key, created: new Date(key.created).toISOString() })),
});
