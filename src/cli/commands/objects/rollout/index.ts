import { defineCommand } from "#cli/program/syntax.ts";
import { rolloutHistoryCommand } from "./history.ts";
import { rolloutPauseCommand } from "./pause.ts";
import { rolloutRestartCommand } from "./restart.ts";
import { rolloutResumeCommand } from "./resume.ts";
import { rolloutStatusCommand } from "./status.ts";
import { rolloutUndoCommand } from "./undo.ts";

export const rolloutCommand = defineCommand("rollout", "watch and manage rollouts").subcommands([
  rolloutStatusCommand,
  rolloutHistoryCommand,
  rolloutUndoCommand,
  rolloutRestartCommand,
  rolloutPauseCommand,
  rolloutResumeCommand,
]);
