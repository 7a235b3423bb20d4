import type { OptionsOf } from "#cli/index.ts";
import type { processFlags } from "./flags.ts";

export const usesTerminal = ({ tty }: OptionsOf<typeof processFlags>): boolean =>
  tty !== false && process.stdin.isTTY === true && process.stdout.isTTY === true;
