/** The page of one application, at `applications/NAMESPACE/ORIGIN/NAME`. */
import { useMemo } from "preact/hooks";
import { EmptyState, Icon, lazy, Loading, Page } from "#dashboard/browser/components/index.ts";
import { Logs } from "#dashboard/browser/object/index.ts";
import { hrefOf, isViewingHistory, t } from "#dashboard/browser/state/index.ts";
import { type FeaturePageRef, isNamespace, type TabName } from "#dashboard/model/index.ts";
import { ApplicationActions, mayChange, OperationProgress } from "./actions.tsx";
import { StoredProject } from "./compose-editor.tsx";
import { type ApplicationId, applicationKey, applicationOrigins, statusSummaryOf } from "./model/applications.ts";
import { MissingDataNotice, applicationHref, applicationOriginLabels, StatusSummaryBadge } from "./shared.tsx";
import { useApplications } from "./state.ts";
import { ApplicationSummary } from "./summary.tsx";
import { Releases } from "./releases.tsx";

// They share most of this page's code, so chunks of their own would only add bytes.
export { deployNewApplication } from "./actions.tsx";
export { PasteComposePage } from "./compose-editor.tsx";

const ApplicationMonitoring = lazy(async () => (await import("./monitoring.tsx")).ApplicationMonitoring);

const tabsByOrigin = {
  compose: ["summary", "monitoring", "logs", "history", "yaml"],
  deploy: ["summary", "monitoring", "logs", "history"],
  helm: ["summary", "monitoring", "logs"],
} as const;

export function ApplicationPage({ pageRef: { path = [], tab = "summary" } }: { readonly pageRef: FeaturePageRef }) {
  const [namespace = "", originName, name] = path;
  const origin = applicationOrigins.find((each) => each === originName);
  if (origin && name && isNamespace(namespace)) return <Named id={{ origin, namespace, name }} wanted={tab} />;
  return (
    <Page title={t.notFound}>
      <EmptyState>{t.noSuchPage}</EmptyState>
    </Page>
  );
}

function Named({ id, wanted }: { readonly id: ApplicationId; readonly wanted: TabName }) {
  const found = useApplications(id.namespace);
  const { applications, isLoaded, refused, error } = found;
  const application = isLoaded ? applications.find((each) => applicationKey(each) === applicationKey(id)) : undefined;
  const pods = useMemo(
    () => ({ ...found.pods, items: application?.parts.flatMap((part) => part.pods) ?? [] }),
    [application, found.pods],
  );
  const offered = tabsByOrigin[id.origin].filter((each) => each !== "yaml" || mayChange(id) !== false);
  const tabs: readonly TabName[] = isViewingHistory.value ? ["summary", "monitoring"] : offered;
  const tab = tabs.includes(wanted) ? wanted : "summary";
  const above = [
    <a href={hrefOf({ page: "feature", name: "applications" })}>{t.applications}</a>,
    <Icon name="next" />,
    `${id.namespace} · ${applicationOriginLabels[id.origin]}`,
  ];
  const absence = isLoaded ? (
    refused.length === 0 && !error && <EmptyState>{t.noSuchApplication}</EmptyState>
  ) : (
    <Loading />
  );
  return (
    <Page
      title={id.name}
      above={above}
      beside={application && <StatusSummaryBadge of={statusSummaryOf(application)} />}
      actions={application && <ApplicationActions application={application} />}
      isFull={tab === "logs"}
    >
      <nav class="tabs" aria-label={id.name}>
        {tabs.map((each) => (
          <a href={applicationHref(id, each)} aria-current={each === tab ? "page" : undefined}>
            {{ ...t.tabs, yaml: t.composeFile, history: t.releases }[each]}
          </a>
        ))}
      </nav>
      <MissingDataNotice refused={refused} error={error} />
      <OperationProgress application={id} />
      {/* The editor stays mounted while an update replaces the project's only workload. */}
      {tab === "yaml" ? (
        <StoredProject project={id.name} namespace={id.namespace} />
      ) : tab === "history" ? (
        <Releases id={id} />
      ) : !application ? (
        absence
      ) : tab === "monitoring" ? (
        <ApplicationMonitoring application={application} />
      ) : tab === "logs" ? (
        <Logs name={id.name} pods={pods} />
      ) : (
        <ApplicationSummary application={application} found={found} pods={pods.items} />
      )}
    </Page>
  );
}
