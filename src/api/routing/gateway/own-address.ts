/**
 * A Gateway can have an address of its own: that of a Service of type LoadBalancer. The nodes then listen on the node ports of
 * this Service, which no other Gateway has. Pure.
 */
import type { Gateway } from "#api/bundled/index.ts";
import { familiesOf, fnv1a32, isControlledBy, newControllerRef, nodeAddressOf } from "#api/index.ts";
import type { Node, Service, ServicePort } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";

/** The Gateway API (GEP-1762) puts this label on objects that belong to a Gateway. */
const gatewayLabel = "gateway.networking.k8s.io/gateway-name";
const lengthMax = 63;

/** Names of Services are shorter than those of Gateways, and have no dots. */
function ownServiceName({ metadata: { name = "" } }: Gateway): string {
  const full = `gateway-${name}`;
  return full.length <= lengthMax && !name.includes(".") ? full : `gateway-${fnv1a32(name).toString(16)}`;
}

export function ownServiceOf(
  gateway: Gateway,
  services: { get(key: string): Service | undefined },
): Service | undefined {
  const service = services.get(`${gateway.metadata.namespace}/${ownServiceName(gateway)}`);
  return service !== undefined && isControlledBy(service, gateway) ? service : undefined;
}

/** Says where the nodes listen, by the port of listeners. */
export const ownPortsOf = ({ spec }: Service): ReadonlyMap<number, number> =>
  new Map((spec?.ports ?? []).flatMap(({ port, nodePort }) => (nodePort ? [[port, nodePort] as const] : [])));

/** The result keeps what the API server has chosen in `before`. */
export function ownService(gateway: Gateway, before: Service | undefined): Service {
  const { namespace = "", name = "" } = gateway.metadata;
  const serviceName = ownServiceName(gateway);
  const ports = [...new Set(gateway.spec.listeners.map(({ port }) => port))].map((port): ServicePort => {
    const known = before?.spec?.ports?.find((each) => each.port === port);
    return known ?? { name: `p${port}`, protocol: "TCP", port, targetPort: port };
  });
  return {
    ...before,
    metadata: {
      ...before?.metadata,
      namespace,
      name: serviceName,
      labels: { [gatewayLabel]: name.length > lengthMax ? serviceName : name },
      ownerReferences: [newControllerRef(gateway, gatewayKind)],
    },
    // With this policy, applications see the addresses of clients.
    spec: { ...before?.spec, type: "LoadBalancer", externalTrafficPolicy: "Local", ports },
  };
}

const gatewayKind = { apiVersion: "gateway.networking.k8s.io/v1", kind: "Gateway" };

/** Leads the address to the proxies of the nodes. */
export function ownEndpoints(service: Service, nodes: readonly Node[]): EndpointSlice {
  const { namespace, name = "" } = service.metadata;
  const family = familiesOf(service)[0]!;
  return {
    metadata: {
      namespace,
      name,
      labels: {
        "kubernetes.io/service-name": name,
        "endpointslice.kubernetes.io/managed-by": "gateway-controller.kubun.dev",
      },
      ownerReferences: [newControllerRef(service, { apiVersion: "v1", kind: "Service" })],
    },
    addressType: family,
    ports: [...ownPortsOf(service)].map(([port, nodePort]) => ({ name: `p${port}`, protocol: "TCP", port: nodePort })),
    endpoints: nodes.flatMap((node) => {
      const address = nodeAddressOf(node, "InternalIP", family);
      return address ? [{ addresses: [address], nodeName: node.metadata.name!, conditions: { ready: true } }] : [];
    }),
  };
}
