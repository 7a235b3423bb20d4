/** What the list of applications and the page of one application have in common. */
import { ErrorNotice, Icon, Notice, StatusBadge } from "#dashboard/browser/components/index.ts";
import { hrefOf, t } from "#dashboard/browser/state/index.ts";
import type { TabName } from "#dashboard/model/index.ts";
import type { PublishedAddress } from "./model/addresses.ts";
import type { ApplicationId, StatusSummary } from "./model/applications.ts";
import type { Applications } from "./state.ts";

export const applicationHref = ({ namespace, origin, name }: ApplicationId, tab: TabName = "summary"): string =>
  hrefOf({ page: "feature", name: "applications", path: [namespace, origin, name], tab });

export const applicationOriginLabels = { compose: "Compose", deploy: "agent deploy", helm: "Helm" } as const;

export const applicationStateLabel = ({ state }: StatusSummary): string =>
  ({ ...t.workloadStates, ...t.serviceStates })[state];

export function StatusSummaryBadge({ of }: { readonly of: StatusSummary }) {
  return (
    <StatusBadge tone={of.tone}>
      {applicationStateLabel(of)} {of.tone !== "idle" && of.counts?.join(" / ")}
    </StatusBadge>
  );
}

export function AddressLink({ text, url, isTaken }: PublishedAddress) {
  if (isTaken) return <span class="bad">{t.addressTaken(text)}</span>;
  if (url === undefined) return <span class="chip">{text}</span>;
  return (
    <a class="outward" href={url} target="_blank" rel="noopener noreferrer">
      {text}
      <Icon name="external" />
    </a>
  );
}

/** Says what is missing from the page, and why. */
export function MissingDataNotice({ refused, error }: Pick<Applications, "refused" | "error">) {
  return (
    <>
      <ErrorNotice error={error} />
      {refused.length > 0 && <Notice tone="idle">{t.notShown(refused.join(", "))}</Notice>}
    </>
  );
}
