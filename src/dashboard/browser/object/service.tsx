import { formatSelector, labelPairs, selectorFromLabels } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { Card, chips, DescriptionList, ObjectLink } from "../components/basics.tsx";
import { Icon } from "../components/icon.tsx";
import { PodTable } from "../components/object-tables.tsx";
import { resourceListPath, type ListSelector, useList, useObjects } from "../state/lists.ts";
import { useUsageSamples } from "../state/measurements.ts";
import { t } from "../state/preferences.ts";
import { ObjectProblems } from "./shared.tsx";
import type { KindView, KindViewProps } from "./view.ts";

export const serviceView: KindView<Service> = { Summary: ServiceSummary, podsOf: selectionOf };

function selectionOf({ metadata: { namespace }, spec }: Service): ListSelector | undefined {
  const labelSelector = formatSelector(selectorFromLabels(spec?.selector));
  return labelSelector === "" ? undefined : { namespace, labelSelector };
}

export const loadBalancerAddressesOf = ({ status }: Service | Ingress) =>
  status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname).join(", ");

/**
 * Returns the Service's addresses that come from an AddressPool. Entries that list ports are skipped, because those are
 * node addresses, which all Services share.
 */
const poolAddresses = ({ status }: Service): readonly string[] =>
  (status?.loadBalancer?.ingress ?? []).flatMap(({ ip, ports }) => (ip && !ports ? [ip] : []));

function ServiceSummary({ object: service }: KindViewProps<Service>) {
  const {
    metadata: { name, namespace },
    spec = {},
  } = service;
  const selection = selectionOf(service);
  const own = poolAddresses(service);
  const all = useList<Service>(
    own.length > 0 ? resourceListPath(wellKnownResources.services, { namespace: "" }) : undefined,
  );
  const sharers = all.items
    .filter((each) => each.metadata.uid !== service.metadata.uid && poolAddresses(each).some((ip) => own.includes(ip)))
    .map(({ metadata }, at) => [at > 0 && ", ", <ObjectLink to={{ kind: "Service", ...metadata }} />]);
  const ports = (spec.ports ?? []).map(
    ({ port, targetPort, protocol, nodePort }) =>
      `${nodePort ? `${nodePort} → ` : ""}${port} → ${targetPort}/${protocol}`,
  );
  return (
    <>
      <div class="card">
        <DescriptionList
          isRow
          items={[
            [t.type, spec.type],
            [t.dnsName, `${name}.${namespace}.svc`],
            [t.address, spec.externalName ?? spec.clusterIPs?.join(", ")],
            [t.outerAddress, loadBalancerAddressesOf(service)],
            [t.sharedWith, sharers.length > 0 ? sharers : undefined],
            [t.ports, chips(ports)],
            [t.selector, chips(labelPairs(spec.selector))],
          ]}
        />
      </div>
      {selection && <Backends service={service} selection={selection} />}
    </>
  );
}

function Backends({ service, selection }: { readonly service: Service; readonly selection: ListSelector }) {
  const pods = useObjects(wellKnownResources.pods, selection);
  return (
    <>
      {pods.isComplete && (
        <ObjectProblems state={{ services: [service], pods: pods.items }} namespace={selection.namespace} />
      )}
      <Card title={t.pods}>
        <PodTable list={pods} measurements={useUsageSamples("pods", selection)} without="namespace" />
      </Card>
    </>
  );
}

export function HostLink({ host }: { readonly host: string }) {
  if (host.includes("*")) return <span>{host}</span>;
  return (
    <a class="outward" href={`https://${host}/`} target="_blank" rel="noopener noreferrer">
      {host}
      <Icon name="external" />
    </a>
  );
}
