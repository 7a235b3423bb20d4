import { type AdminTarget, callAdminSocket, type EncryptionStatus } from "#app/index.ts";
import { awaitResult } from "#cli/changes/await-result.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan, Report } from "#cli/program/plan.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { dataDirectoryOf, encryptionStatusJson, summarizeEncryptionStatus } from "./key-status.ts";

const syntax = defineCommand(
  "rotate",
  "re-encrypt everything with a new key",
  "Create a new key, distribute it to all servers, and re-encrypt every value. The API stays available throughout.",
)
  .with(dataDirFlag)
  .option("--no-wait", "return as soon as the key is created")
  .examples("agent encryption rotate");

type Options = OptionsOf<typeof syntax>;

export const encryptionRotateCommand = syntax.plans(planRotation);

function planRotation(io: Io, options: Options): Plan {
  const dataDirectory = dataDirectoryOf(options);
  return {
    interaction: "quiet",
    describe: async () => ({
      text: "This re-encrypts every value with a new key. Your copies of encryption.keys will not have that key.\n",
      data: encryptionStatusJson(await callAdminSocket({ dataDirectory }, "encryptionStatus")),
    }),
    apply: async (print) => print(await rotateKey(io, dataDirectory, options)),
  };
}

/**
 * Waits until every value is encrypted with the new key. The rotation continues even if this command is interrupted.
 */
async function rotateKey(io: Io, dataDirectory: string, options: Options): Promise<Report> {
  const name = await callAdminSocket({ dataDirectory }, "rotateEncryptionKey");
  io.error(`rotating to the key ${name}\n`);
  if (options.wait === false) return { text: 'See "agent encryption status" for the progress.\n', data: { key: name } };
  const status = await awaitReencryption(io, { dataDirectory }, name);
  if (status.unreadable.length > 0) {
    throw new UsageError(
      `the new key is in use, but not for all values. ${summarizeEncryptionStatus(status)}\nAdd their key with "agent encryption import".`,
    );
  }
  return { text: `${summarizeEncryptionStatus(status)}\n`, data: encryptionStatusJson(status) };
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
