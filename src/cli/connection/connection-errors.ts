/** Actionable error messages for servers that are unreachable or reject the credentials. */
import { X509Certificate } from "node:crypto";
import { startCommandOf } from "#app/index.ts";
import type { HttpsTransportOptions } from "#api/client/index.ts";
import { ConnectionError } from "../errors.ts";
import { kubeconfigDataDirectory } from "./local-node.ts";

/** A server, and the kubeconfig that it came from. */
export interface Endpoint {
  readonly server: string;
  readonly kubeconfig: string;
  readonly credentials: HttpsTransportOptions;
}

/** Converts a transport error into a ConnectionError. Other errors are returned unchanged. */
export function toConnectionError(error: unknown, endpoint: Endpoint): unknown {
  const code = (error as { readonly code?: unknown } | null)?.code;
  if (typeof code !== "string") return error;
  const reason = unreachableReason(code, endpoint) ?? untrustedReason(code, endpoint);
  return new ConnectionError(reason ?? `${endpoint.server}: ${(error as Error).message}`, { cause: error });
}

/** Returns true if a request failed on an established connection, so that the server may have received it. */
export function mayHaveReachedServer(error: unknown): boolean {
  const code = (error as { readonly code?: unknown } | null)?.code;
  return error instanceof ConnectionError || code === "ECONNRESET" || code === "ConnectionClosed" || code === "EPIPE";
}

function unreachableReason(code: string, endpoint: Endpoint): string | undefined {
  const { server, kubeconfig } = endpoint;
  switch (code) {
    case "ECONNREFUSED":
    case "ConnectionRefused":
      return `nothing listens on ${server} (from ${kubeconfig}); ${startAdviceFor(endpoint)}`;
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `the host name in ${server} (from ${kubeconfig}) cannot be resolved; check its spelling and the DNS settings`;
    case "ETIMEDOUT":
    case "EHOSTUNREACH":
    case "ENETUNREACH":
    case "EHOSTDOWN":
      return `${server} (from ${kubeconfig}) cannot be reached; check that the machine is running and no firewall blocks the port`;
    case "ECONNRESET":
    case "ConnectionClosed":
      return `${server} closed the connection; check that this port serves ${new URL(server).protocol.replace(":", "")}`;
    case "FailedToOpenSocket":
      return invalidCredentials(endpoint) ?? `${server} (from ${kubeconfig}) cannot be reached; check the address`;
    default:
      return undefined;
  }
}

/** The error codes come from BoringSSL. */
function untrustedReason(code: string, { server, kubeconfig }: Endpoint): string | undefined {
  if (code === "CERT_HAS_EXPIRED") return `the certificate of ${server} has expired; restart the node to renew it`;
  if (code === "CERT_NOT_YET_VALID") {
    return `the certificate of ${server} is not valid yet; check the clocks of both machines`;
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return `the certificate of ${server} is for other names; use one of those names in ${kubeconfig}`;
  }
  if (/CERT|SIGNATURE|ISSUER/.test(code)) {
    return `the certificate of ${server} is not signed by the CA in ${kubeconfig}; use this cluster's kubeconfig`;
  }
  return undefined;
}

function invalidCredentials({ kubeconfig, credentials }: Endpoint): string | undefined {
  for (const [name, pem] of [
    ["client certificate", credentials.cert],
    ["certificate authority", credentials.ca],
  ] as const) {
    if (pem !== undefined && !parseCertificate(pem)) {
      return `the ${name} in ${kubeconfig} is not a certificate in PEM format; ${printAnother}`;
    }
  }
  return undefined;
}

const printAnother =
  'print a new kubeconfig with "agent kubeconfig" on a server of the cluster, or for a named user with "agent user add"';

/** Returns the error for a response with status 401. */
export function unauthorizedErrorOf({ server, kubeconfig, credentials }: Endpoint): ConnectionError {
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
    `${server} does not accept the credentials in ${kubeconfig} (Unauthorized); if they were revoked or the cluster was reset, ${printAnother}`,
  );
}

function parseCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem);
  } catch {
    return undefined; // the caller only needs to know that the certificate is invalid
  }
}

/** On any other machine than the server's, `agent up` would create a second cluster. */
function startAdviceFor({ server, kubeconfig }: Endpoint): string {
  const dataDirectory = kubeconfigDataDirectory(kubeconfig);
  if (dataDirectory !== undefined) return `start the node with "${startCommandOf(dataDirectory)}"`;

  const advice = 'run "agent status" on that machine, or get a new kubeconfig if that server has left the cluster';
  return server.startsWith("https://127.0.0.1:")
    ? `${advice}; for a cluster in Docker, run "agent local start"`
    : advice;
}
