/** Converts service names, published ports and networks into Services and NetworkPolicies. */
import {
  aliasesAnnotation,
  allPortsAnnotation,
  dockerDnsAnnotation,
  type KubeObject,
  type Manifest,
  type NamedObject,
  networkNamesAnnotation,
  networksAnnotation,
  onLoopbackAnnotation,
  preferReadyAnnotation,
  virtualIpAnnotation,
} from "#api/index.ts";
import { firewalledLabel, isOutsideAddress, networkLabelPrefix } from "#api/kubun/index.ts";
import type { ContainerPort, Protocol, Service, ServiceSpec } from "#api/types/core.v1.ts";
import type { NetworkPolicy, NetworkPolicySpec } from "#api/types/networking.v1.ts";
import { expandPortRange } from "../load/short-forms.ts";
import type { ComposeService, ComposeNetwork, Project } from "../model.ts";
import { toDnsLabel } from "../names.ts";
import {
  omitEmptyFields,
  type ConversionContext,
  localNodeOf,
  projectMetadata,
  serviceSelectorOf,
  type ServiceContext,
  serviceMetadata,
} from "./context.ts";
import { networkOwnerOf } from "./shared-network.ts";

export interface PortExposure {
  readonly objects: readonly KubeObject[];
  /** Only one pod per node can hold these ports, so a replacement cannot start alongside it. */
  readonly hostPorts: readonly ContainerPort[];
  /** True if a Service balances a published port across the ready pods. */
  readonly isBalanced: boolean;
  /** True if a port answers other machines only on the pod's node, so that a move would cut off its clients. */
  readonly isLocal: boolean;
}

interface Published {
  readonly target: number;
  readonly protocol: Protocol;
  /** 0 if the cluster chooses the port. */
  readonly port: number;
  readonly address: string | undefined;
  /** With `mode: host`, the pod itself holds the port. */
  readonly isHostMode: boolean;
}

export const portsSuffix = "-ports";

export function portExposureOf(context: ServiceContext): PortExposure {
  const ports = publishedOf(context);
  for (const each of ports) warnIfUnreachable(context, each);
  const own = ports.filter(needsHostPort);
  const balanced = ports.filter((each) => each.port > 0 && !needsHostPort(each));
  const anywhere = ports.filter(({ port }) => port === 0);
  const fromOutside = ports.filter(({ address }) => isOutsideAddress(address));
  const servicePorts = (list: readonly Published[]) =>
    list.map(({ port, target, protocol }) => ({
      name: `${protocol.toLowerCase()}-${port || target}`,
      port: port || target,
      targetPort: target,
      protocol,
    }));
  // Another node would hide the client's address. Docker reaches a local cluster only through its first node.
  const isEverywhere = context.extension.all_nodes ?? localNodeOf(context.target) !== undefined;
  const policy = (isHostMode = false) => (isEverywhere && !isHostMode ? "Cluster" : "Local");
  const firewalled = (service: Manifest<Service>): Manifest<Service> => ({
    ...service,
    metadata: { ...service.metadata, labels: { ...service.metadata.labels, [firewalledLabel]: "true" } },
  });
  const loadBalancer: ServiceSpec = {
    type: "LoadBalancer",
    externalTrafficPolicy: policy(),
    allocateLoadBalancerNodePorts: false,
    ports: servicePorts(balanced),
  };
  const objects = [
    ...nameServicesOf(context),
    balanced.length > 0 &&
      firewalled(newServiceObject(context, portsSuffix, loadBalancer, { [onLoopbackAnnotation]: "true" })),
    anywhere.length > 0 &&
      firewalled(
        newServiceObject(context, "-node-ports", {
          type: "NodePort",
          ports: servicePorts(anywhere),
          externalTrafficPolicy: policy(anywhere.some(({ isHostMode }) => isHostMode)),
        }),
      ),
    fromOutside.length > 0 &&
      policyOf(serviceMetadata(context, portsSuffix), {
        podSelector: { matchLabels: serviceSelectorOf(context) },
        ingress: [{ ports: fromOutside.map(({ target, protocol }) => ({ port: target, protocol })) }],
      }),
  ];
  return {
    objects: objects.filter((each) => each !== false),
    hostPorts: own.map(({ port, target, protocol, address }) =>
      omitEmptyFields({ containerPort: target, hostPort: port, protocol, hostIP: address }),
    ),
    isBalanced: balanced.length + anywhere.length > 0,
    isLocal: !isEverywhere && balanced.length + anywhere.length > 0,
  };
}

/** A LoadBalancer Service binds all node addresses, and cannot use privileged loopback ports or the NodePort range. */
const needsHostPort = ({ port, address, isHostMode }: Published): boolean =>
  port > 0 && (isHostMode || address !== undefined || port < 1024 || (port >= 30_000 && port <= 32_767));

/** The nodes of `agent local` are containers, and Docker publishes only the ports that were given to `create`. */
function warnIfUnreachable({ target, extension, notes, at }: ServiceContext, published: Published): void {
  const node = localNodeOf(target);
  if (node === undefined) return;
  const { port, protocol, address } = published;
  const mayRunElsewhere = needsHostPort(published) && target.nodes!.length > 1 && extension.node !== node.name;
  const remedy = [
    protocol !== "TCP" && "only TCP ports can be published",
    port === 0 && "choose a fixed port",
    address !== undefined &&
      `remove the address ${address}, because the cluster publishes ports only on 127.0.0.1 anyway`,
    !node.localPorts!.includes(port) &&
      `create the cluster again with "agent local create --port ${port}", or use x-kubun.host`,
    mayRunElsewhere && `set x-kubun.node to ${node.name}`,
  ].find(Boolean);
  if (remedy)
    notes.warn(
      at("ports"),
      `this local cluster does not publish port ${port || published.target} on your machine; ${remedy}`,
    );
}

function publishedOf({ service, notes, at }: ServiceContext): readonly Published[] {
  if (service.network_mode === "host" && service.ports?.length) {
    notes.warn(at("ports"), "has no effect, because the service uses the host network");
    return [];
  }
  const all = (service.ports ?? []).flatMap(
    ({ target, published = "0", host_ip: given, protocol, mode }, index): Published[] => {
      const address = given === "0.0.0.0" || given === "::" || given === "" ? undefined : given;
      const port = expandPortRange(published || "0")?.[0];
      if (port === undefined) notes.reject(at("ports", index), `${published} is not a valid port`);
      else if (port === 0 && address !== undefined)
        notes.reject(
          at("ports", index),
          `specify the port on ${address}; the cluster chooses a port only when it binds all addresses`,
        );
      else
        return [{ target, port, address, isHostMode: mode === "host", protocol: protocol.toUpperCase() as Protocol }];
      return [];
    },
  );
  if (all.some(({ port, protocol }) => (port === 80 || port === 443) && protocol === "TCP")) {
    notes.warn(
      at("ports"),
      "this takes a port from kubun's Ingress, so sites from x-kubun.host and agent deploy will not answer on its node; use x-kubun.host to share ports 80 and 443",
    );
  }
  return [
    ...new Map(
      all.map((each) => [`${each.address} ${each.port || each.target} ${each.port === 0} ${each.protocol}`, each]),
    ).values(),
  ];
}

export function newServiceObject(
  context: ServiceContext,
  suffix: string,
  spec: ServiceSpec,
  annotations = {},
): Manifest<Service> {
  const metadata = serviceMetadata(context, suffix, annotations);
  const selector = serviceSelectorOf({ ...context, name: networkOwnerOf(context.service) ?? context.name });
  return { apiVersion: "v1", kind: "Service", metadata, spec: { ...spec, selector } };
}

/** `toDnsLabel` never yields two hyphens in a row, so this cannot clash with another service. */
const virtualIpSuffix = "--vip";

/**
 * Returns the Services behind a service's name. The headless Service works on any cluster, where the name resolves to
 * the pods. kubun's DNS answers with the other Service's cluster IP instead, which outlives the pods.
 */
function nameServicesOf(context: ServiceContext): readonly Manifest<Service>[] {
  const { project, service, name, notes, at } = context;
  if (!["vip", "dnsrr", undefined].includes(service.deploy?.endpoint_mode))
    notes.reject(at("deploy", "endpoint_mode"), "use vip or dnsrr");
  const shared = networksOf(project, service).filter((each) => isShared(project, each));
  const networkNames = shared.flatMap(([key, network]) =>
    namesOf(context, [key]).map((each) => `${toDnsLabel(network.name)}/${each}`),
  );
  const annotations = omitEmptyFields({
    [preferReadyAnnotation]: "true",
    [aliasesAnnotation]: listOf(serviceHostNamesOf(context).filter((each) => each !== toDnsLabel(name))),
    [virtualIpAnnotation]: hasVirtualIp(context) ? toDnsLabel(name) + virtualIpSuffix : undefined,
    [networksAnnotation]: listOf(shared.map(([, network]) => toDnsLabel(network.name))),
    [networkNamesAnnotation]: listOf(networkNames),
  });
  const headless = newServiceObject(context, "", { clusterIP: "None", publishNotReadyAddresses: true }, annotations);
  if (!hasVirtualIp(context)) return [headless];
  // The API requires a port. This is the port of the discard protocol, which no application uses.
  const ports = [{ name: "all-ports", port: 9 }];
  return [headless, newServiceObject(context, virtualIpSuffix, { ports }, { [allPortsAnnotation]: "true" })];
}

/**
 * Returns the pod annotations for DNS. Kafka and others bind to the address of their service's name, so inside the
 * container that name must not resolve to the virtual IP.
 */
export function dnsAnnotationsOf(context: ServiceContext): Readonly<Record<string, string | undefined>> {
  if (context.service.network_mode === "host" || networkOwnerOf(context.service)) return {};
  const ownNames = namesOf(context, Object.keys(context.service.networks ?? {}));
  return { [dockerDnsAnnotation]: "true", [aliasesAnnotation]: hasVirtualIp(context) ? listOf(ownNames) : undefined };
}

const hasVirtualIp = ({ service }: ServiceContext): boolean => service.deploy?.endpoint_mode !== "dnsrr";

const listOf = (names: readonly string[]): string | undefined => [...new Set(names)].join() || undefined;

/** Returns the service's names on the given networks, in lower case. */
function namesOf({ project, service, name }: ServiceContext, networks: readonly string[]): readonly string[] {
  const aliases = networks.flatMap((key) => service.networks?.[key]?.aliases ?? []);
  const names = [name, service.container_name ?? `${project.name}-${name}-1`, service.hostname, ...aliases];
  return names.flatMap((each) => each?.toLowerCase() || []);
}

/** Includes the names that other services give this service in `links`. */
export function serviceHostNamesOf(context: ServiceContext): readonly string[] {
  const { withAllProfiles, service, name } = context;
  const links = Object.values(withAllProfiles.services)
    .flatMap((other) => other.links ?? [])
    .map((link) => link.split(":"));
  const linked = links.flatMap(([target, alias]) => (target === name && alias ? alias.toLowerCase() : []));
  return [...namesOf(context, Object.keys(service.networks ?? {})), ...linked];
}

/** Other projects join a network by its name, if an administrator has granted it to both namespaces. */
const isShared = (project: Project, [key, { name }]: readonly [string, ComposeNetwork]): boolean =>
  name !== `${project.name}_${key}`;

/**
 * `network_mode` is treated as an implicit network. A pod that joins another's network has none of its own, so that it
 * is cut off on a cluster that cannot share one.
 */
function networksOf(
  project: Project,
  { networks = {}, network_mode: given }: ComposeService,
): readonly (readonly [string, ComposeNetwork])[] {
  const mode = given?.startsWith("service:") ? "none" : given;
  if (mode === "host") return [];
  if (mode !== undefined)
    return [[`mode-${mode}`, { name: `${project.name}_mode-${mode}`, internal: mode === "none" }]];
  return Object.keys(networks).map((key) => [key, project.networks![key]!]);
}

const labelKeyOf = ({ name }: ComposeNetwork): string => networkLabelPrefix + toDnsLabel(name);
const labelOf = (network: ComposeNetwork) => ({ [labelKeyOf(network)]: "true" });

const usedNetworksOf = (project: Project): ReadonlyMap<string, ComposeNetwork> =>
  new Map(Object.values(project.services).flatMap((service) => networksOf(project, service)));

/** Returns the Namespace labels that open the project's named networks to other namespaces. */
export const networkGrantsOf = (project: Project): readonly string[] =>
  [...usedNetworksOf(project)].filter((each) => isShared(project, each)).map(([, network]) => labelKeyOf(network));

export const networkLabelsOf = ({ project, service }: ServiceContext): Readonly<Record<string, string>> =>
  Object.assign({}, ...networksOf(project, service).map(([, network]) => labelOf(network))) as Record<string, string>;

/** NetworkPolicies are additive, like Compose networks: a pod is reachable from every network that it is in. */
export function networkPoliciesOf(
  context: ConversionContext,
  members: readonly ServiceContext[],
): readonly Manifest<NetworkPolicy>[] {
  const { project, notes, target } = context;
  const networks = usedNetworksOf(project);
  // A rule that allows all egress overrides the namespace's own policies, so only these networks have an egress rule.
  const withEgressRule = new Set(
    members
      .map((each) => networksOf(each.project, each.service))
      .filter((own) => own.some(([, { internal }]) => internal))
      .flatMap((own) => own.map(([key]) => key)),
  );
  return Array.from(networks, ([key, network]) => {
    if (!["bridge", "overlay", undefined].includes(network.driver)) {
      notes.reject(
        ["networks", key, "driver"],
        "pods use only the pod network; to use your own addresses, create an AddressPool (docs/guides/services.md)",
      );
    }
    const podSelector = { matchLabels: labelOf(network) };
    const isNamed = isShared(project, [key, network]);
    if (isNamed && network.name.endsWith("_default")) {
      notes.warn(
        ["networks", key],
        "another project's default network is closed to this project; give the network the same name in both files",
      );
    }
    const isOpen = isNamed && target.namespaceLabels?.[labelKeyOf(network)] === "true";
    const others = isOpen ? [{ podSelector, namespaceSelector: { matchLabels: labelOf(network) } }] : [];
    const peers = key === "mode-none" ? undefined : [{ podSelector }, ...others];
    const limitsEgress = withEgressRule.has(key);
    const egress = network.internal ? (peers ? [{ to: peers }] : []) : [{}];
    return policyOf(projectMetadata(context, `network-${toDnsLabel(key)}`), {
      podSelector,
      policyTypes: limitsEgress ? ["Ingress", "Egress"] : ["Ingress"],
      ...omitEmptyFields({ ingress: peers && [{ from: peers }], egress: limitsEgress ? egress : undefined }),
    });
  });
}

const policyOf = (metadata: NamedObject["metadata"], spec: NetworkPolicySpec): Manifest<NetworkPolicy> => ({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata,
  spec,
});
