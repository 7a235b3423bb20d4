/** Warnings about certificates that were not renewed in time, failed renewals and expiring CAs. */
import { renewBeforeDays } from "#lib/pki/index.ts";
import type { NodeCertificates } from "#store/cluster/index.ts";

export interface CertificateWarning {
  readonly node: string;
  readonly reason: "CertificateRenewalFailed" | "CertificateExpiring" | "CertificateNotYetValid" | "CaExpiring";
  readonly message: string;
}

const dayMs = 86_400_000;
/**
 * Warn this long before a certificate expires. Renewal starts 15 days earlier, so by then something must be preventing
 * the renewal.
 */
const warnBeforeMs = (renewBeforeDays - 15) * dayMs;
/** CAs are rotated only on request, so warn early. */
const warnOfAuthorityMs = 365 * dayMs;

export function certificateWarnings(
  { node, certificates, authorities, problem }: NodeCertificates,
  nowMs: number,
): readonly CertificateWarning[] {
  const namesOf = (list: readonly { readonly name: string }[]): string => list.map(({ name }) => name).join(", ");
  const early = certificates.filter(({ notBeforeMs }) => notBeforeMs > nowMs);
  const ending = certificates.filter(({ notAfterMs }) => notAfterMs - nowMs < warnBeforeMs);
  const endingAuthorities = authorities.filter(
    ({ notAfterMs }) => notAfterMs > 0 && notAfterMs - nowMs < warnOfAuthorityMs,
  );
  const found: readonly (Omit<CertificateWarning, "node"> | false)[] = [
    problem !== undefined && { reason: "CertificateRenewalFailed", message: problem },
    early.length > 0 && {
      reason: "CertificateNotYetValid",
      message: `${namesOf(early)}: not valid yet; check the nodes' clocks`,
    },
    ending.length > 0 && {
      reason: "CertificateExpiring",
      message: `${namesOf(ending)}: ${endOf(ending, nowMs)}, and ${node} has not renewed them; it renews them when it is running and can reach a server`,
    },
    endingAuthorities.length > 0 && {
      reason: "CaExpiring",
      message: `${namesOf(endingAuthorities)}: ${endOf(endingAuthorities, nowMs)}; rotate with "agent certs rotate --ca"`,
    },
  ];
  return found.flatMap((each) => (each === false ? [] : [{ node, ...each }]));
}

function endOf(of: readonly { readonly notAfterMs: number }[], nowMs: number): string {
  const endMs = earliestNotAfterMs(of);
  const day = new Date(endMs).toISOString().slice(0, 10);
  return endMs <= nowMs ? `expired on ${day}` : `expiring on ${day}`;
}

export const earliestNotAfterMs = (of: readonly { readonly notAfterMs: number }[]): number =>
  Math.min(...of.map(({ notAfterMs }) => notAfterMs));
