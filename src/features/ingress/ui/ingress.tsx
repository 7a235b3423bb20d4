/** The Ingress detail view. */
import type { Ingress } from "#api/types/networking.v1.ts";
import { Card, ObjectLink } from "#dashboard/browser/components/index.ts";
import {
  HostLink,
  loadBalancerAddressesOf,
  ObjectProblems,
  type KindView,
  type KindViewProps,
} from "#dashboard/browser/object/index.ts";
import { t, useObjects } from "#dashboard/browser/state/index.ts";
import { wellKnownResources, ingressRoutesOf } from "#dashboard/model/index.ts";
import { RouteReport } from "./route-report.tsx";

export const ingressView: KindView<Ingress> = { Summary: IngressSummary };

function IngressSummary({ resource, object: ingress }: KindViewProps<Ingress>) {
  const { namespace } = ingress.metadata;
  const services = useObjects(wellKnownResources.services, { namespace });
  return (
    <>
      {services.isComplete && (
        <ObjectProblems
          state={{ ingresses: [ingress], services: services.items }}
          namespace={namespace}
          only="Ingress"
        />
      )}
      <RouteReport resource={resource} object={ingress} />
      <Card title={t.routes} aside={<span class="muted">{loadBalancerAddressesOf(ingress)}</span>}>
        <ul class="entries">
          {ingressRoutesOf(ingress).map(({ host, path, service, port }) => (
            <li>
              <div>
                <HostLink host={host} /> <code>{path}</code>
              </div>
              <ObjectLink to={{ kind: "Service", namespace, name: service }}>
                {service}:{port}
              </ObjectLink>
            </li>
          ))}
        </ul>
      </Card>
    </>
  );
}
