/** What a listener knows of a client, and what it decides about a TLS handshake. */
import type { TlsContext } from "./message.ts";

export interface HttpClient {
  readonly address: string;
  readonly isSecure: boolean;
  /** The listener has asked for a certificate, and this is the result. */
  readonly certificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** `authority` is the value of the `TlsChoice` of the connection. */
  readonly authority: string;
  /** `presented` is undefined if the client has sent no certificate. Its text is PEM. */
  readonly presented: { readonly subject: string; readonly issuer: string; toString(): string } | undefined;
  /** `failure` says why the authority does not vouch for the client. It is undefined if it does. */
  readonly failure: string | undefined;
}

/** A listener makes one of these choices for each hello. */
export type TlsChoice =
  | {
      readonly type: "terminate";
      readonly context: TlsContext;
      /** With this text, which names the authorities of `context`, the client is asked for a certificate. */
      readonly authority?: string | undefined;
      /** A client without a valid certificate loses its connection. */
      readonly needsCertificate?: boolean | undefined;
    }
  /** The handshake answers the challenge TLS-ALPN-01 of an ACME server (RFC 8737), and the connection then ends. */
  | { readonly type: "challenge"; readonly context: TlsContext }
  /** All bytes form one exchange, whose request has the method CONNECT and the name of the server. */
  | { readonly type: "tunnel" }
  | { readonly type: "refuse" };
