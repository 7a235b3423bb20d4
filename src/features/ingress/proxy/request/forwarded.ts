/**
 * X-Forwarded-* and related headers, which describe the original client to the backend. Only trusted proxies may
 * influence these headers. Pure.
 */
import { canonicalIp, type Cidr, cidrContains, parseIp, splitHostPort, unmapIpv4 } from "#lib/base/index.ts";
import type { Header, RequestHead } from "#lib/http/index.ts";
import { type DownstreamClient, headerOf, schemeOf } from "./request.ts";

export function isInCidrs(networks: readonly Cidr[], address: string): boolean {
  const ip = networks.length === 0 ? undefined : parseIp(address);
  return ip !== undefined && networks.some((network) => cidrContains(network, ip));
}

/**
 * Returns the client behind the trusted proxy `peer`: the last address in X-Forwarded-For that is not itself a trusted
 * proxy. Returns undefined for a malformed header rather than falling back to the proxy's address, which might be on an
 * allow list.
 */
export function forwardedClientOf(
  peer: DownstreamClient,
  { headers }: RequestHead,
  trusted: readonly Cidr[],
): DownstreamClient | undefined {
  const hops = headers.flatMap(([name, value]) => (name === "x-forwarded-for" ? value.split(",") : []));
  let { address } = peer;
  while (hops.length > 0 && isInCidrs(trusted, address)) {
    const hop = hops.pop()!.trim();
    const next = canonicalIp(hop) ?? canonicalIp(splitHostPort(hop).host);
    if (next === undefined) return undefined;
    address = unmapIpv4(next);
  }
  const said = (name: string) => headerOf(headers, name)?.split(",", 1)[0]!.trim().toLowerCase();
  const scheme = said("x-forwarded-proto");
  const isSecure = scheme === undefined ? peer.isSecure : scheme === "https" || scheme === "wss";
  const usualPort = isSecure === peer.isSecure ? peer.port : isSecure ? 443 : 80;
  const port = Number(/^\d{1,5}$/.exec(said("x-forwarded-port") ?? "")?.[0] ?? usualPort);
  return { ...peer, address, isSecure, port, localPort: peer.localPort ?? peer.port };
}

/** CGI and its descendants treat `X_Real_IP`, `X.Real.IP` and `X-Real-IP` as the same header. */
export const normalizeHeaderName = (name: string): string => (/[_.]/.test(name) ? name.replace(/[_.]/g, "-") : name);

/** Headers that the proxy sets itself or that no request needs. `Proxy` would become HTTP_PROXY (CVE-2016-5385). */
const neverFromPeer =
  /^(x-forwarded-(for|port|proto|scheme)|x-real-ip|x-scheme|x-original-forwarded-.*|ssl-client-.*|proxy)$/;
const onlyFromProxy = /^(x-forwarded-.*|forwarded)$/;
const framing = /^(content-length|transfer-encoding)$/;
/** From an early WebSocket draft. With these, Netty and older gunicorn read eight bytes of the next request as a body. */
const impliesBody = /^sec-websocket-key[12]$/;

export interface HeaderSanitizeOptions {
  readonly isFromTrustedProxy: boolean;
  /** Drops all headers with an underscore or a dot in their name, as nginx does. */
  readonly isStrict: boolean;
}

/** Drops client-supplied headers that backends would trust as coming from the proxy, and adds the real values. */
export function forwardedHeaders(
  head: RequestHead,
  client: DownstreamClient,
  { isFromTrustedProxy, isStrict }: HeaderSanitizeOptions,
): Header[] {
  const headers = head.headers.filter(([given]) => {
    const name = normalizeHeaderName(given);
    if (name !== given && (isStrict || framing.test(name) || onlyFromProxy.test(name))) return false;
    return !neverFromPeer.test(name) && !impliesBody.test(name) && (isFromTrustedProxy || !onlyFromProxy.test(name));
  });
  if (!isFromTrustedProxy || headerOf(headers, "x-forwarded-host") === undefined) {
    headers.push(["x-forwarded-host", head.authority]);
  }
  headers.push(
    ["x-forwarded-for", client.address],
    ["x-forwarded-port", String(client.port)],
    ["x-forwarded-proto", schemeOf(client)],
    ["x-real-ip", client.address],
  );
  return headers;
}

/** Returns the additional headers that ingress-nginx sends. `received` is the head as sent by the client. */
export function nginxHeaders(received: RequestHead, client: DownstreamClient, newId: () => string): readonly Header[] {
  const former = headerOf(received.headers, "x-forwarded-for");
  return [
    ["x-forwarded-scheme", schemeOf(client)],
    ["x-scheme", schemeOf(client)],
    ...(former === undefined ? [] : [["x-original-forwarded-for", former] as const]),
    ...(headerOf(received.headers, "x-request-id") === undefined ? [["x-request-id", newId()] as const] : []),
  ];
}
