/** The flags of commands that start a node. They are declared and typed in `src/app/config/flags/flags.ts`. */
import { Option } from "commander";
import { flagGroups, type NodeFlag } from "#app/config/flags/index.ts";
import type { NodeSettings } from "#app/index.ts";
import { oneOf } from "./command.ts";
import { defineFlags } from "./syntax.ts";

type FlagGroup = keyof typeof flagGroups;

export const flagGroupTitles: Readonly<Record<FlagGroup, string>> = {
  joining: "Joining",
  node: "Node",
  addresses: "Addresses",
  resources: "Memory, disks and processes",
  pods: "Static pods and shutdown",
  cluster: "Cluster",
  store: "Store",
  access: "Authentication and authorization",
  audit: "Audit log",
};

const configFlag: NodeFlag = {
  flag: "--config <file>",
  description: "YAML file with these settings in camel case; flags take precedence",
  isCommon: true,
};

const flagsOf = (group: FlagGroup): readonly NodeFlag[] => [
  ...(group === "node" ? [configFlag] : []),
  ...Object.values<NodeFlag>(flagGroups[group]),
];

/**
 * Returns the flags of these groups. A command reads their values with `nodeSettingsOf`.
 *
 * @param isShown decides which flags `--help` lists
 */
export function nodeFlags(groups: readonly FlagGroup[], isShown = (row: NodeFlag) => !row.isRare) {
  return defineFlags().configure((command) => {
    const add = (row: NodeFlag) => command.addOption(optionOf(row).hideHelp(!isShown(row)));
    command.optionsGroup("Common node flags (more in docs/reference/configuration.md):");
    for (const row of groups.flatMap(flagsOf)) if (row.isCommon) add(row);
    for (const group of groups) {
      const hint = flagsOf(group).every(isShown) ? "" : " (more in docs/reference/configuration.md)";
      command.optionsGroup(`${flagGroupTitles[group]}${hint}:`);
      for (const row of flagsOf(group)) if (!row.isCommon) add(row);
    }
    command.optionsGroup("Options:");
  });
}

/** Returns the values of the node flags among a command's options. `resolveConfig` validates them. */
export function nodeSettingsOf(options: object): NodeSettings {
  const rows = [configFlag, ...Object.values(flagGroups).flatMap((group) => Object.values<NodeFlag>(group))];
  const names = new Set(rows.map(({ flag }) => new Option(flag).attributeName()));
  return Object.fromEntries(Object.entries(options).filter(([name]) => names.has(name)));
}

function optionOf({ flag, description, default: value, choices, readList }: NodeFlag): Option {
  const option = new Option(flag, typeof value === "string" ? `${description} (default: ${value})` : description);
  if (choices) return option.argParser(oneOf(flag, choices));
  if (readList) return option.argParser((text, before: readonly string[]) => [...before, text]).default([]);
  return option;
}
