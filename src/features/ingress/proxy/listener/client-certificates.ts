/** Checks a request's client certificate. Pure. */
import type { Header } from "#lib/http/index.ts";
import type { ClientCertificates } from "../../api/routing/index.ts";
import { errorReply, type LocalReply, redirectTo } from "../local-replies.ts";
import type { ProxyRequest } from "../request/request.ts";

/**
 * Returns a rejection, or the ingress-nginx headers that describe the client to the backend. `authority` is the
 * fingerprint of the route's current CAs. Throws MatchBudgetError.
 */
export function checkClientCertificate(
  { head, client: { certificate } }: ProxyRequest,
  { mode, subject: wanted, errorPage, isPassedOn }: ClientCertificates,
  { authority, nowMs }: { readonly authority: string; readonly nowMs: number },
): LocalReply | readonly Header[] {
  // The handshake was for another host, or the CA has changed since. On 421, the client opens a new connection.
  if (certificate?.authority !== authority)
    return errorReply(head, 421, "This host requires a separate TLS connection.");
  const { presented } = certificate;
  // Open connections and resumed sessions outlive the handshake's check.
  const hasExpired = presented !== undefined && Date.parse(presented.validTo) < nowMs;
  const why = certificate.failure ?? (hasExpired ? "certificate has expired" : undefined);
  const isTolerated = mode === "unverified" || (mode === "optional" && presented === undefined);
  if (why !== undefined && !isTolerated) {
    return errorPage
      ? redirectTo(302, errorPage)
      : errorReply(head, 400, `This host needs a valid client certificate: ${why}.`);
  }
  const subject = distinguishedName(presented?.subject);
  if (wanted && !wanted.matches(subject, { done: 0 }))
    return errorReply(head, 403, "This client certificate is not allowed.");
  if (presented === undefined) return [["ssl-client-verify", "NONE"]];
  return [
    ["ssl-client-verify", why === undefined ? "SUCCESS" : `FAILED:${why}`],
    ["ssl-client-subject-dn", subject],
    ["ssl-client-issuer-dn", distinguishedName(presented.issuer)],
    ...(isPassedOn ? [["ssl-client-cert", encodeURIComponent(presented.toString())] as const] : []),
  ];
}

/** `lines` has one attribute per line, with commas escaped. RFC 4514 lists them in reverse order. */
const distinguishedName = (lines = ""): string =>
  lines
    .split("\n")
    .toReversed()
    .join(",")
    .replace(/[^ -~]/gu, (character) => encodeURIComponent(character.toWellFormed()).replaceAll("%", "\\"));
