export { describeRollbackRisk, formatReleaseChanges, formatReleaseHistory } from "./format.ts";
export { lockSession } from "./lock.ts";
export { readReleaseSource } from "./source.ts";
