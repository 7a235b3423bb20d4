export { type Compatibility, ownCompatibility } from "./compatibility.ts";
export { type ObservedNode, observeNodes, readMembersWithDowntime } from "./nodes.ts";
export { coordinateUpgrades, OnDemandTask, watchUpgrade } from "./on-demand.ts";
export { sortByUpgradeOrder, formatNodeNames, upgradeInstructionFor, rollBackUpgrade } from "./plan.ts";
export {
  type Binary,
  ChecksumError,
  isUpgradeInProgress,
  type NodeUpgradeReport,
  nodeUpgradeReportSchema,
  readUpgrade,
  replaceUpgrade,
  upgradeReportRange,
  type Upgrade,
  type UpgradeRequest,
} from "./records.ts";
