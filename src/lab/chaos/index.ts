export { Agent, startAll } from "./agent.ts";
export { faults } from "./faults.ts";
export { checkHistory } from "./history-file.ts";
export { runPartFaults } from "./part-faults.ts";
export type { PartFaultsReport } from "./part-faults.ts";
export { runChaos } from "./run.ts";
export type { ChaosOptions, ChaosReport } from "./run.ts";
export { gatewayAddress, Segment } from "./segment.ts";
