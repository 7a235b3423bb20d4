/** Lists the addresses at which clients outside the cluster reach a service. */
import { podTemplateOf } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { ApplicationService } from "./applications.ts";

export interface PublishedAddress {
  /** Such as `shop.example.com/api`, `192.0.2.7:8080/tcp`, or `8080/tcp` if no single address is known. */
  readonly text: string;
  /** Absent unless a browser can open the address. */
  readonly url?: string;
  /** Another application serves it. */
  readonly isTaken?: boolean;
}

export function publishedAddressesOf({ routes, services, workload }: ApplicationService): readonly PublishedAddress[] {
  const urls = routes.map(({ host, path, isTaken }): PublishedAddress => {
    const text = host + (path === "/" ? "" : path);
    if (isTaken) return { text, isTaken };
    return host.includes("*") || !path.startsWith("/") ? { text } : { text, url: `https://${host}${path}` };
  });
  const hostPorts = (podTemplateOf(workload)?.spec?.containers ?? [])
    .flatMap(({ ports = [] }) => ports)
    .flatMap(({ hostIP, hostPort, protocol }) => (hostPort ? portAddress(hostIP, hostPort, protocol) : []));
  const all = [...urls, ...hostPorts, ...services.flatMap(publishedPortsOf)];
  return [...new Map(all.map((each) => [each.text, each])).values()];
}

/** A LoadBalancer Service that has no address yet is not reachable, so its ports are omitted. */
function publishedPortsOf({ spec: { type, ports = [] } = {}, status }: Service): readonly PublishedAddress[] {
  if (type === "NodePort") return ports.map(({ nodePort, protocol }) => portAddress(undefined, nodePort!, protocol));
  const [first] = status?.loadBalancer?.ingress ?? [];
  return first ? ports.map(({ port, protocol }) => portAddress(first.ip ?? first.hostname, port, protocol)) : [];
}

function portAddress(host: string | undefined, port: number, protocol = "TCP"): PublishedAddress {
  const prefix = !host ? "" : host.includes(":") ? `[${host}]:` : `${host}:`;
  return { text: `${prefix}${port}/${protocol.toLowerCase()}` };
}
