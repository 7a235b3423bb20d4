/** The Applications page, with one card per application. */
import {
  Button,
  CopyableCommand,
  EmptyState,
  FilterInput,
  Loading,
  Page,
  StatusBadge,
  useFilteredRows,
} from "#dashboard/browser/components/index.ts";
import { deployPermission, hrefOf, namespace, t } from "#dashboard/browser/state/index.ts";
import { publishedAddressesOf } from "./model/addresses.ts";
import { type Application, applicationKey, statusSummaryOf } from "./model/applications.ts";
import {
  AddressLink,
  MissingDataNotice,
  applicationHref,
  applicationOriginLabels,
  StatusSummaryBadge,
  applicationStateLabel,
} from "./shared.tsx";
import { useApplications } from "./state.ts";

export function Applications() {
  const { applications, isLoaded, refused, error } = useApplications(namespace.value);
  const shown = useFilteredRows(applications, (each) => applicationKey(each).toLowerCase());
  const actions = (
    <>
      <FilterInput />
      <Button
        look="primary"
        icon="create"
        needs={deployPermission()}
        href={hrefOf({ page: "feature", name: "compose" })}
      >
        {t.pasteCompose}
      </Button>
    </>
  );
  const absence =
    applications.length > 0 ? (
      <EmptyState>{t.nothingFound}</EmptyState>
    ) : (
      <EmptyState>
        {t.noApplications} <CopyableCommand text="agent compose up -d" />
      </EmptyState>
    );
  return (
    <Page title={t.applications} actions={actions}>
      <MissingDataNotice refused={refused} error={error} />
      {!isLoaded ? (
        <Loading />
      ) : shown.length > 0 ? (
        <div class="applications">
          {shown.map((each) => (
            <ApplicationCard key={applicationKey(each)} application={each} />
          ))}
        </div>
      ) : (
        refused.length === 0 && !error && absence
      )}
    </Page>
  );
}

function ApplicationCard({ application }: { readonly application: Application }) {
  const { name, origin, parts } = application;
  return (
    <section class="card" aria-label={`${name} (${application.namespace}, ${applicationOriginLabels[origin]})`}>
      <div class="card-head">
        <h2>
          <a href={applicationHref(application)}>{name}</a>
        </h2>
        <StatusSummaryBadge of={statusSummaryOf(application)} />
      </div>
      <p class="muted">
        {applicationOriginLabels[origin]} · {application.namespace}
      </p>
      <div class="actions">
        {parts.flatMap(publishedAddressesOf).map((address) => (
          <AddressLink {...address} />
        ))}
      </div>
      <ul class="actions">
        {parts.map((part) => (
          <li title={applicationStateLabel(part)}>
            <StatusBadge tone={part.tone}>{part.name}</StatusBadge>
            <span class="hidden"> {applicationStateLabel(part)}</span>
          </li>
        ))}
      </ul>
    </section>
  );
}
