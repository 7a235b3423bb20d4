import { defineCommand } from "#cli/program/syntax.ts";
import { encryptionExportCommand } from "./export.ts";
import { encryptionImportCommand } from "./import.ts";
import { encryptionRotateCommand } from "./rotate.ts";
import { encryptionStatusCommand } from "./status.ts";

export const encryptionCommand = defineCommand("encryption", "show and rotate the store's encryption keys").subcommands(
  [encryptionStatusCommand, encryptionRotateCommand, encryptionExportCommand, encryptionImportCommand],
);
