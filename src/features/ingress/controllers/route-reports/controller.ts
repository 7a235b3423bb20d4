/**
 * Maintains a RouteReport for each Ingress, Gateway and route that has problems or proxy annotations, and records
 * Events for new warnings.
 */
import { createWriteTracker } from "#api/client/index.ts";
import { formatTime, isReason, keyOf, semanticallyEqual } from "#api/index.ts";
import {
  staleCacheRequeueMs,
  type ControllerDescriptor,
  deleteObject,
  eventPermission,
  ignoreConflictOrNotFound,
  watch,
  writeAll,
} from "#control/controllers/public.ts";
import { type RouteReport, routeReports } from "../../api/kinds/route-report.ts";
import { isManagedIngress, gatewayRoutesOf } from "../../api/routing/index.ts";
import type { RoutingOptions } from "../options.ts";
import { ReferenceChecks, referencePermission } from "../reference-checks.ts";
import { watchRouting } from "../routing.ts";
import {
  otherIngressClassGraceMs,
  hasProxyAnnotations,
  requiredDataReferences,
  newWarnings,
  planRouteReports,
  routeReportNameOf,
  routeReportOf,
  type RouteReportSubject,
} from "./plan.ts";

const all = "all";

export const routeReportController: ControllerDescriptor<RoutingOptions> = {
  name: "route-report-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: [routeReports.group], resources: [routeReports.plural], verbs: ["create", "update", "delete"] },
    referencePermission,
    eventPermission,
  ],
  setUp(context) {
    const { client, informers, recorder, world, options } = context;
    const routing = watchRouting(context, [all], { withStatus: true });
    const { source, classes, services, gateways } = routing;
    const reports = informers.informer(routeReports, { isOptional: true });
    const written = createWriteTracker(reports);
    const checks = new ReferenceChecks(context, all);

    async function write(subject: RouteReportSubject, before: RouteReport | undefined): Promise<void> {
      const next = routeReportOf(subject, before, formatTime(world.clock.now()));
      if (semanticallyEqual(next, before)) return;
      const saved = await ignoreConflictOrNotFound(
        before ? client.update(routeReports, next) : client.create(routeReports, next),
      ).catch(
        // The namespace is being deleted.
        (error: unknown) =>
          isReason(error, "Forbidden") && String(error).includes("terminated") ? undefined : Promise.reject(error),
      );
      if (saved === undefined) return;
      written.wrote(all, saved.metadata.resourceVersion);
      for (const warning of newWarnings(before, next)) recorder.event(subject.object, { type: "Warning", ...warning });
    }

    return {
      watches: [
        routing.watch,
        ...checks.watches,
        watch(reports, () => [all]),
        watch(services, ({ spec }) => (spec?.type === "LoadBalancer" ? [all] : [])),
      ],
      async reconcile() {
        const { ingress } = options;
        const isEmpty =
          [routing.ingresses, reports].every((each) => [...each.list()].length === 0) && !gateways.objects;
        if (ingress === undefined || isEmpty) return undefined;
        await routing.gatewaysKnown();
        if (!written.isCaughtUp(all)) return { requeueAfterMs: staleCacheRequeueMs };
        const routes = gateways.objects
          ? gatewayRoutesOf(gateways.objects).filter(({ route }) => hasProxyAnnotations(route))
          : [];
        await checks.update([
          ...source.served.flatMap((each) => requiredDataReferences(each, "Ingress")),
          ...routes.flatMap(({ kind, route }) => requiredDataReferences(route, kind)),
        ]);
        const ingresses = [...routing.ingresses.list()];
        const nowMs = world.clock.now();
        const subjects = planRouteReports({
          ingresses,
          classes,
          services,
          gateways: gateways.objects && { ...gateways.objects, services },
          plan: source.plan(ingress),
          webPorts: ingress.ports,
          problemOfData: checks.problemOf,
          nowMs,
        });
        const wanted = new Map(
          subjects.map((each) => [`${each.object.metadata.namespace}/${routeReportNameOf(each.spec)}`, each]),
        );
        await writeAll(
          [...reports.list()].filter((each) => !wanted.has(keyOf(each))),
          (each) => deleteObject(client, routeReports, each),
        );
        await writeAll([...wanted], ([key, subject]) => write(subject, reports.get(key)));
        const waitsMs = ingresses
          .filter((each) => !isManagedIngress(each, classes))
          .map(({ metadata }) => Date.parse(metadata.creationTimestamp ?? "") + otherIngressClassGraceMs - nowMs)
          .filter((ms) => ms > 0);
        return waitsMs.length === 0 ? undefined : { requeueAfterMs: waitsMs.reduce((a, b) => Math.min(a, b)) };
      },
    };
  },
};
