import { type AdminTarget, callAdminSocket, type EncryptionStatus } from "#app/index.ts";
import { awaitResult } from "#cli/changes/await-result.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { dataDirectoryOf, encryptionStatusJson, summarizeEncryptionStatus } from "./key-status.ts";

const syntax = defineCommand(
  "rotate",
  "re-encrypt everything with a new key",
  "Create a new key, distribute it to all servers, and re-encrypt every value. The API stays available throughout.",
)
  .outputs("table", "json", "yaml")
  .with(dataDirFlag)
  .option("--no-wait", "return as soon as the key is created")
  .examples("agent encryption rotate");

type Options = OptionsOf<typeof syntax>;

export const encryptionRotateCommand = syntax.runs(rotateKey);

/**
 * Waits until every value is encrypted with the new key. The rotation continues even if this command is interrupted.
 */
async function rotateKey(io: Io, options: Options): Promise<void> {
  const dataDirectory = dataDirectoryOf(options);
  const name = await callAdminSocket({ dataDirectory }, "rotateEncryptionKey");
  io.error(`rotating to the key ${name}\n`);
  if (options.wait === false) return io.error('See "agent encryption status" for the progress.\n');
  const status = await awaitReencryption(io, { dataDirectory }, name);
  if (status.unreadable.length > 0) {
    throw new UsageError(
      `the new key is in use, but not for all values. ${summarizeEncryptionStatus(status)}\nAdd their key with "agent encryption import".`,
    );
  }
  if (isDataFormat(options.output)) io.out(formatData(encryptionStatusJson(status), options.output));
  else io.out(`${summarizeEncryptionStatus(status)}\n`);
}

/** Waits until every readable value is encrypted with the key `name`. */
export function awaitReencryption(io: Io, agent: AdminTarget, name: string): Promise<EncryptionStatus> {
  return awaitResult(io, {
    activity: "encrypting the store with the new key",
    read: () => callAdminSocket(agent, "encryptionStatus"),
    pendingOf: (now) => (isRotationDone(now, name) ? undefined : summarizeEncryptionStatus({ ...now, unreadable: [] })),
    stallMsMax: 120_000,
    advice: 'The rotation continues in the cluster. Start the servers that are down, or run "agent member remove".',
  });
}

/**
 * Returns whether all values are encrypted with the key `name` or a newer one. Throws if the cluster has lost the key.
 */
export function isRotationDone({ keys, isSettled }: EncryptionStatus, name: string): boolean {
  const position = keys.findIndex((key) => key.name === name);
  if (position < 0) {
    throw new Error(`the cluster no longer has the key ${name}; run "agent encryption rotate" again`);
  }
  return isSettled && keys.slice(position).some(({ isWriteKey }) => isWriteKey);
}
