/** The metrics of the HTTP proxy go from its process to that of the kubelet, which serves them on port 10250. */
import { rmSync } from "node:fs";
import type { Running } from "#lib/base/index.ts";

const answerMsMax = 2_000;

/** `socket` is a path in the data directory, which only its owner can enter. */
export function serveIngressMetrics(socket: string, format: () => string): Running {
  rmSync(socket, { force: true });
  const server = Bun.serve({ unix: socket, development: false, fetch: () => new Response(format()) });
  return { stop: () => server.stop(true) };
}

/** The result is empty while the proxy does not run or does not answer. */
export function readIngressMetrics(socket: string): Promise<string> {
  return fetch("http://ingress/", { unix: socket, keepalive: false, signal: AbortSignal.timeout(answerMsMax) })
    .then((response) => response.text())
    .catch(() => "");
}
