import { resolve } from "node:path";
import { callAdminSocket } from "#app/index.ts";
import { awaitResult } from "#cli/changes/await-result.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { isWithin } from "#lib/base/index.ts";
import { fetchEncryptionStatus, dataDirectoryOf } from "./key-status.ts";

const syntax = defineCommand(
  "import <file>",
  "import encryption keys that the cluster has lost",
  "Import the keys from an export or an encryption.keys file, for example after a restore on new machines. They are " +
    "distributed to all servers.",
)
  .outputs("table", "json", "yaml")
  .with(dataDirFlag)
  .examples("agent encryption import /safe/encryption.keys");

type Options = OptionsOf<typeof syntax>;

export const encryptionImportCommand = syntax.runs("non-destructive", importKeys);

async function importKeys(io: Io, file: string, options: Options): Promise<void> {
  const dataDirectory = dataDirectoryOf(options);
  const request = { path: resolve(file), isCopy: !isWithin(resolve(file), dataDirectory) };
  const keys = await callAdminSocket({ dataDirectory }, "importEncryptionKeys", request);
  await awaitResult(io, {
    activity: "distributing the keys",
    read: () => fetchEncryptionStatus(options),
    pendingOf(status) {
      const missing = new Set(status.keys.flatMap(({ name, missingOn }) => (keys.includes(name) ? missingOn : [])));
      return missing.size === 0 ? undefined : `they are missing on ${[...missing].join(", ")}`;
    },
    stallMsMax: 30_000,
    advice: "This server uses the keys already. A server that is down receives them when it returns.",
  });
  if (isDataFormat(options.output)) return io.out(formatData({ keys }, options.output));
  io.out(`added ${keys.join(", ")}\n`);
}
