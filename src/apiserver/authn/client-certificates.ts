/**
 * Checks whether a client certificate is still accepted after its handshake. A user's certificate is revoked by adding
 * it to a list. A node's is revoked by removing its key from the list of that node's keys.
 */
import type { CredentialState } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { nodeNameOf } from "../authz/node-authorizer.ts";
import { readKubeletKeys } from "../registry/lifecycle/kubelet-keys.ts";
import type { CertificateUser, PresentedCertificate } from "../types.ts";

/** The cluster's record of user certificates. The first two methods are called for every request. */
export interface UserCertificates {
  rejects(certificate: PresentedCertificate): boolean;
  noteUse(certificate: PresentedCertificate, nowMs: number): void;
  /** Does both for a certificate, in PEM, that was presented to a kubelet. */
  reviewUse(pem: string): "valid" | "revoked";
}

/** Checks the issuer, the revocation list and the expiry, without allocating or waiting. */
export function certificateState(
  { certificate }: CertificateUser,
  users: UserCertificates | undefined,
  nowMs: number,
): CredentialState {
  if (certificate === undefined) return "valid";
  if (!certificate.isTrusted() || users?.rejects(certificate)) return "revoked";
  return nowMs > certificate.notAfterMs ? "expired" : "valid";
}

/**
 * Returns undefined if the certificate is accepted without a lookup, which is the case for all non-node certificates.
 */
export type ClientCertificateCheck = (user: CertificateUser, request?: Request) => Promise<boolean> | undefined;

/** See `ApiServerOptions.isAccepted`. With `request`, it may reject with the ApiError to answer. */
export type NodeMembershipCheck = (
  user: CertificateUser,
  request?: Request,
) => Promise<boolean | undefined> | undefined;

/**
 * `ofMembers` checks the certificates of nodes that joined with a join token. All other nodes registered their keys
 * through a CertificateSigningRequest, and are checked against those keys.
 */
export function createClientCertificateCheck(
  storage: Storage,
  ofMembers: NodeMembershipCheck | undefined,
): ClientCertificateCheck {
  return (user, request) => {
    const node = user.publicKey === undefined ? undefined : nodeNameOf(user);
    const known = ofMembers?.(user, request);
    if (node === undefined) return known?.then((isAccepted) => isAccepted ?? true);
    const key = user.publicKey!.replace(/-----[^-]+-----|\s/g, "");
    const hasKey = async (serializable: boolean) => (await readKubeletKeys(storage, node, serializable)).includes(key);
    return Promise.resolve(known).then(
      // This replica may be stale, so fall back to a linearizable read.
      async (isAccepted) => isAccepted ?? ((await hasKey(true)) || hasKey(false)),
    );
  };
}
