import { defineCommand } from "#cli/program/syntax.ts";
import { userAddCommand } from "./add.ts";
import { userListCommand } from "./list.ts";
import { userRevokeCommand } from "./revoke.ts";

export const userCommand = defineCommand("user", "add, list and revoke users").subcommands([
  userAddCommand,
  userListCommand,
  userRevokeCommand,
]);
