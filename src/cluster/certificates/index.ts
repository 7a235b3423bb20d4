export { type CertificateList, putCertificates, readCertificateList } from "./certificate-list.ts";
export { parseCertificateReport } from "./certificate-report.ts";
export { certificateSource } from "./certificate-source.ts";
export { certificateWarnings, earliestNotAfterMs } from "./certificate-warnings.ts";
export {
  isReservedDnsName,
  rejectReservedSans,
  type ServingCertificateSans,
  servingCertificateSans,
} from "./kubelet-names.ts";
export { DynamicCertificates } from "./dynamic-certificates.ts";
export { createCaRecord, replaceCaRecords } from "./new-ca.ts";
export { nextWorkerKeys } from "./next-keys.ts";
export { inspectNodeCertificates } from "./node-certificates.ts";
export { certificatePurposeOf } from "./purposes.ts";
export { startCaRotationTask } from "./rotation-task.ts";
export { renewAllCertificates, renewCertificates, type ServerRenewalContext } from "./server-renewal.ts";
export { withSuccessorCas } from "./rotation-proofs.ts";
export { reportCertificateWarnings } from "./warning-events.ts";
export {
  isIdentityFile,
  isWorkerKey,
  loadOrCreateJoinKeys,
  type JoinKeyPairs,
  startCertificateRenewal,
  signIdentityProof,
  readWorkerKeyPair,
  removeWorkerKeys,
  renewWorkerCertificates,
  type WorkerCertificates,
} from "./worker-certificates.ts";
export { repairCaFiles } from "./server-ca-files.ts";
