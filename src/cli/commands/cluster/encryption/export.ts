import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { formatKeyFile, isKeyFileValid, readEncryptionKeyFile, readKeyFileText } from "#app/config/io.ts";
import { callAdminSocket, dataPaths } from "#app/index.ts";
import { UsageError } from "#cli/errors.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { errorMessage, isWithin } from "#lib/base/index.ts";
import { replaceFileSync } from "#lib/base/io.ts";
import { dataDirectoryOf } from "./key-status.ts";

const syntax = defineCommand(
  "export <file>",
  "copy the encryption keys, which snapshots lack",
  "Write this server's keys, including the retired ones, to a file, or with - to standard output. An existing key " +
    "file keeps its keys. Store the file off the servers, and apart from the snapshots.",
)
  .outputs("table", "json", "yaml")
  .with(dataDirFlag)
  .examples("sudo agent encryption export /media/usb/encryption.keys");

type Options = OptionsOf<typeof syntax>;

export const encryptionExportCommand = syntax.runs("non-destructive", exportKeys);

async function exportKeys(io: Io, file: string, options: Options): Promise<void> {
  const dataDirectory = dataDirectoryOf(options);
  const { encryptionKeys, retiredEncryptionKeys } = dataPaths(dataDirectory);
  if (!existsSync(encryptionKeys)) throw new UsageError(`cannot read ${encryptionKeys}; run this as root on a server`);
  const own = [retiredEncryptionKeys, encryptionKeys].filter((each) => existsSync(each));
  const path = file === "-" ? undefined : destinationOf(file, dataDirectory);
  const keys = [...(path ? keysAlreadyIn(path) : []), ...own.flatMap(readEncryptionKeyFile)];
  const lines = [...new Set(keys.map((key) => key.toBase64()))];
  if (path === undefined) io.out(formatKeyFile(lines));
  else replaceFileSync(path, formatKeyFile(lines), { temporary: `${path}.${crypto.randomUUID()}` });

  const lacking = await callAdminSocket({ dataDirectory }, "recordKeyExport", { keys: lines }).catch(
    (error: unknown) => {
      io.error(`Warning: the keys are exported, but the cluster could not record that: ${errorMessage(error)}\n`);
      return [];
    },
  );
  if (lacking.length > 0)
    io.error(`Warning: some snapshots also need the keys ${lacking.join(", ")}; export them from an older server\n`);
  if (path === undefined) return;
  if (isDataFormat(options.output))
    return io.out(formatData({ path, keyCount: lines.length, lacking }, options.output));
  io.out(`exported the keys to ${path}. Store it off the servers, and apart from the snapshots.\n`);
}

function destinationOf(file: string, dataDirectory: string): string {
  const directory = dirname(resolve(file));
  if (!existsSync(directory)) throw new UsageError(`${directory} does not exist; create or mount it first`);
  const path = existsSync(file) ? realpathSync(file) : join(realpathSync(directory), basename(file));
  if (isWithin(path, realpathSync(dataDirectory)))
    throw new UsageError(`${path} would be lost with the data directory; choose a file outside ${dataDirectory}`);
  return path;
}

/** An earlier export may hold keys that this server never had. */
function keysAlreadyIn(path: string): readonly Uint8Array[] {
  if (!existsSync(path)) return [];
  if (statSync(path).isFile() && isKeyFileValid(readKeyFileText(path))) return readEncryptionKeyFile(path);
  throw new UsageError(`${path} exists and is not a key file; choose another name`);
}
