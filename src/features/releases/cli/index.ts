export { describeReleaseTarget, formatReleaseChanges, formatReleaseHistory } from "./format.ts";
export { describeNewRelease, formatRisks, releasePlanOf, type WithConsent } from "./plan.ts";
export { planRollbackCommand } from "./rollback.ts";
export { readReleaseSource } from "./source.ts";
