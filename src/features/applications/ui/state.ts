/** Reads the objects of applications with the user's permissions, and records which lists were refused. */
import { useMemo } from "preact/hooks";
import { collectionPath } from "#api/client/index.ts";
import { isReason, type KubeList, type KubeObject } from "#api/index.ts";
import { coreProblemSources } from "#api/problems/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import {
  metadataListType,
  selectedTime,
  type AsyncResult,
  resourceListPath,
  requestJson,
  useList,
  useAsyncResult,
  useObjects,
  withQuery,
} from "#dashboard/browser/state/index.ts";
import {
  isNonRetryableError,
  wellKnownResources,
  type ListState,
  type Resource,
  type Workload,
} from "#dashboard/model/index.ts";
import type { Backup, BackupRule } from "#features/backup/api/index.ts";
import { backupProblemSources } from "#features/backup/problems/index.ts";
import type { RouteReport } from "#features/ingress/api/index.ts";
import type { VolumeReplication } from "#features/replication/api/volume-replication.ts";
import { replicationProblemSources } from "#features/replication/problems/index.ts";
import { type Application, applicationsOf } from "./model/applications.ts";
import type { ClusterInfrastructure } from "./model/volumes.ts";

export interface Applications {
  readonly applications: readonly Application[];
  readonly pods: ListState<Pod>;
  /** The metadata of Helm's release Secrets. */
  readonly releases: AsyncResult<readonly KubeObject[]>;
  /** True once every list has arrived or failed. */
  readonly isLoaded: boolean;
  /** The plural names of the resources that the user may not list. */
  readonly refused: readonly string[];
  /** Why a list failed for any other reason. */
  readonly error: unknown;
}

export const workloadResources: readonly Resource<Workload>[] = [
  wellKnownResources.deployments,
  wellKnownResources.statefulSets,
  wellKnownResources.daemonSets,
  wellKnownResources.jobs,
  wellKnownResources.cronJobs,
];

const routeReportResource = {
  group: "kubun.dev",
  version: "v1alpha1",
  plural: "routereports",
  kind: "RouteReport",
  namespaced: true,
};

/** An empty `namespace` means all namespaces. */
export function useApplications(namespace: string): Applications {
  const workloads = workloadResources.map((resource) => useObjects(resource, { namespace }));
  const pods = useObjects(wellKnownResources.pods, { namespace });
  const services = useObjects(wellKnownResources.services, { namespace });
  const ingresses = useObjects(wellKnownResources.ingresses, { namespace });
  const nodes = useList<Node>(coreProblemSources.nodes.path);
  const routeReports = useList<RouteReport>(collectionPath(routeReportResource, namespace));
  const releases = useReleases(namespace);
  const resources = [
    ...workloadResources,
    wellKnownResources.pods,
    wellKnownResources.services,
    wellKnownResources.ingresses,
  ];
  const lists = [...workloads, pods, services, ingresses];
  const applications = useMemo(
    () =>
      applicationsOf({
        workloads: workloadResources.flatMap((resource, index) =>
          workloads[index]!.items.map((each) => [resource, each] as const),
        ),
        pods: pods.items,
        services: services.items,
        ingresses: ingresses.items,
        routeReports: routeReports.items,
        nodes: itemsIfKnown(nodes),
        releases: releases.value ?? [],
      }),
    [...lists, nodes, routeReports, releases.value],
  );
  return {
    applications,
    pods,
    releases,
    isLoaded: [...lists, nodes, routeReports].every(hasSettled) && (releases.value ?? releases.error) !== undefined,
    refused: resources.filter((_, index) => isNonRetryableError(lists[index]!.error)).map(({ plural }) => plural),
    error: lists.find(({ error }) => error && !isNonRetryableError(error))?.error,
  };
}

/** Polls only the metadata, because each Secret holds a whole chart. */
function useReleases(namespace: string): AsyncResult<readonly KubeObject[]> {
  const path = withQuery(resourceListPath(wellKnownResources.secrets, { namespace, labelSelector: "owner=helm" }), {
    at: selectedTime.value,
  });
  const accept = metadataListType;
  return useAsyncResult(path, async (signal) => (await requestJson<KubeList>(path, { accept, signal })).items, 15_000);
}

/** Returns undefined until every list has arrived or failed. */
export function useClusterInfrastructure(namespace: string): ClusterInfrastructure | undefined {
  const nodes = useList<Node>(coreProblemSources.nodes.path);
  const claims = useObjects(wellKnownResources.persistentVolumeClaims, { namespace });
  const volumes = useList<PersistentVolume>(coreProblemSources.persistentVolumes.path);
  const backups = useList<Backup>(backupProblemSources.backups.path);
  const rules = useList<BackupRule>(backupProblemSources.backupRules.path);
  const replications = useList<VolumeReplication>(replicationProblemSources.volumeReplications.path);
  if (![nodes, claims, volumes, backups, rules, replications].every(hasSettled)) return undefined;
  return {
    nodes: itemsIfKnown(nodes),
    persistentVolumeClaims: itemsIfKnown(claims),
    persistentVolumes: itemsIfKnown(volumes),
    backups: itemsIfKnown(backups),
    backupRules: itemsIfKnown(rules),
    volumeReplications: itemsIfKnown(replications),
  };
}

export const hasSettled = ({ isComplete, error }: ListState<unknown>): boolean => isComplete || error !== undefined;

/** A cluster that does not serve a kind has no objects of that kind. */
function itemsIfKnown<T>({ items, isComplete, error }: ListState<T>): readonly T[] | undefined {
  if (isReason(error, "NotFound")) return items;
  return isComplete && !isNonRetryableError(error) ? items : undefined;
}
