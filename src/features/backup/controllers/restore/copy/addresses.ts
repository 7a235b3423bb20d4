/** Takes the original's host names, ports and addresses away from an object in a copy of a namespace. Pure. */
import {
  containersOf,
  type Draft,
  type KubeObject,
  networkNamesAnnotation,
  networksAnnotation,
  podSpecOf,
  podTemplateOf,
  sourceRangesAnnotation,
} from "#api/index.ts";
import { thirdPartyKeys } from "#api/kubun/index.ts";
import type { PodSpec, Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";

/** A Gateway, a ListenerSet or a route. */
interface GatewayObject extends KubeObject {
  readonly spec?: {
    addresses?: unknown;
    infrastructure?: { annotations?: Record<string, string> };
    listeners?: { port: number; hostname?: string }[];
    hostnames?: string[];
  };
}

/** Annotations that claim a name or an address outside the namespace, by prefix. */
const claimingAnnotations = [
  ...thirdPartyKeys.fixedAddress,
  ...thirdPartyKeys.sharedAddress,
  networkNamesAnnotation,
  networksAnnotation,
  "cert-manager.io/",
  "cni.projectcalico.org/ipAddrs",
  "external-dns.alpha.kubernetes.io/",
  "k8s.v1.cni.cncf.io/",
  "kubernetes.io/tls-acme",
  "nginx.ingress.kubernetes.io/server-alias",
  "v1.multus-cni.io/",
];

/** Gateways share these ports by host name. Any other port belongs to one Gateway. */
const isSharedPort = ({ port }: { readonly port: number }): boolean => port === 80 || port === 443;

/** Reports whether the object serves only ports that a copy cannot share with the original. */
export function needsOwnPort({ kind, spec }: GatewayObject): boolean {
  return kind === "TCPRoute" || kind === "UDPRoute" || spec?.listeners?.some(isSharedPort) === false;
}

/** Changes the object, and returns what its user must know, as phrases without a subject. */
export function isolateAddresses(object: KubeObject, namespace: string): readonly string[] {
  dropClaimingAnnotations(object.metadata);
  dropClaimingAnnotations(podTemplateOf(object)?.metadata);
  const pod = podSpecOf(object);
  if (pod) return isolatePod(pod);
  if (object.kind === "Service") return isolateService(object);
  if (object.kind === "Endpoints" || object.kind === "EndpointSlice")
    return ["leads to the same addresses as the original; edit it before you start the workloads"];

  const hosts = new Set<string>();
  const rename = (host: string): string => {
    const renamed = `${host}.${namespace}.localhost`;
    hosts.add(renamed);
    return renamed;
  };
  if (object.kind === "Ingress") isolateIngress(object, rename);
  const notes = isGatewayObject(object) ? isolateGatewayObject(object, rename) : [];
  return hosts.size === 0 ? notes : [...notes, `serves ${[...hosts].join(", ")} instead of the original's hosts`];
}

export const isGatewayObject = ({ apiVersion = "" }: KubeObject): boolean =>
  apiVersion.startsWith("gateway.networking.k8s.io/");

function dropClaimingAnnotations({ annotations = {} }: Pick<KubeObject["metadata"], "annotations"> = {}): void {
  for (const key of Object.keys(annotations))
    if (claimingAnnotations.some((prefix) => key.startsWith(prefix))) delete annotations[key];
}

function isolatePod(pod: PodSpec): readonly string[] {
  const ports = containersOf(pod).flatMap((container) => container.ports ?? []);
  const usesNode = pod.hostNetwork === true || ports.some(({ hostPort }) => hostPort);
  delete pod.hostNetwork;
  // The node's IPC namespace includes /dev/shm.
  delete pod.hostIPC;
  for (const port of ports) {
    delete port.hostPort;
    delete port.hostIP;
  }
  return usesNode ? ['opens no port on its node; reach it with "agent port-forward"'] : [];
}

/** A load balancer does not become a NodePort Service, which would ignore its source ranges. */
function isolateService({ metadata, spec = {} }: Draft<Service>): readonly string[] {
  const hadAddress = spec.type === "LoadBalancer" || Boolean(spec.externalIPs?.length);
  if (spec.type === "LoadBalancer") spec.type = "ClusterIP";
  if (spec.type !== "NodePort") delete spec.externalTrafficPolicy;
  for (const port of spec.ports ?? []) delete port.nodePort;
  delete spec.allocateLoadBalancerNodePorts;
  delete spec.externalIPs;
  delete spec.healthCheckNodePort;
  delete spec.loadBalancerClass;
  delete spec.loadBalancerIP;
  delete spec.loadBalancerSourceRanges;
  delete metadata.annotations?.[sourceRangesAnnotation];
  return hadAddress ? ['has no external address; reach it with "agent port-forward"'] : [];
}

/** A default backend and a rule without a host would answer for the original's hosts too. */
function isolateIngress({ spec = {} }: Draft<Ingress>, rename: (host: string) => string): void {
  const rules = (spec.rules ??= []);
  if (spec.defaultBackend)
    rules.push({ http: { paths: [{ path: "/", pathType: "Prefix", backend: spec.defaultBackend }] } });
  delete spec.defaultBackend;
  for (const rule of rules) rule.host = rename(rule.host || "default");

  for (const tls of spec.tls ?? []) {
    tls.hosts = tls.hosts?.map(rename) ?? rules.flatMap(({ host }) => host ?? []);
    // The certificate is for the original's hosts.
    delete tls.secretName;
  }
}

function isolateGatewayObject({ kind, spec = {} }: GatewayObject, rename: (host: string) => string): readonly string[] {
  if (kind?.endsWith("Route")) spec.hostnames = (spec.hostnames?.length ? spec.hostnames : ["*"]).map(rename);
  if (spec.listeners === undefined) return [];

  const dropped = spec.listeners.filter((listener) => !isSharedPort(listener));
  spec.listeners = spec.listeners.filter(isSharedPort);
  for (const listener of spec.listeners) listener.hostname = rename(listener.hostname ?? "*");
  delete spec.addresses;
  dropClaimingAnnotations(spec.infrastructure);
  return dropped.map(({ port }) => `does not listen on port ${port}`);
}
