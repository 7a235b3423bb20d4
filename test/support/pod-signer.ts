/** A signer of PodCertificateRequests. */
import { formatTime } from "#api/index.ts";
import type { PodCertificateRequest } from "#api/types/certificates.v1.ts";
import { createCa, describeCertificate, signCertificateRequest } from "#lib/pki/index.ts";

export const signerName = "example.com/pods";

const outcome = (type: string, nowMs: number) => [
  { type, status: "True", reason: "Test", message: "by the test", lastTransitionTime: formatTime(nowMs) },
];

/** Returns the request with a certificate that is valid for two hours and due for renewal after ten minutes. */
export async function withIssuedCertificate(
  request: PodCertificateRequest,
  nowMs: number,
): Promise<PodCertificateRequest> {
  const authority = await createCa({ commonName: "signer", nowMs, validDays: 1 });
  // The signing function backdates by five minutes, which the API server would reject.
  const options = { usages: ["client auth"], nowMs: nowMs + 4 * 60_000, validSeconds: 7200 };
  const certificateChain = await signCertificateRequest(authority, request.spec.stubPKCS10Request, options);
  const { notBeforeMs, notAfterMs } = describeCertificate(certificateChain, "");
  const times = {
    notBefore: formatTime(notBeforeMs),
    beginRefreshAt: formatTime(nowMs + 600_000),
    notAfter: formatTime(notAfterMs),
  };
  return { ...request, status: { conditions: outcome("Issued", nowMs), certificateChain, ...times } };
}

export const withDeniedCondition = (request: PodCertificateRequest, nowMs: number): PodCertificateRequest => ({
  ...request,
  status: { conditions: outcome("Denied", nowMs) },
});
