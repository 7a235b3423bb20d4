import { readFileSync } from "node:fs";
import { defineCommand } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { checkHistory } from "#lab/chaos/index.ts";

export const chaosCheckCommand = defineCommand("check <history>", "check a saved history")
  .examples("agent chaos check run.history")
  .runs("non-destructive", check);

function check(io: Io, path: string): number {
  const violations = checkHistory(readFileSync(path));
  io.out(violations.length === 0 ? `${path}: all checks passed\n` : violations.map((each) => `${each}\n`).join(""));
  return violations.length === 0 ? 0 : 1;
}
