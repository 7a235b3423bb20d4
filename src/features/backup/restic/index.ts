export { resticErrorOf, resticInstallHint, resticMissing } from "./failures.ts";
export { resticBackends, backendEnvFor, trimPassword } from "./invocation.ts";
export * from "./types.ts";
export { failureReasonSchema, resticBackupSummarySchema } from "./output.ts";
export { pathOfDamagedFile } from "./damage.ts";
