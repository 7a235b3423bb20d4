/**
 * Decides which pods are a Service's endpoints, and with which addresses and ports. Shared by the Endpoints and
 * EndpointSlice controllers. Pure.
 */
import { ipFamilyOf, type IpFamily } from "#lib/base/index.ts";
import { isSidecar, selectorFromLabels, type Selector } from "#api/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { EndpointPort } from "#api/types/discovery.v1.ts";
import { isPodTerminal } from "./pods.ts";

export const headlessLabel = "service.kubernetes.io/headless";

/** Returns undefined for Services whose endpoints are not managed by controllers. */
export const endpointsSelector = (service: Service): Selector | undefined =>
  hasManagedEndpoints(service) ? selectorFromLabels(service.spec.selector) : undefined;

/** Users manage the endpoints of selectorless Services, and ExternalName Services have none. */
export function hasManagedEndpoints(service: Service): boolean {
  const { type, selector } = service.spec ?? {};
  return type !== "ExternalName" && Object.keys(selector ?? {}).length > 0;
}

export function isHeadless(service: Service): boolean {
  return service.spec?.clusterIP === "None";
}

export function podIpOf(pod: Pod, family: IpFamily): string | undefined {
  const addresses = [...(pod.status?.podIPs ?? []).map((each) => each.ip), pod.status?.podIP];
  return addresses.find((each) => each !== undefined && each !== "" && ipFamilyOf(each) === family);
}

export function shouldPodBeInEndpoints(
  pod: Pod,
  family: IpFamily,
  include: { readonly terminating: boolean },
): boolean {
  if (isPodTerminal(pod) || !podIpOf(pod, family)) return false;
  return include.terminating || !pod.metadata.deletionTimestamp;
}

/** Returns the DNS name of the pod in a headless Service, if the pod has one. */
export function endpointHostnameOf(service: Service, pod: Pod): string | undefined {
  const { hostname, subdomain } = pod.spec ?? {};
  return hostname && subdomain === service.metadata.name ? hostname : undefined;
}

/** Caps the per-pod work. An EndpointSlice holds only 100 ports, so no working Service is affected. */
const portsMax = 1_000;

/**
 * Resolves the Service's ports for this pod. Returns undefined if the Service has ports and the pod exposes none of
 * them.
 */
export function endpointPortsOf(service: Service, pod: Pod): EndpointPort[] | undefined {
  const wanted = (service.spec?.ports ?? []).slice(0, portsMax);
  let named: ReadonlyMap<string, number> | undefined;
  const ports = wanted.flatMap((each) => {
    const { name = "", protocol = "TCP", appProtocol } = each;
    const target = each.targetPort ?? each.port;
    const port = typeof target === "number" ? target : (named ??= namedPortsOf(pod)).get(`${protocol}/${target}`);
    return port === undefined ? [] : [{ name, protocol, port, ...(appProtocol ? { appProtocol } : {}) }];
  });
  return wanted.length > 0 && ports.length === 0 ? undefined : ports;
}

/** Returns the pod's port numbers by `protocol/name`. The first port with a name wins. */
function namedPortsOf({ spec }: Pod): ReadonlyMap<string, number> {
  const containers = [...(spec?.containers ?? []), ...(spec?.initContainers ?? []).filter(isSidecar)];
  const numbers = new Map<string, number>();
  for (const { name, protocol = "TCP", containerPort } of containers.flatMap(({ ports = [] }) => ports)) {
    if (name && !numbers.has(`${protocol}/${name}`)) numbers.set(`${protocol}/${name}`, containerPort);
  }
  return numbers;
}
