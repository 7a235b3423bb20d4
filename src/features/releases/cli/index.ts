export { describeReleaseTarget, formatReleaseChanges, formatReleaseHistory } from "./format.ts";
export { lockSession } from "./lock.ts";
export { readReleaseSource } from "./source.ts";
export { runRollback } from "./rollback.ts";
export { explainInterruption } from "./interruption.ts";
