/** Resolves conflicts between Services that want the same port on the nodes. Pure. */
import { containersOf } from "#api/index.ts";
import { compare, isLoopbackIp } from "#lib/base/index.ts";
import type { Pod, ServicePort } from "#api/types/core.v1.ts";

export interface HostPortRequest {
  /** The Service's `namespace/name`. */
  readonly service: string;
  /** In RFC 3339 format. */
  readonly createdAt: string;
  /** Requested ports, such as `80/TCP`. */
  readonly ports: readonly string[];
  /** Ports that the Service already has. */
  readonly held: ReadonlySet<string>;
}

export interface PortAllocation {
  readonly granted: ReadonlySet<string>;
  /** Maps each denied port to its holder. */
  readonly refused: ReadonlyMap<string, string>;
}

/**
 * Allocates ports. A Service keeps the ports that it has, and a free port goes to the oldest Service that wants it. A
 * Service with no ports yet gets all or none, because most applications are useless with only some of their ports.
 *
 * @param reservedFor returns the owner of a port that the Service may not use
 */
export function allocateHostPorts(
  claims: readonly HostPortRequest[],
  reservedFor: (port: string, claim: HostPortRequest) => string | undefined,
): ReadonlyMap<string, PortAllocation> {
  const byAge = claims.toSorted((a, b) => compare(a.createdAt, b.createdAt) || compare(a.service, b.service));
  const owners = new Map<string, string>();
  const ownerOf = (port: string, claim: HostPortRequest) => reservedFor(port, claim) ?? owners.get(port);
  for (const claim of byAge) {
    const { service, ports, held } = claim;
    for (const port of ports) if (held.has(port) && ownerOf(port, claim) === undefined) owners.set(port, service);
  }
  return new Map(
    byAge.map((claim) => {
      const { service, ports } = claim;
      const refused = new Map(
        ports.flatMap((port) => {
          const owner = ownerOf(port, claim);
          return owner === undefined || owner === service ? [] : [[port, owner] as const];
        }),
      );
      const isServed = ports.some((port) => owners.get(port) === service);
      if (refused.size > 0 && !isServed) return [service, { granted: new Set<string>(), refused }];
      const granted = new Set(ports.filter((port) => !refused.has(port)));
      for (const port of granted) owners.set(port, service);
      return [service, { granted, refused }];
    }),
  );
}

export const formatServicePort = ({ port, protocol = "TCP" }: Pick<ServicePort, "port" | "protocol">): string =>
  `${port}/${protocol}`;

/** Returns the host ports, such as `80/TCP`, that a scheduled pod binds on a non-loopback address. */
export function hostPortsOf({ spec, status }: Pod): string[] {
  if (!spec?.nodeName || status?.phase === "Succeeded" || status?.phase === "Failed") return [];
  return containersOf(spec)
    .flatMap(({ ports = [] }) => ports)
    .flatMap(({ hostPort: port, hostIP = "", protocol = "TCP" }) =>
      port && !isLoopbackIp(hostIP) ? [formatServicePort({ port, protocol })] : [],
    );
}

/**
 * Proxies follow a Service's stored status, and its owner can make the controller's writes fail. So an address or a port
 * stays taken until a write has removed it from the status.
 */
export const releasingOwner = (service: string): string => `the Service ${service}, which is releasing it`;
