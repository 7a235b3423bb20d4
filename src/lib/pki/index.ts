export { type CertificateAuthority, fingerprintOf, parseCa, sha256Hex, splitPem } from "./authority.ts";
export {
  type CertificateRequest,
  constrainCa,
  createCa,
  createKey,
  crossSign,
  issueCertificate,
  isPublicKey,
  isValidFor,
  proofOfPossession,
  type KeyPair,
  publicKeyOf,
  signCertificate,
} from "./certificate.ts";
export { createChallengeCertificate } from "./challenge-certificate.ts";
export {
  casByName,
  caFiles,
  type ClusterPki,
  type ClusterPkiOptions,
  createNextKeyPair,
  crossCertificateFile,
  frontProxyName,
  loadOrCreateClusterPki,
  renewBeforeDays,
  rotateCaFiles,
} from "./cluster-pki.ts";
export {
  generateKeyAndCsr,
  createSigningRequest,
  hasValidCsrSignature,
  signCertificateRequest,
} from "./signing-request.ts";
export { type CertificateInfo, describeCertificates, describeCertificate, extractPublicKey } from "./describe.ts";
export type { RotationStep } from "./rotate-ca.ts";
export { seal, unseal } from "./seal.ts";
export { openPkiDirectory, type PkiDirectory, readPkiFiles } from "./directory.ts";
export {
  type CertificateIdentity,
  identifyCertificate,
  latestIssueTimeMs,
  certificateSubjectOf,
} from "./client-certificate.ts";
export { type Revocation, revocationSchema } from "./revocation.ts";
export { findPkiDamage, isPkiFileValid } from "./damage.ts";
export { type CaName, kubeletQuarantineFile, sharedPkiFiles } from "./file-names.ts";
