export { type CertificateList, putCertificates, readCertificateList } from "./certificate-list.ts";
export { parseReport } from "./certificate-report.ts";
export { certificateSource } from "./certificate-source.ts";
export { certificateWarnings, earliestEnd } from "./certificate-warnings.ts";
export { isNameOfApi, refuseNamesOfApi, type ServingNames, servingNames } from "./kubelet-names.ts";
export { LiveCertificates } from "./live-certificates.ts";
export { createAuthorityRecord, replaceCaRecords } from "./new-authorities.ts";
export { nextWorkerKeys } from "./next-keys.ts";
export { describeNode } from "./node-certificates.ts";
export { purposeOf } from "./purposes.ts";
export { continueRotations } from "./rotation-task.ts";
export { renewAllCertificates, renewCertificates, type RenewingServer } from "./server-renewal.ts";
export { followRotations } from "./rotation-proofs.ts";
export { reportCertificateWarnings } from "./warning-events.ts";
export {
  isIdentityFile,
  isWorkerKey,
  joiningKeys,
  type JoiningKeys,
  keepWorkerCertificates,
  proveIdentity,
  readWorkerPair,
  removeWorkerKeys,
  renewWorkerCertificates,
  type WorkerCertificates,
} from "./worker-certificates.ts";
