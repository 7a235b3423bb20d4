/** Connects the monitoring history to applications: their Monitoring tabs, and a timeline that links to those tabs. */
import { useMemo } from "preact/hooks";
import { keyOf } from "#api/index.ts";
import type { ProblemObject } from "#api/problems/index.ts";
import {
  Button,
  Card,
  FilterInput,
  Loading,
  Notice,
  Page,
  useFilteredRows,
} from "#dashboard/browser/components/index.ts";
import {
  hrefOf,
  namespace as chosenNamespace,
  pageRefForObjectRef,
  resourceForKind,
  resourceListPath,
  route,
  t,
  useList,
  useObjects,
} from "#dashboard/browser/state/index.ts";
import { formatRoute, type PageRef, wellKnownResources } from "#dashboard/model/index.ts";
import { historyOwnerOf, type TimelineEntry } from "#features/monitoring/api/index.ts";
import {
  entryKeyOf,
  entrySearchText,
  HistoryPlaceholder,
  isPartOf,
  kindAndName,
  Monitoring,
  rangeAround,
  RangePicker,
  statusCodeOf,
  TimelineList,
  useSelectedRange,
  useTimeline,
  workloadOf,
} from "#features/monitoring/ui/index.ts";
import { type ApplicationId, applicationKey, isRunOfCronJob, partFinder } from "./model/applications.ts";
import { type GatewayRoute, type WorkloadSubject, workloadSubjectOf } from "./model/subjects.ts";
import { hasSettled, workloadResources } from "./state.ts";

export function ApplicationMonitoring({ application }: { readonly application: ApplicationId }) {
  const { namespace, name } = application;
  const own = useWorkloadSubjects(namespace)?.filter(
    (each) => each.application && applicationKey(each.application) === applicationKey(application),
  );
  if (own === undefined) return <Loading />;
  const others = [...new Set([`Application/${name}`, ...own.flatMap((each) => each.others)])];
  return (
    <Monitoring
      subject={{
        namespace,
        workloads: own.flatMap(({ workloads }) => workloads).sort(),
        others,
        owners: own[0]?.owners,
      }}
    />
  );
}

export function ObjectMonitoring({ object }: { readonly object: ProblemObject }) {
  if (object.namespace) return <WorkloadMonitoring object={object} namespace={object.namespace} />;
  return <Monitoring subject={{ namespace: "", workloads: [], others: [kindAndName(object)] }} />;
}

/** A pod, or a CronJob's Job, shows the history of its workload. */
function WorkloadMonitoring({ object, namespace }: { readonly object: ProblemObject; readonly namespace: string }) {
  const subjects = useWorkloadSubjects(namespace);
  if (subjects === undefined) return <Loading />;
  const subject = findSubject(subjects, object) ?? { namespace, workloads: [kindAndName(object)], others: [] };
  const [workload] = subject.workloads;
  return (
    <>
      {workload !== kindAndName(object) && (
        <h2>
          {t.workload}: {workload}
        </h2>
      )}
      <Monitoring subject={subject} />
    </>
  );
}

const noEntries: readonly TimelineEntry[] = [];

export function TimelinePage() {
  const selected = useSelectedRange(7 * 24);
  const { value, error } = useTimeline(chosenNamespace.value, selected);
  const entries = useFilteredRows(value?.entries ?? noEntries, entrySearchText);
  const needsNamespace = chosenNamespace.value === "" && statusCodeOf(error) === 403;
  return (
    <Page title={t.timeline} actions={<FilterInput />}>
      <div class="actions">
        <RangePicker {...selected} />
        <span class="muted">{t.timelineHint}</span>
      </div>
      {value?.isRestricted && <Notice tone="idle">{t.timelineRestricted}</Notice>}
      {value ? (
        <div class="card">
          <LinkedTimeline entries={entries} shownAtFirst={100} />
        </div>
      ) : needsNamespace ? (
        <Notice tone="idle">{t.chooseNamespace}</Notice>
      ) : (
        <HistoryPlaceholder error={error} />
      )}
    </Page>
  );
}

/** Shows what went wrong in the last day, except for the problems that the overview already lists. */
export function RecentProblems() {
  const { value } = useTimeline(chosenNamespace.value, useSelectedRange(24));
  const all = value?.entries ?? noEntries;
  // The list starts from the end. Reboots go below the incidents, because a power cut adds one for each node.
  const entries = [
    ...all.filter(({ type }) => type === "reboot"),
    ...all.filter(({ type, endTime }) => type === "crash" || (type === "problem" && endTime)),
  ];
  if (entries.length === 0) return null;
  return (
    <Card
      title={t.recentProblems}
      aside={
        <Button icon="history" href={hrefOf({ page: "feature", name: "timeline" })}>
          {t.openTimeline}
        </Button>
      }
    >
      <LinkedTimeline entries={entries} shownAtFirst={3} />
    </Card>
  );
}

function LinkedTimeline(props: { readonly entries: readonly TimelineEntry[]; readonly shownAtFirst: number }) {
  const subjects = useWorkloadSubjects(chosenNamespace.value);
  return subjects ? (
    <TimelineList {...props} label={t.timeline} hrefOf={(entry) => entryHref(entry, subjects)} />
  ) : (
    <Loading />
  );
}

/** Links to the entry's application, or else to its workload, or else to the object itself. */
function entryHref(entry: TimelineEntry, subjects: readonly WorkloadSubject[]): string | undefined {
  const { object } = entry;
  const subject = findSubject(subjects, object);
  const [kind, name] = (subject?.workloads[0] ?? kindAndName(object)).split("/");
  const id = subject?.application;
  const target = id
    ? ({ page: "feature", name: "applications", path: [id.namespace, id.origin, id.name] } as const)
    : pageRefForObjectRef({ ...object, kind, name });
  if (target === undefined) return undefined;
  const pageRef: PageRef = { ...target, tab: "monitoring" };
  // A route or a claim stands for its workload, unless several share it.
  const isShared = subjects.some((each) => each !== subject && findSubject([each], object));
  return formatRoute({
    ...route.value,
    pageRef,
    filter: "",
    range: rangeAround(entry),
    entry: entryKeyOf(entry),
    workload: id && (workloadOf(subject, object) ?? (isShared ? undefined : subject.workloads[0])),
  });
}

const findSubject = (subjects: readonly WorkloadSubject[], object: ProblemObject) =>
  subjects.find((each) => each.namespace === object.namespace && isPartOf(each, object));

/** Returns undefined until every list has arrived or failed. */
function useWorkloadSubjects(namespace: string): readonly WorkloadSubject[] | undefined {
  const workloads = workloadResources.map((resource) => useObjects(resource, { namespace }));
  const services = useObjects(wellKnownResources.services, { namespace });
  const ingresses = useObjects(wellKnownResources.ingresses, { namespace });
  const routes = ["HTTPRoute", "GRPCRoute"].map((kind) => {
    const resource = resourceForKind({ kind, apiVersion: "gateway.networking.k8s.io/v1" });
    return useList<GatewayRoute>(resource && resourceListPath(resource, { namespace }));
  });
  const pods = useObjects(wellKnownResources.pods, { namespace });
  const lists = [...workloads, pods, services, ingresses, ...routes];
  return useMemo(() => {
    if (!lists.every(hasSettled)) return undefined;
    const all = workloadResources.flatMap((resource, at) =>
      workloads[at]!.items.map((each) => [resource, each] as const),
    );
    const objects = { workloads: all, pods: pods.items, services: services.items, ingresses: ingresses.items };
    const partOf = partFinder({ ...objects, nodes: [] });
    const gatewayRoutes = routes.flatMap(({ items }) => items);
    const owners = new Map(pods.items.map((pod) => [keyOf(pod), historyOwnerOf(pod)]));
    return all
      .filter(([, workload]) => !isRunOfCronJob(workload))
      .map(([resource, workload]) => workloadSubjectOf(partOf(resource, workload), gatewayRoutes, owners));
  }, lists);
}
