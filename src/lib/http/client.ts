/** Types for a listener's clients and for its TLS handshake decisions. */
import type { TlsContext } from "./message.ts";

export interface HttpClient {
  readonly address: string;
  /** True if the peer is a load balancer that uses the PROXY protocol, so `address` is only what it reports. */
  readonly hasProxyHeader?: boolean;
  readonly isSecure: boolean;
  /** The result of client certificate verification, if the listener requested one. */
  readonly certificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** The `authority` from the connection's `ClientHelloDecision`. */
  readonly authority: string;
  /** Undefined if the client sent no certificate. `toString` returns PEM. */
  readonly presented:
    { readonly subject: string; readonly issuer: string; readonly validTo: string; toString(): string } | undefined;
  /** Why verification against the CA failed, or undefined if it succeeded. */
  readonly failure: string | undefined;
}

/** How a listener handles a ClientHello. */
export type ClientHelloDecision =
  | {
      readonly type: "terminate";
      readonly context: TlsContext;
      /** Identifies the client CAs in `context`. If set, the client is asked for a certificate. */
      readonly authority?: string | undefined;
      /** Whether to close the connection if the client has no valid certificate. */
      readonly needsCertificate?: boolean | undefined;
    }
  /** Answers an ACME TLS-ALPN-01 challenge (RFC 8737), then closes the connection. */
  | { readonly type: "challenge"; readonly context: TlsContext }
  /** TLS passthrough: the whole connection becomes one exchange, with a CONNECT request for the server name. */
  | { readonly type: "tunnel" }
  | { readonly type: "refuse" };
