import { defineCommand } from "#cli/program/syntax.ts";
import { setEnvCommand } from "./env.ts";
import { setImageCommand } from "./image.ts";
import { setResourcesCommand } from "./resources.ts";
import { setSelectorCommand } from "./selector.ts";
import { setServiceAccountCommand } from "./serviceaccount.ts";

export const setCommand = defineCommand("set", "change images, variables, resources or selectors").subcommands([
  setImageCommand,
  setEnvCommand,
  setResourcesCommand,
  setServiceAccountCommand,
  setSelectorCommand,
]);
