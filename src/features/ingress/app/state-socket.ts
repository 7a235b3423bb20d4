/**
 * A Unix socket on which the HTTP proxy reports its metrics and open ports to the kubelet, which serves the metrics on
 * port 10250.
 */
import { existsSync, rmSync } from "node:fs";
import * as v from "valibot";
import { decodeJson, type Infer } from "#lib/base/schema/index.ts";
import { type FailedRequest, failedRequestSchema } from "../api/failed-requests.ts";
import { type RouteTraffic, routeTrafficSchema } from "../api/route-traffic.ts";
import type { IngressVersion } from "../proxy/index.ts";

const ingressPortSchema = v.object({
  port: v.number(),
  isSecure: v.boolean(),
});
export type IngressPort = Infer<typeof ingressPortSchema>;

const ingressStateSchema = v.object({
  ports: v.array(ingressPortSchema),
  /** The secret that the proxy passes to `computeProbeToken` when it answers a probe. */
  secret: v.string(),
});
export type IngressState = Infer<typeof ingressStateSchema>;

/**
 * Returns proof that the proxy itself answered a probe. A pod that has hijacked the port cannot obtain the proof from
 * the proxy, because the pod cannot send from the probe's address.
 */
export const computeProbeToken = ({ secret, client }: { readonly secret: string; readonly client: string }): string =>
  new Bun.CryptoHasher("sha256", secret).update(client).digest("hex");

const answerMsMax = 2_000;

/** `socket` is inside the data directory, which only its owner can access. The server runs until the process exits. */
export function serveIngressSocket(
  socket: string,
  report: {
    readonly metrics: () => string;
    readonly state: () => IngressState;
    readonly traffic: () => readonly RouteTraffic[];
    readonly failedRequests: (namespace: string, objects: readonly string[]) => readonly FailedRequest[];
    readonly checkRoutes: (ingress: IngressVersion) => Promise<string | undefined>;
  },
): void {
  rmSync(socket, { force: true });
  Bun.serve({
    unix: socket,
    development: false,
    async fetch({ url }) {
      const { searchParams } = new URL(url);
      const namespace = searchParams.get("failedIn");
      if (namespace) return Response.json(report.failedRequests(namespace, searchParams.getAll("object")));
      const ingress = searchParams.get("check");
      if (ingress) return new Response((await report.checkRoutes(JSON.parse(ingress) as IngressVersion)) ?? "ok");
      if (url.endsWith("/state")) return Response.json(report.state());
      return url.endsWith("/traffic") ? Response.json(report.traffic()) : new Response(report.metrics());
    },
  });
}

/** Returns an empty string if the proxy is not running or does not respond. */
export const readIngressMetrics = (socket: string): Promise<string> => read(socket, "/");

/** Returns undefined if the proxy is not running or does not respond. */
export async function readIngressState(socket: string): Promise<IngressState | undefined> {
  const text = await read(socket, "/state");
  return text === "" ? undefined : decodeJson(ingressStateSchema, text, "the state of the HTTP proxy");
}

/** Returns the traffic since the previous call, so there must be only one caller. Empty if the proxy does not respond. */
export async function takeRouteTraffic(socket: string): Promise<readonly RouteTraffic[]> {
  const text = await read(socket, "/traffic");
  return text === "" ? [] : decodeJson(v.array(routeTrafficSchema), text, "the traffic of the HTTP proxy");
}

/** Empty if the node has no proxy. Rejects if the proxy does not respond. */
export async function readFailedRequests(
  socket: string,
  { namespace, objects }: { readonly namespace: string; readonly objects: readonly string[] },
): Promise<readonly FailedRequest[]> {
  if (!existsSync(socket)) return [];
  const query = new URLSearchParams({ failedIn: namespace });
  for (const object of objects) query.append("object", object);
  const text = await read(socket, `/?${query.toString()}`);
  if (text === "") throw new Error("its HTTP proxy does not respond");
  return decodeJson(v.array(failedRequestSchema), text, "the failed requests of the HTTP proxy");
}

/** Returns why a route of the Ingress does not answer. */
export async function checkIngressRoutes(socket: string, ingress: IngressVersion): Promise<string | undefined> {
  const text = await read(socket, `/?check=${encodeURIComponent(JSON.stringify(ingress))}`, 4 * answerMsMax);
  return text === "ok" ? undefined : text || `the leader's HTTP proxy does not respond; "agent status" shows why`;
}

async function read(socket: string, path: string, timeoutMs = answerMsMax): Promise<string> {
  if (!existsSync(socket)) return "";
  return fetch(`http://ingress${path}`, { unix: socket, keepalive: false, signal: AbortSignal.timeout(timeoutMs) })
    .then((response) => response.text())
    .catch(() => "");
}
