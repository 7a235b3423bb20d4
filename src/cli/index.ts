/** What a feature needs to declare a command and talk to its user. Every run of `agent` loads this file. */
export { parseDuration } from "./arguments/duration.ts";
export { parsePastTime } from "./arguments/time.ts";
export { parseEnvVariable } from "./arguments/variable.ts";
export { parseIntegerFlag } from "./arguments/whole-number.ts";
export { describeError, UsageError } from "./errors.ts";
export type { Consent, Plan, PrintReport, Report } from "./program/plan.ts";
export {
  type CommandDefinition,
  type CommandEntry,
  dataDirFlag,
  defineCommand,
  defineFlags,
  kubeconfigFlags,
  type OptionsOf,
} from "./program/syntax.ts";
export { askYesOrNo, isConfirmed } from "./terminal/confirm.ts";
export type { Io } from "./terminal/io.ts";
export { type Progress, withProgress } from "./terminal/progress.ts";
export { writeStyled } from "./terminal/styled.ts";
