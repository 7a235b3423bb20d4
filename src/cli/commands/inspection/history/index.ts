import { defineCommand } from "#cli/program/syntax.ts";
import { historyBlameCommand } from "./blame.ts";
import { historyDiffCommand } from "./diff.ts";
import { historyListCommand } from "./list.ts";
import { historyPurgeCommand } from "./purge.ts";

export const historyCommand = defineCommand("history", "show earlier versions of objects").subcommands([
  historyListCommand,
  historyDiffCommand,
  historyBlameCommand,
  historyPurgeCommand,
]);
