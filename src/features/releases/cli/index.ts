export { describeReleaseTarget, formatReleaseChanges, formatReleaseHistory } from "./format.ts";
export { lockSession } from "./lock.ts";
export { readReleaseSource } from "./source.ts";
export { commandPlanOf } from "./rollback.ts";
export { explainInterruption } from "./interruption.ts";
export { confirmRisks, formatRisks } from "./confirm.ts";
