/** Finds the objects whose history belongs to a workload. */
import type { NamespacedObject } from "#api/index.ts";
import type { StatefulSet } from "#api/types/apps.v1.ts";
import { historyOwnerOf } from "#features/monitoring/api/index.ts";
import type { MonitoringSubject } from "#features/monitoring/ui/model/subject.ts";
import { type ApplicationId, applicationIdOf, type ApplicationService } from "./applications.ts";
import { claimNamesOf } from "./volumes.ts";

export interface WorkloadSubject extends MonitoringSubject {
  readonly application: ApplicationId | undefined;
}

/** An HTTPRoute or a GRPCRoute. */
export interface GatewayRoute extends NamespacedObject {
  readonly spec?: { readonly rules?: readonly { readonly backendRefs?: readonly { readonly name: string }[] }[] };
}

const statefulClaimsMax = 32;

export function workloadSubjectOf(
  part: ApplicationService,
  gatewayRoutes: readonly GatewayRoute[],
  owners?: MonitoringSubject["owners"],
): WorkloadSubject {
  const { resource, workload, services, routes } = part;
  const { namespace = "", name } = workload.metadata;
  const application = applicationIdOf(workload);
  const serviceNames = services.map(({ metadata }) => metadata.name);
  const leadsHere = ({ metadata, spec }: GatewayRoute) =>
    metadata.namespace === namespace &&
    spec?.rules?.some(({ backendRefs }) => backendRefs?.some((each) => serviceNames.includes(each.name)));
  const { volumeClaimTemplates = [], replicas, ordinals } = (workload as StatefulSet).spec ?? {};
  const length = Math.min(replicas || 1, statefulClaimsMax);
  const claims = volumeClaimTemplates.flatMap(({ metadata }) =>
    Array.from({ length }, (_, index) => `${metadata.name}-${name}-${(ordinals?.start ?? 0) + index}`),
  );
  const others = [
    ...(application ? [`Application/${application.name}`] : []),
    ...serviceNames.map((each) => `Service/${each}`),
    ...routes.map(({ ingress }) => `Ingress/${ingress}`),
    ...gatewayRoutes.filter(leadsHere).map(({ kind, metadata }) => `${kind}/${metadata.name}`),
    ...[...claimNamesOf(part), ...claims].map((each) => `PersistentVolumeClaim/${each}`),
  ];
  // A Job that was created by hand from a CronJob has a history of its own.
  const workloads = [...new Set([`${resource.kind}/${name}`, ...part.pods.map(historyOwnerOf)])];
  return { namespace, application, workloads, others, owners };
}
