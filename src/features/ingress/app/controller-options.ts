import { type DataPaths, hasIngress, localAddress, type NodeConfig, reservedPortPurpose } from "#app/config/index.ts";
import type { World } from "#lib/base/index.ts";
import type { RoutingOptions } from "../controllers/index.ts";
import { readDnsZones } from "./certificates/acme-dns-file.ts";
import { hostCertificateIssuer } from "./certificates/host-certificates.ts";
import type { IngressVersion } from "../proxy/index.ts";
import { checkIngressRoutes } from "./state-socket.ts";

/** Returns the options for the ingress controllers on this server, other than `certificateOptions`. */
export function routingOptions(config: NodeConfig): Pick<RoutingOptions, "ingress"> {
  if (config.disabled.has("ingress")) return {};
  return {
    ingress: { ports: [config.httpPort, config.httpsPort], userOfPort: (port) => reservedPortPurpose(config, port) },
  };
}

/** Returns a function that asks this node's proxy why a route does not answer. */
export const routeCheckOf = (config: NodeConfig, { ingressSocket }: DataPaths) =>
  hasIngress(config) ? (ingress: IngressVersion) => checkIngressRoutes(ingressSocket, ingress) : undefined;

/**
 * Returns the certificate issuer, which cannot run in a simulation. Throws ConfigError if `--acme-dns-config` is
 * invalid.
 */
export function certificateOptions(world: World, config: NodeConfig): Pick<RoutingOptions, "hostCertificates"> {
  if (config.disabled.has("ingress")) return {};
  const { nodeName: name, httpPort, httpsPort } = config;
  const node = { name, address: localAddress(config), httpPort, httpsPort };
  return { hostCertificates: hostCertificateIssuer(world, node, readDnsZones(config.acmeDnsFile)) };
}
