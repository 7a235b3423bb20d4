import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { fetchEncryptionStatus, encryptionStatusJson, summarizeEncryptionStatus } from "./key-status.ts";

const syntax = defineCommand("status", "show the keys, and whether every value is encrypted")
  .outputs("table", "json", "yaml")
  .with(dataDirFlag)
  .examples("agent encryption status");

type Options = OptionsOf<typeof syntax>;

export const encryptionStatusCommand = syntax.runs("non-destructive", encryptionStatus);

async function encryptionStatus(io: Io, options: Options): Promise<void> {
  const status = await fetchEncryptionStatus(options);
  if (isDataFormat(options.output)) return io.out(formatData(encryptionStatusJson(status), options.output));
  const rows = status.keys.map(({ name, created, isWriteKey, missingOn }) => [
    name,
    new Date(created).toISOString(),
    isWriteKey ? "reads and writes" : "reads",
    missingOn.join(", ") || "-",
  ]);
  io.out(formatTable(["KEY", "CREATED", "USED FOR", "MISSING ON"], rows));
  io.out(`${summarizeEncryptionStatus(status)}\n`);
}
