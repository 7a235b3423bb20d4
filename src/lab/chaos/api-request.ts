/** Sends Kubernetes API requests as the cluster administrator, each on a new connection. */
import type { Agent } from "./agent.ts";
import type { Machine } from "./segment.ts";

/** `address` can be any agent in the cluster. */
export type ApiRequest = (address: string, path: string, init: ApiRequestInit) => Promise<Response>;

export interface ApiRequestInit {
  readonly method: string;
  readonly body?: string;
  readonly contentType?: string;
}

const timeoutMs = 8_000;

/** Uses the administrator certificate of this agent. */
export function createAdminRequester(agent: Agent<Machine>): ApiRequest {
  const credentials = { ca: agent.pem("ca.crt"), cert: agent.pem("admin.crt"), key: agent.pem("admin.key") };
  return (address, path, { method, body, contentType = "application/json" }) =>
    fetch(`https://${address}:6443${path}`, {
      method,
      proxy: false,
      keepalive: false,
      signal: AbortSignal.timeout(timeoutMs),
      ...(body === undefined ? {} : { body }),
      tls: { ...credentials, serverName: "kubernetes" },
      headers: { connection: "close", "content-type": contentType },
    } as BunFetchRequestInit);
}
