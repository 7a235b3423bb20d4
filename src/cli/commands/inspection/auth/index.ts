import { defineCommand } from "#cli/program/syntax.ts";
import { canICommand } from "./can-i.ts";
import { whoAmICommand } from "./whoami.ts";

export const authCommand = defineCommand("auth", "check your identity and permissions").subcommands([
  canICommand,
  whoAmICommand,
]);
