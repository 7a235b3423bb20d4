import { useMemo } from "preact/hooks";
import { formatLabelSelector, isControlledBy, podTemplateOf, selectorFromLabels, selectorMatches } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { CronJob } from "#api/types/batch.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { revisionsOf } from "../../model/changes.ts";
import { sortedBy } from "../../model/filter.ts";
import { wellKnownResources } from "../../model/resources.ts";
import { imagesOf, type Workload, workloadSummary } from "../../model/summaries.ts";
import { ingressRoutesOf, withoutVirtualIps } from "../../model/topology.ts";
import { requestsOf, sumCpuAndMemory } from "../../model/usage.ts";
import {
  Age,
  Button,
  Card,
  chips,
  EmptyState,
  DescriptionList,
  lazy,
  ObjectLink,
  StatusBadge,
} from "../components/basics.tsx";
import { PodTable } from "../components/object-tables.tsx";
import { UsageCharts } from "../components/usage.tsx";
import { useObjects } from "../state/lists.ts";
import { usageScopeOf, useUsageSamples } from "../state/measurements.ts";
import { isViewingHistory } from "../state/navigation.ts";
import { permissionFor } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { HostLink } from "./service.tsx";
import { ObjectProblems } from "./shared.tsx";
import type { KindView, KindViewProps } from "./view.ts";
import { confirmRollback, revisionResources, workloadSelectorOf } from "./rollback.ts";
import { cronJobActions, workloadActions } from "./workload-actions.ts";

const Containers = lazy(async () => (await import("./containers.tsx")).Containers);

/** Shared by Deployments, StatefulSets, DaemonSets, ReplicaSets and Jobs, which all have the fields used here. */
export const workloadView: KindView<Deployment> = {
  Status: WorkloadStatus,
  actionsOf: workloadActions,
  Summary,
  podsOf: workloadSelectorOf,
};

export const cronJobView: KindView<CronJob> = {
  Status: WorkloadStatus,
  actionsOf: cronJobActions,
  Summary: CronJobSummary,
};

function WorkloadStatus({ resource: { kind }, object }: KindViewProps<Workload>) {
  const { state, tone, pods } = workloadSummary(kind, object);
  return (
    <StatusBadge tone={tone}>
      {t.workloadStates[state]} {pods?.join(" / ")}
    </StatusBadge>
  );
}

function Summary(props: KindViewProps<Deployment>) {
  const { object } = props;
  const { kind } = props.resource;
  const { spec } = object;
  const { namespace } = object.metadata;
  const pods = useObjects(wellKnownResources.pods, workloadSelectorOf(object));
  const measurements = useUsageSamples("pods", workloadSelectorOf(object));
  const requested = useMemo(() => sumCpuAndMemory(pods.items.map(requestsOf)), [pods]);
  const key = getKey(
    { Deployment: "deployments", StatefulSet: "statefulSets", DaemonSet: "daemonSets", Job: "jobs" },
    kind,
  );
  const { services, hosts } = useAddresses(object);
  return (
    <>
      <ObjectProblems state={{ pods: pods.items, ...(key ? { [key]: [object] } : {}) }} namespace={namespace} />
      <div class="card">
        <DescriptionList
          isRow
          items={[
            [t.image, imagesOf(spec?.template).join(", ")],
            [t.host, hosts.map((host) => <HostLink host={host} />)],
            [t.services, services.map(({ metadata }) => <ObjectLink to={{ kind: "Service", ...metadata }} />)],
            [t.strategy, spec?.strategy?.type],
            [t.selector, chips([formatLabelSelector(spec?.selector)])],
          ]}
        />
      </div>
      <Card title={t.pods}>
        <PodTable list={pods} measurements={measurements} without="namespace" />
      </Card>
      {spec?.template.spec && <Containers spec={spec.template.spec} namespace={namespace} />}
      {pods.items.length > 0 && (
        <UsageCharts
          subject={usageScopeOf(pods.items)}
          measurements={measurements}
          bound={requested}
          describeBound={t.ofRequested}
        />
      )}
      {revisionResources[kind] && <Revisions {...props} />}
    </>
  );
}

/** Returns the Services that select a workload's pods, and the hosts that route to them. */
function useAddresses({ metadata: { namespace }, spec }: Deployment) {
  const services = useObjects(wellKnownResources.services, { namespace }).items.filter((service) => {
    const selector = selectorFromLabels(service.spec?.selector);
    return selector.length > 0 && selectorMatches(selector, spec?.template.metadata?.labels);
  });
  const routes = useObjects(wellKnownResources.ingresses, { namespace }).items.flatMap(ingressRoutesOf);
  const own = routes.filter(({ service }) => services.some(({ metadata }) => metadata.name === service));
  return { services: withoutVirtualIps(services), hosts: [...new Set(own.map(({ host }) => host))] };
}

function Revisions(props: KindViewProps<Deployment>) {
  const { object } = props;
  const { kind } = props.resource;
  const holder = revisionResources[kind]!;
  const revisions = revisionsOf(object, useObjects(holder, workloadSelectorOf(object)).items);
  if (revisions.length === 0) return null;
  return (
    <Card title={t.revisions}>
      <ul class="entries">
        {revisions.map((revision, at) => {
          const { number, template, cause } = revision;
          const { metadata, status } = revision.object as ReplicaSet;
          return (
            <li key={metadata.uid}>
              <ObjectLink to={{ kind: holder.kind, ...metadata }}>#{number}</ObjectLink>
              <div>
                {imagesOf(template).join(", ")} {cause && <span class="muted">{cause}</span>}
              </div>
              {status && status.replicas > 0 && <span>{t.podCount(status.replicas)}</span>}
              <span class="muted">
                <Age time={metadata.creationTimestamp} as={t.ago} />
              </span>
              <span class="entry-end">
                {at === 0 ? (
                  <span class="chip">{t.current}</span>
                ) : (
                  !isViewingHistory.value && (
                    <Button
                      icon="rollback"
                      needs={permissionFor("patch", props.resource, object.metadata)}
                      isDisabled={object.spec?.paused}
                      onClick={() => confirmRollback(props, revision)}
                    >
                      {t.rollBack}
                      <span class="hidden"> #{number}</span>
                    </Button>
                  )
                )}
              </span>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function CronJobSummary({ object }: KindViewProps<CronJob>) {
  const { spec, status } = object;
  const { namespace } = object.metadata;
  const podSpec = podTemplateOf(object)?.spec;
  const jobs = useObjects(wellKnownResources.jobs, { namespace }).items.filter((job) => isControlledBy(job, object));
  return (
    <>
      <div class="card">
        <DescriptionList
          isRow
          items={[
            [
              t.schedule,
              <code>
                {spec?.schedule} {spec?.timeZone}
              </code>,
            ],
            [t.image, imagesOf(podTemplateOf(object)).join(", ")],
            [t.lastRun, status?.lastScheduleTime && <Age time={status.lastScheduleTime} as={t.ago} />],
            [t.lastSuccess, status?.lastSuccessfulTime && <Age time={status.lastSuccessfulTime} as={t.ago} />],
          ]}
        />
      </div>
      {podSpec && <Containers spec={podSpec} namespace={namespace} />}
      <Card title={t.jobs}>
        {jobs.length === 0 ? (
          <EmptyState>{t.nothingHere}</EmptyState>
        ) : (
          <ul class="entries">
            {sortedBy(jobs, ({ metadata }) => metadata.creationTimestamp, true).map((job) => (
              <li key={job.metadata.uid}>
                <div>
                  <ObjectLink to={{ kind: "Job", ...job.metadata }} />
                </div>
                <WorkloadStatus resource={wellKnownResources.jobs} object={job} />
                <span class="muted">
                  <Age time={job.metadata.creationTimestamp} as={t.ago} />
                </span>
              </li>
            ))}
          </ul>
        )}
      </Card>
    </>
  );
}
