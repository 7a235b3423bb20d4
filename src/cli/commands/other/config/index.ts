import { defineCommand } from "#cli/program/syntax.ts";
import { editCommands } from "./edit.ts";
import { viewCommands } from "./view.ts";

export const configCommand = defineCommand("config", "show and change the kubeconfig").subcommands([
  ...viewCommands,
  ...editCommands,
]);
