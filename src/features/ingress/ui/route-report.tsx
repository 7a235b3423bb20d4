/** Shows the RouteReport of an Ingress, a Gateway or a route. */
import type { KubeObject } from "#api/index.ts";
import { Card, StatusBadge } from "#dashboard/browser/components/index.ts";
import { ObjectProblems, type KindView, type KindViewProps } from "#dashboard/browser/object/index.ts";
import { t, useObjects } from "#dashboard/browser/state/index.ts";
import { routeReportResource } from "./resources.ts";
import type { IngressState } from "../problems/state.ts";

export const routeReportView: KindView<KubeObject> = { Summary: RouteReport };

const tones = { honored: "good", ignored: "busy", refused: "bad" } as const;

export function RouteReport({ resource: { kind }, object: { metadata } }: KindViewProps) {
  const { namespace, name } = metadata;
  const report = useObjects(routeReportResource, { namespace }).items.find(
    ({ spec }) => spec.kind === kind && spec.name === name,
  );
  if (report === undefined) return null;
  const { annotations = [] } = report.spec;
  const state: IngressState = { routeReports: [report] };
  return (
    <>
      <ObjectProblems key={report.metadata.resourceVersion} state={state} namespace={namespace} only={kind} />
      {annotations.length > 0 && (
        <Card title={t.proxyAnnotations}>
          <ul class="entries">
            {annotations.map(({ name: annotation, outcome, message }) => (
              <li>
                <div>
                  <code>{annotation}</code> <span class="muted">{message}</span>
                </div>
                <StatusBadge tone={tones[outcome]}>{t.annotationOutcomes[outcome]}</StatusBadge>
              </li>
            ))}
          </ul>
        </Card>
      )}
    </>
  );
}
