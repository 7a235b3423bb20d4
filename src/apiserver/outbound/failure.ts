/** The messages of Go's HTTP client for failed calls, which users know and search for. Pure. */

/** `serverName` is the name that the certificate must be valid for. */
export function describeDialError(
  error: unknown,
  of: { readonly address: string; readonly serverName: string },
): string {
  const { code, message } = error as { readonly code?: unknown; readonly message?: string };
  // A reverse tunnel gives a more specific reason than "no route to host".
  if (error instanceof Error && error.name === "DialError" && code === "EHOSTUNREACH")
    return `dial tcp ${of.address}: ${error.message}`;
  switch (code) {
    case "ECONNREFUSED":
      return `dial tcp ${of.address}: connect: connection refused`;
    case "EHOSTUNREACH":
      return `dial tcp ${of.address}: connect: no route to host`;
    case "ENETUNREACH":
      return `dial tcp ${of.address}: connect: network is unreachable`;
    case "ENOTFOUND":
      return `dial tcp: lookup ${of.address.replace(/:\d+$/, "")}: no such host`;
    case "ECONNRESET":
      return "EOF";
    case "EPROTO":
      return "tls: first record does not look like a TLS handshake";
    case "CERT_HAS_EXPIRED":
      return `${untrusted}certificate has expired or is not yet valid`;
    case "ERR_TLS_CERT_ALTNAME_INVALID":
      return `${untrusted}certificate is not valid for ${of.serverName}`;
    default:
      return typeof code === "string" && unknownAuthority.has(code)
        ? `${untrusted}certificate signed by unknown authority`
        : (message ?? String(error));
  }
}

const untrusted = "tls: failed to verify certificate: x509: ";

const unknownAuthority: ReadonlySet<string> = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);

/** Reports whether nothing was sent, so that another address can be tried. */
export function isConnectFailure(error: unknown): boolean {
  return ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH"].includes(String((error as { readonly code?: unknown }).code));
}

export function isConnectionReset(error: unknown): boolean {
  return error instanceof Error && (("code" in error && error.code === "ECONNRESET") || isConnectionReset(error.cause));
}

/** Returns the message of upstream's client for an error status. `text` is the response body. */
export function describeHttpStatus(code: number, text: string): string {
  const known = statusTexts[code];
  if (known !== undefined) return known;
  if (code >= 500) return `an error on the server (${JSON.stringify(text)}) has prevented the request from succeeding`;
  return `the server responded with the status code ${code} but did not return more information`;
}

const statusTexts: Readonly<Record<number, string>> = {
  400: "the server rejected our request for an unknown reason",
  401: "the server has asked for the client to provide credentials",
  403: "the server does not allow access to the requested resource",
  404: "the server could not find the requested resource",
  405: "the server does not allow this method on the requested resource",
  415: "the server was unable to accept the media type of the request",
  429: "the server has received too many requests and has asked us to try again later",
  503: "the server is currently unable to handle the request",
  504: "the server was unable to return a response in the time allotted, but may still be processing the request",
};
