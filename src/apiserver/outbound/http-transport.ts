/**
 * The HTTP client for webhooks, extension servers, pods and Services.
 *
 * Uses `node:https`, because `fetch` cannot repeat a header such as `X-Remote-Group`. Connections are reused for the
 * same address, server name, CAs and client certificate.
 */
import { isIp, splitHostPort } from "#lib/base/index.ts";
import { Agent as PlainAgent, type IncomingMessage, request as plainRequest, type RequestOptions } from "node:http";
import { Agent, request as httpsRequest } from "node:https";
import { Readable } from "node:stream";
import { hostCaCertificates, proxyFor } from "#lib/base/io.ts";
import { formatHead } from "#lib/http/http1/index.ts";
import type { Tunnel } from "../types.ts";
import type { OutboundTarget } from "./target.ts";
import { requestUpgrade } from "./http-upgrade.ts";

export interface OutboundRequest {
  /** `host:port`. */
  readonly address: string;
  /** If set, the connection goes through this Unix socket, which leads into a tunnel. */
  readonly socketPath?: string | undefined;
  readonly target: OutboundTarget;
  /** Empty, or starts with `?`. */
  readonly query: string;
  readonly method: string;
  /** A name may appear several times. */
  readonly headers: HeaderList;
  readonly body: Uint8Array | string | ReadableStream<Uint8Array> | undefined;
  /** If undefined, the request is sent without TLS. */
  readonly trust: Trust | undefined;
  readonly signal: AbortSignal;
}

export type HeaderList = readonly (readonly [name: string, value: string])[];

export interface Trust {
  /** Trusted CAs, as base64-encoded PEM. Defaults to the system's CAs. */
  readonly caBundle?: string | undefined;
  /** Skips certificate verification. */
  readonly isInsecure?: boolean | undefined;
  readonly client?: ClientCertificate | undefined;
}

/** Certificate and key in PEM. */
export interface ClientCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface Transport {
  /**
   * Rejects when there is no response. Does not follow redirects and does not decompress.
   */
  send(request: OutboundRequest): Promise<Response>;
  /** Sends a request with an `Upgrade` header. */
  upgrade(request: OutboundRequest): Promise<Response | Tunnel>;
}

/** Maximum number of idle connections per address. */
const idlePerAddressMax = 64;
const connections = { keepAlive: true, maxFreeSockets: idlePerAddressMax };
/** By protocol and proxy. */
const agents = new Map<string, PlainAgent>();

/** Only a server that is named by its URL is outside the cluster, and uses the host's proxy. */
function agentOf({ target, trust, socketPath }: OutboundRequest): PlainAgent {
  const protocol = trust ? "https" : "http";
  const proxy = target.isOutside && !socketPath ? proxyFor(new URL(`${protocol}://${target.host}`)) : undefined;
  const options = { ...connections, ...(proxy && { proxyEnv: { [`${protocol}_proxy`]: proxy } }) };
  return agents.getOrInsertComputed(`${protocol} ${proxy}`, () => new (trust ? Agent : PlainAgent)(options));
}

export const httpTransport: Transport = {
  send(request) {
    const { target, query, method, headers, body, trust, signal } = request;
    const options: RequestOptions = {
      ...hostAndPortOf(request),
      socketPath: request.socketPath,
      method,
      signal,
      path: `${target.path || "/"}${query}`,
      // As in Go, every certificate in a bundle is trusted, even if it is not a root CA. envtest relies on this: it
      // puts the webhook server's own certificate in the bundle.
      ...(trust?.caBundle ? { allowPartialTrustChain: true } : {}),
      agent: agentOf(request),
      ...(trust && tlsOf(trust)),
      // SNI allows only hostnames. The certificate is still verified for an IP address.
      ...(!trust || isIp(target.serverName) ? {} : { servername: target.serverName }),
      headers: {
        ...Object.fromEntries(valuesByName(headers)),
        host: target.host,
        ...lengthOf(body),
      },
    };
    return new Promise((resolve, reject) => {
      const sending = (trust ? httpsRequest : plainRequest)(options, (message) => resolve(responseOf(message)));
      sending.on("error", reject);
      if (body instanceof ReadableStream) {
        Readable.fromWeb(body as never)
          .on("error", (error) => sending.destroy(error))
          .pipe(sending);
      } else {
        // With a string, Node would encode the headers as UTF-8 too, although they already are bytes.
        sending.end(typeof body === "string" ? Buffer.from(body) : body);
      }
    });
  },
  upgrade(request) {
    const { target, query, method, headers, trust } = request;
    const { host: hostname, port } = hostAndPortOf(request);
    const { serverName, host } = target;
    const own = [...headers, ["host", host], ["connection", "Upgrade"]] as const;
    return requestUpgrade(
      { hostname, port, socketPath: request.socketPath, serverName, tls: trust && tlsOf(trust), peer: host },
      formatHead(`${method} ${target.path}${query} HTTP/1.1`, own),
    );
  },
};

/** Node sends no Content-Length with a DELETE, so the server would read the body as the next request. */
function lengthOf(body: OutboundRequest["body"]): Readonly<Record<string, string | number>> {
  if (body === undefined) return {};
  if (body instanceof ReadableStream) return { "transfer-encoding": "chunked" };
  return { "content-length": Buffer.byteLength(body) };
}

function hostAndPortOf({ address }: OutboundRequest): { readonly host: string; readonly port: number } {
  const { host, port } = splitHostPort(address);
  return { host, port: Number(port) };
}

function valuesByName(headers: HeaderList): ReadonlyMap<string, string[]> {
  const byName = new Map<string, string[]>();
  for (const [name, value] of headers) byName.set(name, [...(byName.get(name) ?? []), value]);
  return byName;
}

const withoutBody: ReadonlySet<number> = new Set([204, 205, 304]);

function responseOf(message: IncomingMessage): Response {
  const headers = new Headers();
  for (let index = 0; index < message.rawHeaders.length; index += 2) {
    headers.append(message.rawHeaders[index]!, message.rawHeaders[index + 1]!);
  }
  const status = message.statusCode!;
  if (withoutBody.has(status)) message.resume();
  const body = withoutBody.has(status) ? null : (Readable.toWeb(message) as unknown as ReadableStream<Uint8Array>);
  return new Response(body, { status, headers });
}

function tlsOf({ caBundle, isInsecure, client }: Trust) {
  const ca = caBundle ? Buffer.from(caBundle, "base64").toString("latin1") : [...hostCaCertificates()];
  return { ca, cert: client?.cert, key: client?.key, ...(isInsecure ? { rejectUnauthorized: false } : {}) };
}
