/**
 * A Gateway gets a dedicated address, or a port on the nodes, through a LoadBalancer Service. The proxies listen on
 * that Service's node ports, which are unique to the Gateway. Going through a Service subjects Gateways to quotas and
 * to the port allocator. Pure.
 */
import { type Manifest, fnv1a32, isControlledBy, newControllerRef, onLoopbackAnnotation } from "#api/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import type { Service, ServicePort } from "#api/types/core.v1.ts";
import type { Gateway } from "../../kinds/gateway-api.ts";

/** The Gateway API (GEP-1762) puts this label on objects that belong to a Gateway. */
const gatewayLabel = "gateway.networking.k8s.io/gateway-name";
const lengthMax = 63;

/**
 * - `address`: the Service has an address from a pool, and all of the Gateway's ports.
 * - `ports`: the Service uses the node addresses, and has only the ports that Gateways do not share.
 */
type ServicePurpose = "address" | "ports";

export interface GatewayServiceRequest {
  readonly purpose: ServicePurpose;
  readonly ports: readonly number[];
}

const namePrefixes: Readonly<Record<ServicePurpose, string>> = { address: "gateway", ports: "listeners" };

/** Service names have a lower length limit than Gateway names, and cannot contain dots. */
export function gatewayServiceName({ metadata: { name = "" } }: Gateway, purpose: ServicePurpose): string {
  const prefix = namePrefixes[purpose];
  const full = `${prefix}-${name}`;
  return full.length <= lengthMax && !name.includes(".") ? full : `${prefix}-${fnv1a32(name).toString(16)}`;
}

export function findGatewayService(
  gateway: Gateway,
  services: { get(key: string): Service | undefined },
  purpose: ServicePurpose = "address",
): Service | undefined {
  const service = services.get(`${gateway.metadata.namespace}/${gatewayServiceName(gateway, purpose)}`);
  return service !== undefined && isControlledBy(service, gateway) ? service : undefined;
}

/** Maps each listener port to the node port that the proxies listen on. */
export const gatewayNodePortsOf = ({ spec }: Service): ReadonlyMap<number, number> =>
  new Map((spec?.ports ?? []).flatMap(({ port, nodePort }) => (nodePort ? [[port, nodePort] as const] : [])));

/** Returns true if the load balancer controller has granted the Service this port on the nodes. */
export const hasAllocatedHostPort = ({ status }: Service, port: number): boolean =>
  (status?.loadBalancer?.ingress ?? []).some(({ ports = [] }) =>
    ports.some((each) => each.port === port && each.error === undefined),
  );

/** Builds the Gateway's Service, keeping the values that the API server allocated in `before`. */
export function newGatewayService(
  gateway: Gateway,
  before: Service | undefined,
  wanted: GatewayServiceRequest = { purpose: "address", ports: gateway.spec.listeners.map(({ port }) => port) },
): Manifest<Service> {
  const { namespace = "", name = "" } = gateway.metadata;
  const serviceName = gatewayServiceName(gateway, wanted.purpose);
  const ports = [...new Set(wanted.ports)].map((port): ServicePort => {
    const known = before?.spec?.ports?.find((each) => each.port === port);
    return known ?? { name: `p${port}`, protocol: "TCP", port, targetPort: port };
  });
  return {
    ...before,
    metadata: {
      // Pod security admission removes this request in tenant namespaces.
      ...(wanted.purpose === "ports" && { annotations: { [onLoopbackAnnotation]: "true" } }),
      ...before?.metadata,
      ...(wanted.purpose === "address" && { annotations: withAddressRequests(before?.metadata.annotations, gateway) }),
      namespace,
      name: serviceName,
      labels: { [gatewayLabel]: name.length > lengthMax ? serviceName : name },
      ownerReferences: [newControllerRef(gateway, gatewayKind)],
    },
    // The Local policy preserves client IP addresses.
    spec: { ...before?.spec, type: "LoadBalancer", externalTrafficPolicy: "Local", ports },
  };
}

const addressAnnotations: readonly string[] = [
  ...thirdPartyKeys.fixedAddress,
  ...thirdPartyKeys.addressPool,
  ...thirdPartyKeys.sharedAddress,
  thirdPartyKeys.sharedAddressNamespaces,
];

/** Returns the annotations with which the Gateway asks MetalLB or Cilium for a particular address. */
export function addressRequestsOf({ metadata, spec }: Gateway): Readonly<Record<string, string>> {
  const all = Object.entries({ ...metadata.annotations, ...spec.infrastructure?.annotations });
  return Object.fromEntries(all.filter(([name]) => addressAnnotations.includes(name)));
}

function withAddressRequests(annotations: Readonly<Record<string, string>> = {}, gateway: Gateway) {
  const others = Object.entries(annotations).filter(([name]) => !addressAnnotations.includes(name));
  return { ...Object.fromEntries(others), ...addressRequestsOf(gateway) };
}

const gatewayKind = { apiVersion: "gateway.networking.k8s.io/v1", kind: "Gateway" };
