export { repeatScrub } from "./pacing.ts";
export type { Repair, RepairLog, RepairSource } from "./repair.ts";
