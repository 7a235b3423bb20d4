/** The Summary tab of an application: problems, addresses, services, usage, volumes and the object tree. */
import { objectPath } from "#api/client/index.ts";
import { controllerOf, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Pod, Secret } from "#api/types/core.v1.ts";
import {
  Age,
  Card,
  DescriptionList,
  Icon,
  Loading,
  ObjectLink,
  ProblemList,
  StatusBadge,
  statusToneIcons,
} from "#dashboard/browser/components/index.ts";
import { UsageCharts } from "#dashboard/browser/object/index.ts";
import {
  isViewingHistory,
  selectedTime,
  requestJson,
  usageScopeOf,
  t,
  useAsyncResult,
  useUsageSamples,
  useObjects,
  useProblems,
  withQuery,
} from "#dashboard/browser/state/index.ts";
import {
  imagesOf,
  wellKnownResources,
  requestsOf,
  sortedBy,
  workloadSummary,
  sumCpuAndMemory,
} from "#dashboard/model/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import { ServiceActions } from "./actions.tsx";
import { publishedAddressesOf } from "./model/addresses.ts";
import type { Application, ApplicationService } from "./model/applications.ts";
import { decodeHelmRelease, latestReleaseSecret } from "./model/helm.ts";
import { nodeFailureOf, outcomeTones } from "./model/node-failure.ts";
import { type ResourceTreeNode, type ResourceTreeItem, resourceTreeOf } from "./model/tree.ts";
import { type DataVolume, type ClusterInfrastructure, type LastBackup, applicationVolumesOf } from "./model/volumes.ts";
import { CurrentRelease } from "./releases.tsx";
import { AddressLink, StatusSummaryBadge } from "./shared.tsx";
import { type Applications, useClusterInfrastructure } from "./state.ts";
import { StoredVariables } from "./variables.tsx";

interface Shown {
  readonly application: Application;
}

interface SummaryProps extends Shown {
  readonly found: Applications;
  readonly pods: readonly Pod[];
}

export function ApplicationSummary({ application, found, pods }: SummaryProps) {
  const { namespace, parts } = application;
  const infrastructure = useClusterInfrastructure(namespace);
  const replicaSets = useObjects(wellKnownResources.replicaSets, { namespace }).items;
  const measurements = useUsageSamples("pods", { namespace });
  if (infrastructure === undefined) return <Loading />;
  const trees = parts.map((part) => resourceTreeOf(part, replicaSets));
  const volumes = applicationVolumesOf(application, infrastructure);
  const claims = volumes.map(({ name }) => ({ kind: "PersistentVolumeClaim", name }));
  const addresses = parts.flatMap(publishedAddressesOf).map((address) => <AddressLink {...address} />);
  const absence = found.refused.length > 0 ? t.unknown : t.noAddresses;
  return (
    <>
      <Problems namespace={namespace} objects={[...trees.flatMap(itemsOf), ...claims]} />
      <div class="card addresses">
        <DescriptionList isRow items={[[t.addresses, addresses.length > 0 ? addresses : absence]]} />
      </div>
      {application.origin === "helm" && <HelmRelease application={application} releases={found.releases} />}
      {application.origin !== "helm" && !isViewingHistory.value && <CurrentRelease id={application} />}
      {parts.length > 0 && (
        <Card title={t.services}>
          <ul class="entries spacious parts">
            {parts.map((part) => (
              <PartRow
                key={part.workload.metadata.uid}
                application={application}
                part={part}
                infrastructure={infrastructure}
              />
            ))}
          </ul>
        </Card>
      )}
      {pods.length > 0 && (
        <UsageCharts
          subject={usageScopeOf(pods)}
          measurements={measurements}
          bound={sumCpuAndMemory(pods.map(requestsOf))}
          describeBound={t.ofRequested}
        />
      )}
      {volumes.length > 0 && <Volumes volumes={volumes} namespace={namespace} />}
      {application.origin === "compose" && !isViewingHistory.value && <StoredVariables id={application} />}
      {trees.length > 0 && (
        <Card title={t.objectTree}>
          <Tree branches={trees} namespace={namespace} />
        </Card>
      )}
    </>
  );
}

const itemsOf = ({ items, children }: ResourceTreeNode): readonly ResourceTreeItem[] => [
  ...items,
  ...children.flatMap(itemsOf),
];

function Problems({
  namespace,
  objects,
}: {
  readonly namespace: string;
  readonly objects: readonly Pick<ResourceTreeItem, "kind" | "name">[];
}) {
  const own = useProblems(namespace).problems.filter(
    ({ object }) =>
      object.namespace === namespace && objects.some(({ kind, name }) => kind === object.kind && name === object.name),
  );
  return <ProblemList problems={own} />;
}

function HelmRelease({ application: { name, namespace, parts }, releases }: Shown & Pick<Applications, "releases">) {
  const record = latestReleaseSecret(releases.value ?? [], name);
  const path =
    record &&
    withQuery(objectPath(wellKnownResources.secrets, { namespace, name: record.metadata.name! }), {
      at: selectedTime.value,
    });
  const load = async (signal: AbortSignal) =>
    decodeHelmRelease((await requestJson<Secret>(path!, { signal })).data?.["release"] ?? "");
  const release = useAsyncResult(path, load).value;
  const { version, status } = record?.metadata.labels ?? {};
  const chart = release?.chart
    ? `${release.chart} ${release.chartVersion ?? ""}`
    : parts[0]?.workload.metadata.labels?.["helm.sh/chart"];
  return (
    <div class="card">
      <DescriptionList
        isRow
        items={[
          [t.helmChart, chart ?? t.unknown],
          [t.version, release?.appVersion],
          [t.helmRevision, version ?? t.unknown],
          [t.status, status && <StatusBadge tone={helmTones[status] ?? "busy"}>{status}</StatusBadge>],
          [t.helmDeployed, release?.deployedAt && <Age time={release.deployedAt} as={t.ago} />],
        ]}
      />
      <p class="card-foot">{t.helmReadOnly}</p>
    </div>
  );
}

const helmTones = lookupTable<"good" | "bad">({ deployed: "good", failed: "bad" });

function PartRow({
  application,
  part,
  infrastructure,
}: Shown & { readonly part: ApplicationService; readonly infrastructure: ClusterInfrastructure }) {
  const { name, resource, workload } = part;
  const failure = nodeFailureOf(part, infrastructure);
  return (
    <li aria-label={name}>
      <div>
        <ObjectLink to={{ kind: resource.kind, ...workload.metadata }}>{name}</ObjectLink>
        <p class="muted">{imagesOf(podTemplateOf(workload)).join(", ")}</p>
        {resource.kind === "CronJob" && <LastRun cronJob={workload} />}
      </div>
      <StatusSummaryBadge of={part} />
      <div class="outlook">
        {failure && (
          <>
            <p class={`muted ${outcomeTones[failure.outcome]}`}>
              <Icon name={statusToneIcons[outcomeTones[failure.outcome]]} />
              {failure.outcome === "continues" ? t.ifAnyNodeDies : t.ifNodeDies(failure.node)}
            </p>
            <p>{t.nodeFailures[failure.outcome](failure.detail ?? "")}</p>
            {failure.outcome === "pinned" && failure.detail && (
              <p class="muted" lang="en">
                {failure.detail}
              </p>
            )}
          </>
        )}
      </div>
      <ServiceActions application={application} part={part} />
    </li>
  );
}

function LastRun({ cronJob: { metadata } }: { readonly cronJob: KubeObject }) {
  const { items, error } = useObjects(wellKnownResources.jobs, { namespace: metadata.namespace });
  const own = items.filter((job) => controllerOf(job)?.uid === metadata.uid);
  const job = sortedBy(own, (each) => each.metadata.creationTimestamp).at(-1);
  if (job === undefined) return <p class="muted">{error ? t.unknown : t.neverRan}</p>;
  const { state, tone } = workloadSummary("Job", job);
  return (
    <p class="muted">
      <ObjectLink to={{ kind: "Job", ...job.metadata }}>{t.lastRun}</ObjectLink>{" "}
      <StatusSummaryBadge of={{ state, tone }} /> <Age time={job.metadata.creationTimestamp} as={t.ago} />
    </p>
  );
}

function Volumes({ volumes, namespace }: { readonly volumes: readonly DataVolume[]; readonly namespace: string }) {
  return (
    <Card title={t.volumes}>
      <ul class="entries spacious">
        {volumes.map(({ type, name, users, capacity, node, backup }) => (
          <li aria-label={`${t.volumes}: ${name}`}>
            <div>
              {type === "claim" ? (
                <ObjectLink to={{ kind: "PersistentVolumeClaim", namespace, name }} />
              ) : (
                <code>{name}</code>
              )}
              <p class="muted">{[users.join(", ") || t.unused, capacity, node].filter(Boolean).join(" · ")}</p>
            </div>
            <span class="muted">{t.lastBackup}</span>
            <BackupState backup={backup} />
          </li>
        ))}
      </ul>
    </Card>
  );
}

function BackupState({ backup }: { readonly backup: LastBackup }) {
  if (typeof backup === "string")
    return (
      <StatusBadge tone={backup === "none" || backup === "undecided" ? "busy" : "idle"}>
        {t.lastBackups[backup]}
      </StatusBadge>
    );
  return (
    <StatusBadge tone="good">
      <Age time={backup.time} as={t.ago} />
    </StatusBadge>
  );
}

function Tree({ branches, namespace }: { readonly branches: readonly ResourceTreeNode[]; readonly namespace: string }) {
  return (
    <ul class="tree">
      {branches.map(({ items, children }) => (
        <li>
          {items.map(({ kind, name, note, tone }) => (
            <p>
              <span class="chip">{kind}</span>
              <ObjectLink to={{ kind, namespace, name }} />
              {tone && note ? <StatusBadge tone={tone}>{note}</StatusBadge> : <span class="muted">{note}</span>}
            </p>
          ))}
          {children.length > 0 && <Tree branches={children} namespace={namespace} />}
        </li>
      ))}
    </ul>
  );
}
