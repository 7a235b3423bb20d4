export { isNodeCertificateAccepted, nodeNameOfCertificate } from "./revocation.ts";
export { type ClusterApiOptions, createClusterApi } from "./routes.ts";
export type { TokenInfo } from "./token-handlers.ts";
export type { UpgradeStatus } from "./upgrade-handlers.ts";
export { handleNodeHeartbeat } from "./heartbeat-handler.ts";
