/** The addresses of a webhook or an extension server, from a URL or the ready endpoints of a Service. Pure. */
import { joinHostPort } from "#lib/base/index.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Service } from "#api/types/core.v1.ts";

/** Part of webhook configurations and CRDs. Either `url` or `service` is set. */
export interface ClientConfig {
  readonly url?: string;
  readonly service?: ServiceReference;
  /** CAs for the server's certificate, as base64-encoded PEM. Defaults to the system's CAs. */
  readonly caBundle?: string;
}

export interface ServiceReference {
  readonly namespace?: string;
  readonly name?: string;
  readonly path?: string;
  readonly port?: number;
}

export interface OutboundTarget {
  /** Used in the Host header and error messages, such as `hook.default.svc:443`. */
  readonly host: string;
  /** The name that the certificate must be valid for. */
  readonly serverName: string;
  /** Empty, or starts with `/`. */
  readonly path: string;
  /** The addresses are endpoints of this Service, or belong to this node or its pods. A URL has neither. */
  readonly service?: { readonly namespace: string; readonly name: string };
  readonly nodeName?: string | undefined;
  /** Set for a URL. */
  readonly isOutside?: true;
}

export interface ServiceResolver {
  service(namespace: string, name: string): Service | undefined;
  endpointSlices(namespace: string, serviceName: string): readonly EndpointSlice[];
}

export const servicePortDefault = 443;

export function outboundTargetOf({ url, service }: ClientConfig): OutboundTarget {
  if (service !== undefined) {
    const { namespace = "", name = "", path = "", port = servicePortDefault } = service;
    // This is only the name in the certificate. It is not resolved through DNS.
    const serverName = `${name}.${namespace}.svc`;
    return { host: `${serverName}:${port}`, serverName, path, service: { namespace, name } };
  }
  const { host, hostname, pathname } = new URL(url ?? "");
  // envtest writes `https://host:port//path`, and upstream's client removes the second slash.
  const path = pathname.replace(/^\/+/, "/");
  return { host, serverName: hostname.replace(/^\[|\]$/g, ""), path: path === "/" ? "" : path, isOutside: true };
}

/** Returns at least one `host:port`; all are equivalent. Throws an Error when there is none. */
export function backendAddressesOf({ url, service }: ClientConfig, backends: ServiceResolver): readonly string[] {
  if (service !== undefined) return serviceAddresses(service, backends);
  const { hostname, port } = new URL(url ?? "");
  return [`${hostname}:${port || servicePortDefault}`];
}

/** Returns the request fields for a plain URL, without a Service. */
export function urlRequestFields(url: string) {
  const { hostname, port, search } = new URL(url);
  const address = `${hostname}:${port || servicePortDefault}`;
  return { target: outboundTargetOf({ url }), query: search, addresses: () => [address] };
}

/** `port` may be a port's number or its name. */
export function serviceAddresses(
  {
    namespace = "",
    name = "",
    port = servicePortDefault,
  }: Omit<ServiceReference, "port"> & { readonly port?: number | string },
  backends: ServiceResolver,
): readonly string[] {
  const service = backends.service(namespace, name);
  if (service === undefined) throw new Error(`service ${JSON.stringify(name)} not found`);
  const { type, externalName = "", ports = [] } = service.spec ?? {};
  if (type === "ExternalName") return [`${externalName}:${port}`];
  const servicePort = ports.find((each) => each.port === port || each.name === port);
  if (servicePort === undefined) {
    throw new Error(`no service port ${port} found for service ${JSON.stringify(name)}`);
  }
  const addresses = backends
    .endpointSlices(namespace, name)
    .flatMap((slice) => readyAddresses(slice, servicePort.name ?? ""));
  if (addresses.length === 0) throw new Error(`no endpoints available for service ${JSON.stringify(name)}`);
  return [...new Set(addresses)];
}

function readyAddresses({ ports = [], endpoints = [] }: EndpointSlice, portName: string): readonly string[] {
  const port = ports.find(({ name = "" }) => name === portName)?.port;
  if (port === undefined) return [];
  return endpoints
    .filter(({ conditions }) => conditions?.ready !== false)
    .flatMap(({ addresses }) => addresses.slice(0, 1))
    .map((address) => joinHostPort(address, port));
}
