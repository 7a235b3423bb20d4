/** The owner of a client certificate on port 10250. */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { Peer } from "./access/gate.ts";

/**
 * The authorities in `apiServerCa` (PEM) sign client certificates of API servers only, so they are their identity. The
 * handshake has checked the certificate against these authorities and those of all other clients.
 */
export function peerOf(socket: TLSSocket, apiServerCa: string): Peer {
  const { raw, subject } = socket.getPeerCertificate() ?? {};
  if (!socket.authorized || raw === undefined) return undefined;
  const certificate = new X509Certificate(raw);
  const authorities = apiServerCa.match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g) ?? [];
  if (authorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey))) return { type: "apiServer" };
  const [username] = strings(subject.CN);
  if (!username) return undefined;
  const publicKey = certificate.publicKey.export({ type: "spki", format: "pem" }).toString();
  return { type: "user", username, groups: strings(subject.O), publicKey };
}

function strings(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.filter((each) => typeof each === "string");
  return typeof value === "string" ? [value] : [];
}
