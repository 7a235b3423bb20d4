/** Messages for servers that cannot be reached or refuse the credentials. They say what to do. */
import { X509Certificate } from "node:crypto";
import type { HttpsTransportOptions } from "#api/client/index.ts";

export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
}

/** `Endpoint` is a server, and the kubeconfig that names it. */
export interface Endpoint {
  readonly server: string;
  readonly kubeconfig: string;
  readonly credentials: HttpsTransportOptions;
}

/**
 * Converts the error of a request without a response. Errors that do not concern the connection are returned unchanged.
 */
export function explainFailure(error: unknown, endpoint: Endpoint): unknown {
  const code = (error as { readonly code?: unknown } | null)?.code;
  if (typeof code !== "string") return error;
  const reason = unreachableReason(code, endpoint) ?? untrustedReason(code, endpoint);
  return new ConnectionError(reason ?? `${endpoint.server}: ${(error as Error).message}`, { cause: error });
}

function unreachableReason(code: string, endpoint: Endpoint): string | undefined {
  const { server, kubeconfig } = endpoint;
  switch (code) {
    case "ECONNREFUSED":
    case "ConnectionRefused":
      return `nothing listens on ${server} (named in ${kubeconfig}); start the node with "agent up", or run "agent status"`;
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `the host name in ${server} (named in ${kubeconfig}) cannot be resolved; check its spelling and the DNS settings`;
    case "ETIMEDOUT":
    case "EHOSTUNREACH":
    case "ENETUNREACH":
    case "EHOSTDOWN":
      return `${server} (named in ${kubeconfig}) cannot be reached; check that the machine runs and no firewall blocks the port`;
    case "ECONNRESET":
    case "ConnectionClosed":
      return `${server} closed the connection; check that this port serves ${new URL(server).protocol.replace(":", "")}`;
    case "FailedToOpenSocket":
      return invalidCredentials(endpoint) ?? `${server} (named in ${kubeconfig}) cannot be reached; check the address`;
    default:
      return undefined;
  }
}

/** The codes are those of BoringSSL. */
function untrustedReason(code: string, { server, kubeconfig }: Endpoint): string | undefined {
  if (code === "CERT_HAS_EXPIRED") return `the certificate of ${server} has expired; restart the node to renew it`;
  if (code === "CERT_NOT_YET_VALID") {
    return `the certificate of ${server} is not valid yet; check the clocks of both machines`;
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return `the certificate of ${server} is for other names; write one of those into ${kubeconfig}`;
  }
  if (/CERT|SIGNATURE|ISSUER/.test(code)) {
    return `the certificate of ${server} is not from the authority in ${kubeconfig}; use the kubeconfig of this cluster`;
  }
  return undefined;
}

function invalidCredentials({ kubeconfig, credentials }: Endpoint): string | undefined {
  for (const [name, pem] of [
    ["client certificate", credentials.cert],
    ["certificate authority", credentials.ca],
  ] as const) {
    if (pem !== undefined && !parseCertificate(pem)) {
      return `the ${name} in ${kubeconfig} is no certificate in PEM format; ${printAnother}`;
    }
  }
  return undefined;
}

const printAnother = 'print a new kubeconfig with "agent kubeconfig" on a server of the cluster';

/** Returns the error for a response with status 401. */
export function explainRefusal({ server, kubeconfig, credentials }: Endpoint): ConnectionError {
  if (!credentials.cert && !credentials.token) {
    return new ConnectionError(
      `${server} needs credentials, and ${kubeconfig} has none (Unauthorized); ${printAnother}`,
    );
  }
  const certificate = credentials.cert ? parseCertificate(credentials.cert) : undefined;
  if (certificate && Date.parse(certificate.validTo) < Date.now()) {
    const day = new Date(certificate.validTo).toISOString().slice(0, 10);
    return new ConnectionError(`the client certificate in ${kubeconfig} expired on ${day}; ${printAnother}`);
  }
  return new ConnectionError(
    `${server} does not accept the credentials in ${kubeconfig} (Unauthorized); if the cluster was reset, ${printAnother}`,
  );
}

function parseCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined; // the caller only needs to know that the certificate is invalid
  }
}
