/** The process of the HTTP proxy tells that of the kubelet its metrics, which port 10250 serves, and its open ports. */
import { existsSync, rmSync } from "node:fs";
import type { Running } from "#lib/base/index.ts";

export interface IngressPort {
  readonly port: number;
  readonly isSecure: boolean;
}

const answerMsMax = 2_000;

/** `socket` is a path in the data directory, which only its owner can enter. */
export function serveIngressSocket(
  socket: string,
  { metrics, ports }: { readonly metrics: () => string; readonly ports: () => readonly IngressPort[] },
): Running {
  rmSync(socket, { force: true });
  const server = Bun.serve({
    unix: socket,
    development: false,
    fetch: ({ url }) => (url.endsWith("/ports") ? Response.json(ports()) : new Response(metrics())),
  });
  return { stop: () => server.stop(true) };
}

/** The result is empty while the proxy does not run or does not answer. */
export const readIngressMetrics = (socket: string): Promise<string> => read(socket, "/");

/** The result is empty while the proxy does not run or does not answer. */
export const readIngressPorts = async (socket: string): Promise<readonly IngressPort[]> =>
  JSON.parse((await read(socket, "/ports")) || "[]") as readonly IngressPort[];

async function read(socket: string, path: string): Promise<string> {
  if (!existsSync(socket)) return "";
  return fetch(`http://ingress${path}`, { unix: socket, keepalive: false, signal: AbortSignal.timeout(answerMsMax) })
    .then((response) => response.text())
    .catch(() => "");
}
