/**
 * Service annotations that provide the behavior of Docker networks and published ports (docs/reference/networking.md,
 * docs/internals/applications.md#virtual-ips).
 */
import type { Draft } from "#api/meta/object.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";

/**
 * Comma-separated additional names, which may contain `_` and `.`. A Service's aliases are DNS names within its
 * namespace. A pod's aliases resolve to its own address, in its own /etc/hosts only.
 */
export const aliasesAnnotation = "kubun.dev/aliases";

/** If `true`, a headless Service's name resolves to unready endpoints only while none is ready. */
export const preferReadyAnnotation = "kubun.dev/prefer-ready-endpoints";

/**
 * If `true`, the cluster IP forwards every port and protocol unchanged. Like a container's address, it also reaches
 * unready endpoints while none is ready.
 */
export const allPortsAnnotation = "kubun.dev/all-ports";

/**
 * On a headless Service, the name of another Service in the namespace. DNS answers with that Service's cluster IP, and
 * `tasks.NAME` lists the endpoints.
 */
export const virtualIpAnnotation = "kubun.dev/virtual-ip";

/** Comma-separated networks whose names resolve in the Service's namespace. */
export const networksAnnotation = "kubun.dev/networks";

/**
 * Comma-separated `NETWORK/NAME` pairs, under which the Service resolves in every namespace on that network. Both
 * namespaces need the network's grant.
 */
export const networkNamesAnnotation = "kubun.dev/network-names";

/** If `true`, the pod also reaches cluster DNS at 127.0.0.11, and needs no search list for names in its namespace. */
export const dockerDnsAnnotation = "kubun.dev/docker-dns";

/**
 * Controls whether an object may use the nodes' loopback addresses. Pod security sets it to `false` for tenants.
 *
 * - On a Service, `true` opens its load balancer ports from 1024 up on 127.0.0.1, and `false` closes its node ports
 *   there.
 * - On a pod, `false` stops the kubelet from using a registry or NFS server that the pod refers to by a loopback
 *   address.
 */
export const onLoopbackAnnotation = "kubun.dev/publish-on-loopback";

const namesMax = 64;

/** Returns the names in lower case. */
function namesIn({ metadata }: Draft<Service> | Draft<Pod>, annotation: string): readonly string[] {
  const names = metadata.annotations?.[annotation]?.toLowerCase().split(",", namesMax) ?? [];
  return names.map((name) => name.trim()).filter((name) => /^\S{1,253}$/.test(name));
}

export const serviceAliasesOf = (object: Draft<Service> | Draft<Pod>): readonly string[] =>
  namesIn(object, aliasesAnnotation);

/** On a pod, comma-separated names that its `/etc/hosts` maps to its node, like Docker's `host-gateway`. */
export const nodeAliasesAnnotation = "kubun.dev/node-aliases";

export const nodeAliasesOf = (pod: Draft<Pod>): readonly string[] => namesIn(pod, nodeAliasesAnnotation);

export const joinedNetworksOf = (service: Draft<Service>): readonly string[] => namesIn(service, networksAnnotation);

export const networkNamesOf = (
  service: Draft<Service>,
): readonly { readonly network: string; readonly name: string }[] =>
  namesIn(service, networkNamesAnnotation).flatMap((pair) => {
    const [network, name] = pair.split("/");
    return network && name ? { network, name } : [];
  });

/** The legacy, comma-separated form of `spec.loadBalancerSourceRanges`. The field takes precedence. */
export const sourceRangesAnnotation = "service.beta.kubernetes.io/load-balancer-source-ranges";

/** Returns the CIDRs of the clients that may use a Service's load balancer. An empty list admits all clients. */
export function sourceRangesOf({ spec, metadata }: Draft<Service>): readonly string[] {
  const fromAnnotation = metadata.annotations?.[sourceRangesAnnotation]?.split(",") ?? [];
  return (spec?.loadBalancerSourceRanges?.length ? spec.loadBalancerSourceRanges : fromAnnotation)
    .map((range) => range.trim())
    .filter((range) => range !== "");
}
