/** The dashboard page that lists alert receivers, like `agent alert list`. */
import { useMemo } from "preact/hooks";
import { findCondition } from "#api/index.ts";
import {
  Age,
  showConfirmation,
  Button,
  Card,
  type Column,
  CopyableCommand,
  ObjectLink,
  Page,
  StatusBadge,
  Table,
} from "#dashboard/browser/components/index.ts";
import { isViewingHistory, request, t, useList } from "#dashboard/browser/state/index.ts";
import type { AlertReceiver } from "../api/alert-receiver.ts";
import { alertProblemSources } from "../problems/state.ts";

const { path } = alertProblemSources.alertReceivers;
const tones = { True: "good", False: "bad", Unknown: "idle" } as const;
const stateOf = ({ status }: AlertReceiver) =>
  (findCondition(status?.conditions, "Ready")?.status ?? "Unknown") as keyof typeof tones;

export function Alerts() {
  const receivers = useList<AlertReceiver>(path);
  const columns = useMemo(columnsOfReceivers, []);
  return (
    <Page title={t.alerts}>
      <Card title={t.alertReceivers}>
        <Table
          label={t.alertReceivers}
          columns={columns}
          rows={receivers.items}
          keyOf={({ metadata }) => metadata.uid!}
          state={receivers}
          empty={
            <>
              {t.noAlertReceivers} <CopyableCommand text="agent alert add NAME URL" />
            </>
          }
          actionsOf={(receiver) =>
            !isViewingHistory.value && (
              <Button look="quiet" icon="check" label={t.sendTest} onClick={() => askToTest(receiver)} />
            )
          }
        />
      </Card>
    </Page>
  );
}

const columnsOfReceivers = (): readonly Column<AlertReceiver>[] => [
  {
    title: t.name,
    width: 2,
    isEssential: true,
    value: ({ metadata }) => metadata.name,
    cell: ({ metadata }) => (
      <ObjectLink to={{ kind: "AlertReceiver", apiVersion: "kubun.dev/v1alpha1", name: metadata.name! }} />
    ),
  },
  {
    title: t.status,
    width: 150,
    isEssential: true,
    value: stateOf,
    cell: (receiver) => (
      <StatusBadge tone={tones[stateOf(receiver)]}>{t.receiverStates[stateOf(receiver)]}</StatusBadge>
    ),
  },
  { title: t.type, width: 1, value: ({ spec }) => spec.format },
  { title: t.firingAlerts, width: 150, value: ({ status }) => status?.alerts?.length ?? 0 },
  {
    title: t.lastMessage,
    width: 150,
    value: ({ status }) => status?.lastSentTime,
    cell: ({ status }) => <Age time={status?.lastSentTime} />,
  },
];

function askToTest({ metadata: { name = "" } }: AlertReceiver): void {
  const act = async () => {
    const body = { spec: { testRequest: new Date().toISOString() } };
    await request(`${path}/${name}`, { method: "PATCH", body, contentType: "application/merge-patch+json" });
    return t.workBegun;
  };
  showConfirmation({ title: t.sendTestPrompt(name), text: t.sendTestText, verb: t.sendTest, act });
}
