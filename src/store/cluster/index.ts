export {
  authorities,
  caRecordKey,
  caRecordPrefix,
  certificatesKey,
  nodeCertificatesSchema,
  readCaRecords,
  readCertificates,
  rotationText,
} from "./authority-records.ts";
export type {
  CaName,
  CaRecord,
  KnownCa,
  NodeCertificate,
  NodeCertificates,
  Rotation,
  RotationStep,
  RotationProof,
} from "./authority-records.ts";
export { planRotation } from "./rotation-plan.ts";
export type { RotationPlan } from "./rotation-plan.ts";
export { LeaseElection, TermElection } from "./election.ts";
export type { LeaderCallbacks, Election } from "./election.ts";
export { JoinRejection, JoinService, type NodeState, serverAddresses } from "./join.ts";
export { MembershipReconciler } from "./membership.ts";
export { LeaderTaskRunner } from "./leader-task-runner.ts";
export { contestNode, LiveNodes, type NodeInstance, recordHeartbeat } from "./node-heartbeats.ts";
export { NodeProber, ProbeResponder } from "./node-probes.ts";
export type { ProbeAnswer, ProbeTarget } from "./node-probes.ts";
export {
  clusterPaths,
  clusterSettingsSchema,
  joinResponseSchema,
  joinRequestSchema,
  joinText,
  membershipRequestSchema,
  membershipSchema,
  membershipText,
  promotionSchema,
  publicCasSchema,
  rejoinText,
  renewalRequestSchema,
  renewalSchema,
  renewalText,
  serverAddressSchema,
  serverListSchema,
  serverOfferAnswerSchema,
} from "./protocol.ts";
export type {
  ClusterSettings,
  JoinResponse,
  JoinRequest,
  Membership,
  MembershipRequest,
  Promotion,
  PublicCas,
  Renewal,
  RenewalRequest,
  ServerAddress,
  ServerList,
  ServerOfferAnswer,
} from "./protocol.ts";
export {
  decodeRecord,
  encodeRecord,
  formerMemberKey,
  identifyingKeys,
  nodeKey,
  nodePrefix,
  nodePrefixEnd,
  nodeRecordSchema,
  putNode,
  readNode,
  readNodes,
  registerServer,
  replaceNode,
  workerCertificates,
  workerKeysSchema,
} from "./records.ts";
export { onlyServerRefusal } from "./role-change-plan.ts";
export { RoleChangeError, RoleChanger } from "./role-changer.ts";
export type { FormerMember, NodeRecord, WorkerKeys } from "./records.ts";
export {
  oldNodesIn,
  planRestoredNodes,
  restoredNodeKey,
  restoredNodePrefix,
  restoredNodePrefixEnd,
  restoredNodeSchema,
} from "./restored-nodes.ts";
export type { OldNode, RestoredNode } from "./restored-nodes.ts";
export { keepReachedAddresses, reachableAddress } from "./server-addresses.ts";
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
  reportedPodsMax,
  rotationKey,
  type RotationNotice,
  rotationRange,
  type RotationReport,
  rotationReportKey,
  rotationReportSchema,
} from "./credential-rotation.ts";
export { exposureRange, readExposures, recordExposure, recordRemovedServer } from "./exposures.ts";
