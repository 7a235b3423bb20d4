/** The target of a request to `…/proxy`, from its path and the objects that it names. Pure. */
import { checkNotNodeLocal, canonicalDialAddress, joinHostPort, splitHostPort } from "#lib/base/index.ts";
import { badRequest, findCondition, notFound, serviceUnavailable, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { serviceAddresses, type ServiceResolver } from "../../outbound/target.ts";

export interface ProxyTargetName {
  readonly isTls: boolean;
  readonly name: string;
  /** A port number or name. Empty for the default port. */
  readonly port: string;
}

/** Parses `name`, `name:port` or `scheme:name:port`. */
export function parseProxyName(text: string, resource: string): ProxyTargetName {
  const parts = text.split(":");
  const [scheme, name, port] = parts.length === 3 ? parts : ["", ...parts];
  if (!name || parts.length > 3 || !["", "http", "https"].includes(scheme)) {
    throw badRequest(`invalid ${resource} request ${JSON.stringify(text)}`);
  }
  return { isTls: scheme === "https", name, port: port ?? "" };
}

/** Splits the path into the part up to `/proxy` and the part that is forwarded. */
export function splitProxyPath(path: string, plural: string): { readonly own: string; readonly passed: string } {
  const own = new RegExp(`^/api/v1/(?:namespaces/[^/]+/)?${plural}/[^/]+/proxy`).exec(path)?.[0] ?? path;
  return { own, passed: path.slice(own.length) };
}

/** Returns `host:port`. */
export function podAddress(pod: Pod, { port }: ProxyTargetName): string {
  const ports = (pod.spec?.containers ?? []).flatMap((container) => container.ports ?? []);
  const number = /^\d+$/.test(port)
    ? Number(port)
    : ports.find((each) => port === "" || each.name === port)?.containerPort;
  const address = pod.status?.podIP ?? "";
  if (address === "") throw serviceUnavailable(`pod ${JSON.stringify(pod.metadata.name)} has no address yet`);
  if (!ownsPodIp(pod)) throw serviceUnavailable(`pod ${JSON.stringify(pod.metadata.name)} is not running`);
  if (number === undefined && port !== "")
    throw notFound({ group: "", resource: "pods" }, `${pod.metadata.name}:${port}`);
  return joinHostPort(address, number ?? 80);
}

/** A pod's address is released with its sandbox, but may stay in its status. */
export const ownsPodIp = ({ status }: Pod): boolean =>
  status?.phase !== "Succeeded" &&
  status?.phase !== "Failed" &&
  findCondition(status?.conditions, "PodReadyToStartContainers")?.status !== "False";

export function serviceEndpoints(
  service: KubeObject,
  { name, port }: ProxyTargetName,
  backends: ServiceResolver,
): readonly string[] {
  const { namespace = "" } = service.metadata;
  const spec = backends.service(namespace, name)?.spec ?? {};
  // Do not proxy to an ExternalName Service, because its author could make this server connect to any address. Upstream
  // does not do so either.
  if (spec.type === "ExternalName")
    throw serviceUnavailable(`no endpoints available for service ${JSON.stringify(name)}`);
  const { ports: known = [] } = spec;
  const only = known.length === 1 ? known[0]!.port : undefined;
  const wanted = port === "" ? only : /^\d+$/.test(port) ? Number(port) : port;
  try {
    return serviceAddresses({ namespace, name, ...(wanted === undefined ? {} : { port: wanted }) }, backends);
  } catch (error) {
    throw serviceUnavailable((error as Error).message);
  }
}

/**
 * Rejects loopback and link-local addresses. Otherwise a pod with a forged status would expose the server's own ports
 * and the cloud metadata service.
 */
export function checkProxyableAddress(address: string): void {
  const { host } = splitHostPort(address);
  const ip = canonicalDialAddress(host);
  if (ip === undefined || checkNotNodeLocal(ip) !== undefined) {
    throw badRequest(`address not allowed: ${host}`);
  }
}
