/** The dashboard page with current and past alerts, and their receivers. */
import { findCondition } from "#api/index.ts";
import {
  Age,
  showConfirmation,
  Button,
  Card,
  ErrorNotice,
  FormField,
  Loading,
  ObjectLink,
  Page,
  StatusBadge,
} from "#dashboard/browser/components/index.ts";
import {
  kubunPermission,
  isViewingHistory,
  request,
  requestJson,
  route,
  t,
  useList,
} from "#dashboard/browser/state/index.ts";
import { formatRoute } from "#dashboard/model/index.ts";
import type { TimelineEntry } from "#features/monitoring/api/index.ts";
import {
  HistoryPlaceholder,
  rangeAround,
  TimelineList,
  useSelectedRange,
  useTimeline,
} from "#features/monitoring/ui/index.ts";
import type { AlertFormat, AlertReceiver, SentAlert } from "../api/alert-receiver.ts";
import { guessAlertFormat, saveReceiver } from "../api/save-receiver.ts";
import { alertProblemSources } from "../problems/state.ts";

const { path } = alertProblemSources.alertReceivers;
const needs = (verb: string) => kubunPermission(verb, "alertreceivers");

export function Alerts() {
  const { items, isComplete, error } = useList<AlertReceiver>(path);
  if (!isComplete) return <Page title={t.alerts}>{error ? <ErrorNotice error={error} /> : <Loading />}</Page>;
  return (
    <Page
      title={t.alerts}
      actions={
        !isViewingHistory.value && (
          <Button icon="create" needs={needs("create")} onClick={askToAdd}>
            {t.addReceiver}
          </Button>
        )
      }
    >
      {items.some(({ spec }) => spec.format !== "heartbeat") && <CurrentAlerts receivers={items} />}
      <Card title={t.alertReceivers}>
        {items.length === 0 && <p class="card-foot">{t.noAlertReceivers}</p>}
        <ul class="entries spacious">
          {items.map((each) => (
            <Receiver key={each.metadata.uid} receiver={each} />
          ))}
        </ul>
      </Card>
      <PastAlerts />
    </Page>
  );
}

function CurrentAlerts({ receivers }: { readonly receivers: readonly AlertReceiver[] }) {
  const sent = receivers.flatMap(({ metadata, status }) =>
    (status?.alerts ?? []).map((alert) => ({ alert, receiver: metadata.name })),
  );
  return (
    <Card title={t.firingAlerts}>
      {sent.length === 0 && <p class="card-foot">{t.noFiringAlerts}</p>}
      <ul class="entries timeline" aria-label={t.firingAlerts}>
        {[...Map.groupBy(sent, ({ alert }) => alert.id)].map(([id, copies]) => {
          const { alert } = copies[0]!;
          return (
            <li key={id}>
              <span class="muted">
                <Age time={alert.startTime} as={t.since} />
              </span>
              <StatusBadge tone={alert.severity === "critical" ? "bad" : "busy"}>
                {t.alertSeverities[alert.severity]}
              </StatusBadge>
              <div>
                <ObjectLink to={alert} />
                <p lang="en">
                  <strong>{alert.effect}</strong> {alert.summary}
                </p>
                <p class="muted">→ {copies.map(({ receiver }) => receiver).join(", ")}</p>
              </div>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function PastAlerts() {
  const { value, error } = useTimeline("", useSelectedRange(7 * 24));
  const entries = value?.entries.filter(({ type }) => type === "alert");
  const hrefOf = (entry: TimelineEntry) =>
    formatRoute({
      ...route.value,
      pageRef: { page: "feature", name: "timeline" },
      namespace: "",
      range: rangeAround(entry),
    });
  return (
    <Card title={t.pastAlerts}>
      {entries ? (
        <TimelineList label={t.pastAlerts} entries={entries} shownAtFirst={20} hrefOf={hrefOf} />
      ) : (
        <HistoryPlaceholder error={error} />
      )}
    </Card>
  );
}

const tones = { True: "good", False: "bad", Unknown: "idle" } as const;

function Receiver({ receiver: { metadata, spec, status } }: { readonly receiver: AlertReceiver }) {
  const name = metadata.name;
  // While a test is pending, the condition describes an earlier message.
  const ready =
    !spec.testRequest || spec.testRequest === status?.testRequest
      ? findCondition(status?.conditions, "Ready")
      : undefined;
  const state = (ready?.status ?? "Unknown") as keyof typeof tones;
  return (
    <li aria-label={name}>
      <div>
        <ObjectLink to={{ kind: "AlertReceiver", apiVersion: "kubun.dev/v1alpha1", name }} />
        <p class="muted">
          {formatNames()[spec.format]}
          <Age time={status?.lastSentTime} as={(age) => ` · ${t.lastMessage}: ${t.ago(age)}`} />
        </p>
        {state === "False" && <p lang="en">{ready?.message}</p>}
      </div>
      <StatusBadge tone={tones[state]}>{t.receiverStates[state]}</StatusBadge>
      {!isViewingHistory.value && (
        <span class="actions">
          <Button needs={needs("patch")} onClick={() => askToTest(name)}>
            {t.sendTest}
          </Button>
          <Button icon="delete" needs={needs("delete")} label={t.delete} onClick={() => askToDelete(metadata)} />
        </span>
      )}
    </li>
  );
}

const formatNames = (): Record<AlertFormat, string> => ({
  ntfy: "ntfy",
  slack: "Slack",
  alertmanager: "Alertmanager",
  heartbeat: t.heartbeat,
});

function askToAdd(): void {
  const optionsOf = (texts: Record<string, string>) =>
    Object.entries(texts).map(([value, text]) => <option value={value}>{text}</option>);
  const details = (
    <>
      <FormField label={t.name} hint={t.nameRule}>
        {(ids) => <input {...ids} name="name" required autocapitalize="none" spellcheck={false} />}
      </FormField>
      <FormField label="URL">
        {(ids) => (
          <input
            {...ids}
            name="url"
            type="url"
            required
            pattern="https?://.+"
            autocomplete="off"
            placeholder="https://ntfy.sh/…"
          />
        )}
      </FormField>
      <FormField label={t.type} hint={t.heartbeatHint}>
        {(ids) => (
          <select {...ids} name="format">
            {optionsOf({ "": t.detectFormat, ...formatNames() })}
          </select>
        )}
      </FormField>
      <FormField label={t.minSeverity}>
        {(ids) => (
          <select {...ids} name="minSeverity">
            {optionsOf(t.alertSeverities)}
          </select>
        )}
      </FormField>
    </>
  );
  const act = async (values: Readonly<Record<string, string>>) => {
    const url = new URL(values["url"]!);
    const format = (values["format"] as AlertFormat | "") || guessAlertFormat(url);
    if (format === undefined) throw new Error(t.formatUnknown);
    const minSeverity = values["minSeverity"] as SentAlert["severity"];
    await saveReceiver(requestJson, {
      name: values["name"]!,
      url,
      format,
      minSeverity,
      testRequest: new Date().toISOString(),
    });
  };
  showConfirmation({ title: t.addReceiver, text: t.addReceiverText, details, verb: t.create, act });
}

function askToTest(name: string): void {
  const act = async () => {
    const body = { spec: { testRequest: new Date().toISOString() } };
    await request(`${path}/${name}`, { method: "PATCH", body, contentType: "application/merge-patch+json" });
    return t.workBegun;
  };
  showConfirmation({ title: t.sendTestPrompt(name), text: t.sendTestText, verb: t.sendTest, act });
}

function askToDelete({ name = "", uid }: AlertReceiver["metadata"]): void {
  const act = async () => {
    await request(`${path}/${name}`, { method: "DELETE", body: { preconditions: { uid } } });
  };
  showConfirmation({ title: t.deletePrompt("AlertReceiver", name), verb: t.delete, isDangerous: true, act });
}
