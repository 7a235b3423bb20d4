/** Self-check for ACME challenges: sends a node the same request that the ACME server will send. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { addAbortSignal } from "node:stream";
import { connect } from "node:tls";
import type { NodeConfig } from "#app/config/index.ts";
import { challengePath } from "../../acme/index.ts";
import type { ChallengeRequest } from "../../controllers/ingress/host-certificates.ts";

export type IngressPorts = Pick<NodeConfig, "httpPort" | "httpsPort">;

const answerMsMax = 2_000;
const responseBytesMax = 4_096;

/** Never rejects. */
export async function isChallengeServed(
  ports: IngressPorts,
  address: string,
  probe: ChallengeRequest,
): Promise<boolean> {
  const { type, host, token, thumbprint } = probe;
  const proof = `${token}.${thumbprint}`;
  const signal = AbortSignal.timeout(answerMsMax);
  try {
    if (type === "http-01") return (await bodyAt(address, ports.httpPort, probe, signal)) === proof;
    const certificate = await certificateAt(address, ports.httpsPort, host, signal);
    return certificate.includes(createHash("sha256").update(proof).digest());
  } catch {
    return false;
  }
}

/**
 * Fetches the HTTP-01 response (RFC 8555 §8.3), truncating a long body. Unlike `fetch`, this function ignores proxy
 * environment variables.
 */
async function bodyAt(address: string, port: number, { host, token }: ChallengeRequest, signal: AbortSignal) {
  const socket = connectTcp({ host: address, port });
  let received = "";
  try {
    socket.write(`GET ${challengePath}${token} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
    for await (const chunk of addAbortSignal(signal, socket)) {
      received += chunk;
      if (received.length > responseBytesMax) break;
    }
  } finally {
    socket.destroy();
  }
  return received.split("\r\n\r\n")[1];
}

/** Returns the TLS-ALPN-01 challenge certificate (RFC 8737 §3) in DER. */
async function certificateAt(address: string, port: number, host: string, signal: AbortSignal): Promise<Buffer> {
  const options = { servername: host, ALPNProtocols: ["acme-tls/1"], rejectUnauthorized: false };
  const socket = connect({ host: address, port, ...options }).on("error", () => undefined);
  try {
    await once(socket, "secureConnect", { signal });
    return socket.getPeerCertificate().raw;
  } finally {
    socket.destroy();
  }
}
