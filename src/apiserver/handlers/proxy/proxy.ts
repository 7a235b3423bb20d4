/**
 * `pods|services|nodes/x/proxy/…`: forwards requests to servers in the cluster, for clients that can reach only the API
 * server (`kubectl proxy`, dashboards). Links in responses are rewritten, and pages are sandboxed for browsers.
 */
import { errorMessage, joinHostPort } from "#lib/base/index.ts";
import { methodNotAllowed, serviceUnavailable, type KubeObject, type Subresource } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { forwardedHeaders, proxyResponseHeaders } from "../../aggregation/headers.ts";
import type { RequestContext } from "../../context.ts";
import { sendWithFailover } from "../../outbound/failover.ts";
import type { OutboundRequest } from "../../outbound/http-transport.ts";
import { unavailableResponse } from "../../outbound/unavailable.ts";
import type { KubeletTarget } from "../../types.ts";
import { kubeletTargetOf, dialKubelet } from "../pods/kubelet-target.ts";
import { rewriteLinks } from "./proxy-links.ts";
import {
  checkProxyableAddress,
  ownsPodIp,
  parseProxyName,
  podAddress,
  serviceEndpoints,
  splitProxyPath,
} from "./proxy-target.ts";
import type { ProxyTargetName } from "./proxy-target.ts";
import { sandboxed } from "./sandbox.ts";
import { admitVirtualObject, type ResourceRequest } from "../request.ts";

export async function handleProxy(request: ResourceRequest, subresource: Subresource): Promise<Response> {
  const { context, definition } = request;
  context.isProxied = true;
  const response = await forward(request, subresource);
  return sandboxed(response, context, splitProxyPath(context.url.pathname, definition.plural).own);
}

async function forward(request: ResourceRequest, { kind }: Subresource): Promise<Response> {
  const { context, definition, info } = request;
  const { method } = context.request;
  if (info.name === "") throw methodNotAllowed({ group: "", resource: definition.plural }, method.toLowerCase());
  const { own, passed } = splitProxyPath(context.url.pathname, definition.plural);
  const isRead = method === "GET" || method === "HEAD";
  if (passed === "" && isRead && !isUpgrade(context)) {
    // Relative links in a page need the trailing slash.
    return new Response(null, { status: 301, headers: { location: `${own}/${context.url.search}` } });
  }
  const options = { kind, apiVersion: "v1", path: passed } as unknown as KubeObject;
  await admitVirtualObject(request, { operation: "CONNECT", object: options, dryRun: false });

  const target = parseProxyName(info.name, definition.plural);
  const kubelet = definition.plural === "nodes" ? await kubeletTargetOf(request.parts, target.name) : undefined;
  if (kubelet && ["", String(kubelet.port)].includes(target.port)) return forwardToKubelet(request, kubelet, passed);
  const { addresses, destination } = kubelet
    ? { addresses: [joinHostPort(kubelet.address, target.port)], destination: { nodeName: kubelet.nodeName } }
    : await addressesOf(request, target);
  const outbound = { addresses, destination, isTls: target.isTls, path: passed };
  if (isUpgrade(context) && context.isUpgradable) return upgrade(request, outbound);
  const answer = await send(request, outbound);
  return rewriteLinks(own, answer, { host: context.url.host, addresses });
}

async function addressesOf(
  request: ResourceRequest,
  target: ProxyTargetName,
): Promise<Pick<Outbound, "addresses" | "destination">> {
  const { parts, definition, info } = request;
  const found = parts.registry.decode(definition, await parts.registry.get(definition, { ...info, name: target.name }));
  const addresses =
    definition.plural === "pods" ? [podAddress(found as Pod, target)] : serviceEndpoints(found, target, parts.backends);
  for (const address of addresses) checkProxyableAddress(address);
  if (definition.plural === "pods") checkSoleHolder(request, found as Pod);
  const service = { namespace: info.namespace, name: target.name };
  return {
    addresses,
    destination: definition.plural === "pods" ? { nodeName: (found as Pod).spec?.nodeName } : { service },
  };
}

/**
 * Rejects an address that a running pod in another namespace has too. One of the two statuses is stale or forged, and
 * NetworkPolicies would not protect the other pod from this server.
 */
function checkSoleHolder({ parts, definition }: ResourceRequest, { metadata, spec, status }: Pod): void {
  if (spec?.hostNetwork) return;
  const isShared = parts.cache
    .resource(definition)
    .list("")
    .filter((entry) => entry.selectable(definition).fields["status.podIP"] === status!.podIP)
    .map((entry) => parts.versions.decode(definition, entry) as Pod)
    .some((other) => other.metadata.namespace !== metadata.namespace && ownsPodIp(other));
  if (isShared) throw serviceUnavailable(`another pod has the address of pod ${JSON.stringify(metadata.name)}`);
}

interface Outbound {
  readonly addresses: readonly string[];
  readonly destination: Pick<OutboundRequest["target"], "service" | "nodeName">;
  readonly isTls: boolean;
  readonly path: string;
}

function outboundRequest(
  { context }: ResourceRequest,
  { isTls, path, destination }: Outbound,
  address: string,
): OutboundRequest {
  const { request, url } = context;
  const headers = forwardedHeaders(request.headers).filter(([name]) => name !== "accept-encoding");
  const forwarded = [
    ["x-forwarded-host", url.host],
    ["x-forwarded-uri", `${url.pathname}${url.search}`],
    ["x-forwarded-proto", "https"],
  ] as const;
  return {
    address,
    target: { host: address, serverName: address, path, ...destination },
    query: url.search,
    method: request.method,
    headers: [...headers, ...forwarded],
    body: request.body ?? undefined,
    // Certificates of in-cluster servers rarely match their address.
    trust: isTls ? { isInsecure: true } : undefined,
    signal: request.signal,
  };
}

async function send(request: ResourceRequest, outbound: Outbound): Promise<Response> {
  const { world, transport } = request.parts;
  // The body can be sent only once.
  const addresses = request.context.request.body ? outbound.addresses.slice(0, 1) : outbound.addresses;
  const target = { host: "", serverName: "", path: outbound.path };
  try {
    const answer = await sendWithFailover({ random: world.random, target, addresses }, (address) => {
      const asked = outboundRequest(request, outbound, address);
      // Users do not share a connection, because the pod's server may disagree about where a request ends.
      return transport.send({ ...asked, headers: [...asked.headers, ["connection", "close"]] });
    });
    return new Response(answer.body, { status: answer.status, headers: proxyResponseHeaders(answer.headers) });
  } catch (error) {
    return unavailableResponse(`error trying to reach service: ${errorMessage(error)}`);
  }
}

async function upgrade(request: ResourceRequest, outbound: Outbound): Promise<Response> {
  const { parts, context } = request;
  const asked = outboundRequest(request, outbound, outbound.addresses[0]!);
  const headers = [...asked.headers, ["upgrade", context.request.headers.get("upgrade")!] as const];
  try {
    const answer = await parts.transport.upgrade({ ...asked, headers });
    if (answer instanceof Response) return answer;
    context.tunnel = answer;
    return new Response(null, { status: 200 });
  } catch (error) {
    return unavailableResponse(`error trying to reach service: ${errorMessage(error)}`);
  }
}

/** Never forwards an upgrade, because permission to read from a node's kubelet must not allow commands in its pods. */
async function forwardToKubelet(
  { parts, context }: ResourceRequest,
  target: KubeletTarget,
  path: string,
): Promise<Response> {
  const { method, body, signal } = context.request;
  const answer = await dialKubelet(target, () =>
    parts.kubelet.request(target, `${path}${context.url.search}`, { method, body, signal }),
  );
  return new Response(answer.body, { status: answer.status, headers: proxyResponseHeaders(answer.headers) });
}

const isUpgrade = ({ request }: RequestContext): boolean => request.headers.has("upgrade");
