import { serviceNameLabel } from "#api/index.ts";
import type { Service, ServicePort } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Ingress, IngressBackend } from "#api/types/networking.v1.ts";
import { joinHostPort } from "#lib/base/index.ts";
import type { Describer, RelatedObjects } from "./describer.ts";
import { type DescribeLine, type DescribeValue, keyValueLines } from "./text.ts";

export const describeService: Describer<Service> = ({ spec = {}, status }, { endpointSlices = [] }) => [
  ["Selector", keyValueLines(spec.selector).join(",") || []],
  ["Type", spec.type ?? "ClusterIP"],
  ["IP Family Policy", spec.ipFamilyPolicy],
  ["IP Families", spec.ipFamilies?.join(",")],
  ["IP", spec.clusterIP],
  ["IPs", spec.clusterIPs?.join(",")],
  ["External IPs", spec.externalIPs?.join(",")],
  ["External Name", spec.externalName],
  ["LoadBalancer Ingress", status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname).join(", ")],
  ...(spec.ports ?? []).flatMap((port) => portLines(port, endpointSlices)),
  ["Session Affinity", spec.sessionAffinity],
  ["External Traffic Policy", spec.externalTrafficPolicy],
  ["Internal Traffic Policy", spec.internalTrafficPolicy],
  ["LoadBalancer Source Ranges", spec.loadBalancerSourceRanges?.join(",")],
  ["Backends", endpointTable(endpointSlices)],
];

function portLines(
  { name = "", port, targetPort = port, nodePort, protocol = "TCP" }: ServicePort,
  slices: readonly EndpointSlice[],
): readonly DescribeLine[] {
  return [
    ["Port", `${name || "<unset>"}  ${port}/${protocol}`],
    ["TargetPort", `${targetPort}/${protocol}`],
    ["NodePort", nodePort ? `${name || "<unset>"}  ${nodePort}/${protocol}` : undefined],
    ["Endpoints", formatEndpoints(slices, name)],
  ];
}

/** Returns the ready endpoints of the Service port with this name. */
function formatEndpoints(slices: readonly EndpointSlice[], portName: string): string {
  const ready = slices.flatMap(({ ports, endpoints }) => {
    const number = ports?.find(({ name = "" }) => name === portName)?.port;
    if (number === undefined) return [];
    const addresses = (endpoints ?? []).flatMap((each) => (each.conditions?.ready === false ? [] : each.addresses));
    return addresses.map((address) => joinHostPort(address, number));
  });
  return ready.join(",") || "<none>";
}

function endpointTable(slices: readonly EndpointSlice[]): DescribeValue {
  const rows = slices.flatMap((slice) => {
    const ports = (slice.ports ?? []).map((port) => `${port.port}/${port.protocol ?? "TCP"}`).join(",");
    return (slice.endpoints ?? []).map(({ addresses, conditions, nodeName, targetRef }) => [
      addresses.join(","),
      ports,
      conditions?.ready === false ? (conditions.terminating ? "terminating" : "no") : "yes",
      targetRef ? `${(targetRef.kind ?? "").toLowerCase()}/${targetRef.name}` : "<none>",
      nodeName ?? "<none>",
    ]);
  });
  return { type: "table", head: ["ADDRESS", "PORTS", "READY", "TARGET", "NODE"], rows: rows.sort(byFirstCell) };
}

function byFirstCell(a: readonly string[], b: readonly string[]): number {
  return (a[0] ?? "").localeCompare(b[0] ?? "", "en", { numeric: true });
}

export const describeEndpointSlice: Describer<EndpointSlice> = (slice) => [
  ["Address Type", slice.addressType],
  ["Endpoints", endpointTable([slice])],
];

export const describeIngress: Describer<Ingress> = ({ spec = {}, status }, related) => {
  const rows = (spec.rules ?? []).flatMap(({ host = "*", http }) =>
    (http?.paths ?? []).map(({ path = "", pathType, backend }) => [
      host,
      path,
      pathType,
      formatBackend(backend, related),
    ]),
  );
  return [
    ["Address", (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname).join(",")],
    ["Ingress Class", spec.ingressClassName ?? []],
    ["Default backend", spec.defaultBackend ? formatBackend(spec.defaultBackend, related) : "<default>"],
    ["TLS", spec.tls?.map(({ secretName = "<default>", hosts = [] }) => `${secretName} terminates ${hosts.join(",")}`)],
    ["Rules", { type: "table", head: ["Host", "Path", "Path Type", "Backends"], rows }],
  ];
};

function formatBackend(
  { service: backend, resource }: IngressBackend,
  { services, endpointSlices = [] }: RelatedObjects,
): string {
  if (backend === undefined) return `${resource?.kind}/${resource?.name}`;
  const wanted = backend.port?.number ?? backend.port?.name;
  if (services === undefined) return `${backend.name}:${wanted}`;
  const service = services.find(({ metadata }) => metadata.name === backend.name);
  if (service === undefined) return `${backend.name}:${wanted} (<error: services "${backend.name}" not found>)`;

  const port = service.spec?.ports?.find((each) => each.port === wanted || each.name === wanted);
  const slices = endpointSlices.filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === backend.name);
  return `${backend.name}:${wanted} (${port ? formatEndpoints(slices, port.name ?? "") : "<error: no such port>"})`;
}
