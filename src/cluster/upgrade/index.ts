export { type ClusterFormatStatus, finalizeClusterFormat, observeClusterFormat } from "./finalize.ts";
export { type ObservedNode, observeNodes, readMembersWithDowntime } from "./nodes.ts";
export { coordinateUpgrades, OnDemandTask, watchRecord, watchUpgrade } from "./on-demand.ts";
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
