/**
 * The HTTP client for webhooks, extension servers, pods and Services.
 *
 * Uses `node:https`, since `fetch` cannot send a header such as `X-Remote-Group` several times. Connections are reused
 * for the same address, server name, authorities and client certificate.
 */
import { isIp, splitHostPort } from "#lib/base/index.ts";
import { Agent as PlainAgent, type IncomingMessage, request as plainRequest, type RequestOptions } from "node:http";
import { Agent, request as httpsRequest } from "node:https";
import { Readable } from "node:stream";
import * as tls from "node:tls";
import { formatHead } from "#lib/http/http1/index.ts";
import type { Tunnel } from "../types.ts";
import type { Target } from "./target.ts";
import { requestUpgrade } from "./http-upgrade.ts";

export interface OutboundRequest {
  /** The form is `host:port`. */
  readonly address: string;
  /** If set, the connection goes through this Unix socket, which leads into a tunnel. */
  readonly socketPath?: string | undefined;
  readonly target: Target;
  /** The query begins with its `?`, or is empty. */
  readonly query: string;
  readonly method: string;
  /** Can have several entries of one name. */
  readonly headers: HeaderList;
  readonly body: Uint8Array | string | ReadableStream<Uint8Array> | undefined;
  /** If `trust` is undefined, the request is sent without TLS. */
  readonly trust: Trust | undefined;
  readonly signal: AbortSignal;
}

export type HeaderList = readonly (readonly [name: string, value: string])[];

export interface Trust {
  /** `caBundle` holds the trusted authorities, as PEM in base64. The default is those of the system. */
  readonly caBundle?: string | undefined;
  /** Accepts every certificate. */
  readonly isInsecure?: boolean | undefined;
  readonly client?: ClientCertificate | undefined;
}

/** The certificate and the key are PEM. */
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

/** At most this many idle connections to one address are kept. */
const idlePerAddressMax = 64;
const connections = { keepAlive: true, maxFreeSockets: idlePerAddressMax };
const agent = new Agent(connections);
const plainAgent = new PlainAgent(connections);

export const httpTransport: Transport = {
  send(request) {
    const { target, query, method, headers, body, trust, signal } = request;
    const options: RequestOptions = {
      ...placeOf(request),
      socketPath: request.socketPath,
      method,
      signal,
      path: `${target.path || "/"}${query}`,
      // As in Go, each certificate of a bundle is trusted, also one that is no root. envtest sends the server's own.
      ...(trust?.caBundle ? { allowPartialTrustChain: true } : {}),
      ...(trust ? { agent, ...tlsOf(trust) } : { agent: plainAgent }),
      // SNI allows only names. The certificate is also checked for an address.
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
      } else sending.end(body);
    });
  },
  upgrade(request) {
    const { target, query, method, headers, trust } = request;
    const { host: hostname, port } = placeOf(request);
    const { serverName, host } = target;
    const own = [...headers, ["host", host], ["connection", "Upgrade"]] as const;
    return requestUpgrade(
      { hostname, port, socketPath: request.socketPath, serverName, tls: trust && tlsOf(trust), peer: host },
      formatHead(`${method} ${target.path}${query} HTTP/1.1`, own),
    );
  },
};

/** Node sends no length with a DELETE. The server would then read the body as the next request. */
function lengthOf(body: OutboundRequest["body"]): Readonly<Record<string, string | number>> {
  if (body === undefined) return {};
  if (body instanceof ReadableStream) return { "transfer-encoding": "chunked" };
  return { "content-length": Buffer.byteLength(body) };
}

function placeOf({ address }: OutboundRequest): { readonly host: string; readonly port: number } {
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
  const ca = caBundle ? Buffer.from(caBundle, "base64").toString("latin1") : systemAuthorities();
  return { ca, cert: client?.cert, key: client?.key, ...(isInsecure ? { rejectUnauthorized: false } : {}) };
}

let authorities: string[] | undefined;

/** Falls back to the authorities in the binary when the machine has none. */
function systemAuthorities(): string[] {
  if (authorities !== undefined) return authorities;
  const ofSystem = tls.getCACertificates("system");
  return (authorities = ofSystem.length > 0 ? ofSystem : tls.getCACertificates("default"));
}
