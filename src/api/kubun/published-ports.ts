/** Published ports that follow the firewall of their host (docs/internals/networking.md#published-ports). Pure. */
import * as v from "valibot";
import { firewallOpeningOf, hostFirewallSchema } from "#lib/firewall/index.ts";
import { selectorFromLabels, selectorMatches } from "../meta/labels.ts";
import type { Node, Pod, Service } from "../types/core.v1.ts";

/** If `true` on a Service or a pod, the host's rules for incoming traffic decide who reaches its ports on a node. */
export const firewalledLabel = "kubun.dev/behind-host-firewall";

/** Informational annotation of a Node whose firewall denies by default: JSON that matches `hostFirewallSchema`. */
export const hostFirewallAnnotation = "kubun.dev/host-firewall";

const isFirewalled = ({ metadata }: Pod | Service): boolean => metadata.labels?.[firewalledLabel] === "true";

export const isOutsideAddress = (address = ""): boolean => !/^(127\.|::1$)/.test(address);

const portOf = (number: number | undefined, protocol = "TCP", address?: string) =>
  number ? [{ protocol: protocol.toLowerCase(), number, address }] : [];

/** Returns only the ports that the cluster has granted, so that nobody can close the ports of others. */
export function firewalledPortsOf(object: Pod | Service): ReturnType<typeof portOf> {
  if (!isFirewalled(object)) return [];
  if (object.spec && "containers" in object.spec)
    return object.spec.containers
      .flatMap(({ ports = [] }) => ports)
      .flatMap(({ hostPort, protocol, hostIP }) => (isOutsideAddress(hostIP) ? portOf(hostPort, protocol) : []));
  const { spec: { ports = [] } = {}, status } = object as Service;
  const balanced = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ports: granted }) =>
    granted?.length
      ? granted.flatMap(({ port, protocol, error }) => (error ? [] : portOf(port, protocol)))
      : ports.flatMap(({ port, protocol }) => (ip ? portOf(port, protocol, ip) : [])),
  );
  return [...ports.flatMap(({ nodePort, protocol }) => portOf(nodePort, protocol)), ...balanced];
}

export interface FilteredPort {
  readonly node: string;
  readonly firewall: string;
  /** As in `8080/tcp`. */
  readonly port: string;
  /** The namespace and name of the Service or pod. */
  readonly owner: string;
  readonly command: string;
}

/** Returns the published ports that no rule of their node's firewall names. A rule for a whole network may still open them. */
export function findFilteredPorts(of: {
  readonly nodes?: readonly Node[] | undefined;
  readonly services?: readonly Service[] | undefined;
  readonly pods?: readonly Pod[] | undefined;
}): readonly FilteredPort[] {
  const podsByNode = Map.groupBy(of.pods ?? [], ({ spec, status }) => status?.phase === "Running" && spec.nodeName);
  const services = of.services?.filter(isFirewalled) ?? [];
  return (of.nodes ?? []).flatMap(({ metadata: { name: node, annotations } }) => {
    const text = annotations?.[hostFirewallAnnotation];
    const { success, output: firewall } = v.safeParse(v.pipe(v.string(), v.parseJson(), hostFirewallSchema), text);
    if (!success) return [];
    const pods = podsByNode.get(node) ?? [];
    const answersHere = ({ metadata: { namespace }, spec }: Service): boolean =>
      spec?.externalTrafficPolicy !== "Local" ||
      pods.some(
        ({ metadata }) =>
          metadata.namespace === namespace && selectorMatches(selectorFromLabels(spec.selector), metadata.labels),
      );
    const ports = [...services.filter(answersHere), ...pods].flatMap((object) =>
      firewalledPortsOf(object)
        .filter(
          ({ number }) => !firewall.named.every((each) => each.some(([from, to]) => from <= number && number <= to)),
        )
        .map((port) => {
          const { firewalls, command } = firewallOpeningOf(firewall.firewalls, {
            family: firewall.family,
            ports: [port],
          });
          const owner = `${object.metadata.namespace}/${object.metadata.name}`;
          return { node, firewall: firewalls, port: `${port.number}/${port.protocol}`, owner, command };
        }),
    );
    return [...new Map(ports.map((each) => [each.port, each])).values()];
  });
}

export const describeFilteredPort = ({ node, firewall, port, owner, command }: FilteredPort): string =>
  `On ${node}, ${firewall} has no rule for the port ${port} of ${owner}. To open it to everyone, run: ${command}`;
