/** The Ingress detail view. */
import type { Ingress } from "#api/types/networking.v1.ts";
import { Card, ObjectLink } from "#dashboard/browser/components/index.ts";
import { HostLink, outerAddresses, OwnProblems, type View, type ViewProps } from "#dashboard/browser/object/index.ts";
import { t, useObjects } from "#dashboard/browser/state/index.ts";
import { known, routesOf } from "#dashboard/model/index.ts";
import { RouteReport } from "./route-report.tsx";

export const ingressView: View<Ingress> = { Summary: IngressSummary };

function IngressSummary({ resource, object: ingress }: ViewProps<Ingress>) {
  const { namespace } = ingress.metadata;
  const services = useObjects(known.services, { namespace });
  return (
    <>
      {services.isComplete && (
        <OwnProblems state={{ ingresses: [ingress], services: services.items }} namespace={namespace} only="Ingress" />
      )}
      <RouteReport resource={resource} object={ingress} />
      <Card title={t.routes} aside={<span class="muted">{outerAddresses(ingress)}</span>}>
        <ul class="entries">
          {routesOf(ingress).map(({ host, path, service, port }) => (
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
