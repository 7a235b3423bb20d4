export {
  clusterCaNames,
  caRecordKey,
  caRecordPrefix,
  nodeCertificatesStoreKey,
  nodeCertificatesSchema,
  readCaRecords,
  readCertificates,
  rotationProofPayload,
} from "./ca-records.ts";
export type {
  CaName,
  CaRecord,
  KnownCa,
  NodeCertificate,
  NodeCertificates,
  CaRotationState,
  RotationStep,
  RotationProof,
} from "./ca-records.ts";
export { planCaRotation } from "./rotation-plan.ts";
export type { CaRotationPlan } from "./rotation-plan.ts";
export { LeaseElection, RaftTermElection } from "./election.ts";
export type { LeaderCallbacks, Election } from "./election.ts";
export { JoinRejection, JoinService, type NodeState, serverAddresses } from "./join.ts";
export { MembershipReconciler } from "./membership.ts";
export { LeaderTaskRunner } from "./leader-task-runner.ts";
export { checkDuplicateInstance, LiveNodes, type NodeInstance, recordHeartbeat } from "./node-heartbeats.ts";
export { NodeProber, ProbeResponder } from "./node-probes.ts";
export type { TcpProbeResult, ProbeTarget } from "./node-probes.ts";
export {
  clusterApiPaths,
  clusterSettingsSchema,
  failureProofPayload,
  joinResponseSchema,
  joinRequestSchema,
  joinVersion,
  joinProofPayload,
  membershipRequestSchema,
  membershipResponseSchema,
  membershipProofPayload,
  promotionSchema,
  publicCasSchema,
  rejoinProofPayload,
  renewalRequestSchema,
  renewalResponseSchema,
  renewalProofPayload,
  serverAddressSchema,
  serverListSchema,
  storeFailureLengthMax,
} from "./protocol.ts";
export type {
  ClusterSettings,
  JoinResponse,
  JoinRequest,
  MembershipResponse,
  MembershipRequest,
  Promotion,
  PublicCas,
  RenewalResponse,
  RenewalRequest,
  ReplacementAnswer,
  ServerAddress,
  ServerList,
  StoreFailureReport,
} from "./protocol.ts";
export { handleStoreFailure } from "./replacement.ts";
export {
  decodeRecord,
  encodeRecord,
  removedMemberKey,
  identityPublicKeys,
  nodeRecordKey,
  nodePrefix,
  nodePrefixEnd,
  nodeRecordSchema,
  putNodeRecord,
  readNodeRecord,
  readNodeRecords,
  registerServer,
  replaceNodeRecord,
  workerCertificates,
  workerKeysSchema,
} from "./records.ts";
export { onlyServerMessage } from "./role-change-plan.ts";
export { RoleChangeError, RoleChanger } from "./role-changer.ts";
export type { RemovedMember, NodeFormats, NodeRecord, WorkerKeys } from "./records.ts";
export {
  findPreRestoreNodes,
  planRestoredNodes,
  restoredNodeKey,
  restoredNodePrefix,
  restoredNodePrefixEnd,
  restoredNodeSchema,
} from "./restored-nodes.ts";
export type { PreRestoreNode, RestoredNode } from "./restored-nodes.ts";
export { mergeServerAddresses, reachableAddress } from "./server-addresses.ts";
export {
  formatToken,
  newToken,
  parseToken,
  tokenKey,
  tokenPrefix,
  tokenRecordSchema,
  tokenRoleSchema,
} from "./token.ts";
export type { TokenRecord, TokenRole } from "./token.ts";
export { leaderKeyName } from "./election.ts";
export { apiAddressKey, ApiAddressLease, readApiAddress } from "./api-address.ts";
export {
  type CredentialRotation,
  readCredentialRotation,
  readRotationReports,
  limitReportedPods,
  rotationStoreKey,
  type RotationNotice,
  rotationKeyRange,
  type RotationReport,
  rotationReportKey,
  rotationReportSchema,
} from "./credential-rotation.ts";
export { credentialExposureKeyRange, readCredentialExposures, putExposureOp, putRemovedServerOp } from "./exposures.ts";
export {
  clusterFormatKey,
  lowestNodeFormats,
  nodeFormatsQuery,
  ownNodeFormats,
  parseNodeFormatsQuery,
  putClusterFormatOp,
  readClusterFormat,
  recordNodeFormats,
} from "./cluster-format.ts";
