/** Which Service has a port of the nodes, when several want it. Pure. */
import { isLoopbackIp } from "#lib/base/index.ts";
import type { Pod, ServicePort } from "#api/types/core.v1.ts";

export interface PortClaim {
  /** `service` is the `namespace/name` of the Service. */
  readonly service: string;
  /** `createdAt` follows RFC 3339. */
  readonly createdAt: string;
  /** A port is written as `80/TCP`. */
  readonly ports: readonly string[];
  /** `held` holds the ports that the Service has already. */
  readonly held: ReadonlySet<string>;
}

export interface PortGrant {
  readonly granted: ReadonlySet<string>;
  /** `refused` maps each refused port to its holder. */
  readonly refused: ReadonlyMap<string, string>;
}

/**
 * A Service keeps the ports that it has. A free port goes to the oldest Service that wants it. A Service without any
 * port gets either all that it wants or none, because most programs are of no use with half of their ports.
 *
 * `reservedFor` names the owner of ports that a Service cannot have.
 */
export function grantPorts(
  claims: readonly PortClaim[],
  reservedFor: (port: string, claim: PortClaim) => string | undefined,
): ReadonlyMap<string, PortGrant> {
  const byAge = claims.toSorted((a, b) => compare(a.createdAt, b.createdAt) || compare(a.service, b.service));
  const owners = new Map<string, string>();
  const ownerOf = (port: string, claim: PortClaim) => reservedFor(port, claim) ?? owners.get(port);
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

export const textOf = ({ port, protocol = "TCP" }: Pick<ServicePort, "port" | "protocol">): string =>
  `${port}/${protocol}`;

/** Returns the host ports, such as `80/TCP`, that a scheduled pod holds at an address that load balancers share. */
export function hostPortsOf({ spec, status }: Pod): string[] {
  if (!spec?.nodeName || status?.phase === "Succeeded" || status?.phase === "Failed") return [];
  return [...(spec.initContainers ?? []), ...spec.containers]
    .flatMap(({ ports = [] }) => ports)
    .flatMap(({ hostPort: port, hostIP = "", protocol = "TCP" }) =>
      port && !isLoopbackIp(hostIP) ? [textOf({ port, protocol })] : [],
    );
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
