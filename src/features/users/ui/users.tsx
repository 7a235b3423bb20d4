/** The dashboard page that lists and revokes users, like `agent user`. */
import { useMemo, useState } from "preact/hooks";
import { type RevocationResult, shortCredentialId, type UserCredential, usersPath } from "#api/kubun/index.ts";
import {
  Age,
  showConfirmation,
  Button,
  Card,
  type Column,
  CopyableCommand,
  formatDateTime,
  Notice,
  Page,
  StatusBadge,
  Table,
} from "#dashboard/browser/components/index.ts";
import { isViewingHistory, requestJson, t, useAsyncResult } from "#dashboard/browser/state/index.ts";

export function Users() {
  const [result, setResult] = useState<RevocationResult>();
  const load = (signal: AbortSignal) => requestJson<readonly UserCredential[]>(usersPath, { signal });
  // Each revocation changes the key, which reloads the list.
  const { value, error } = useAsyncResult(`users ${result?.revoked.join() ?? ""}`, load, 5_000);
  const columns = useMemo(credentialColumns, []);
  const askToRevoke = (name: string) => {
    const path = `${usersPath}?name=${encodeURIComponent(name)}`;
    const act = async () => setResult(await requestJson<RevocationResult>(path, { method: "DELETE" }));
    showConfirmation({ title: t.revokePrompt(name), text: t.revokeText, verb: t.revoke, isDangerous: true, act });
  };
  return (
    <Page title={t.users}>
      {isViewingHistory.value && <Notice tone="idle">{t.onlyPresent}</Notice>}
      {result && <Outcome {...result} />}
      <Card title={t.userCredentials}>
        <Table
          label={t.userCredentials}
          columns={columns}
          rows={value ?? []}
          keyOf={({ id }) => id}
          state={{ isComplete: value !== undefined, error }}
          actionsOf={({ name, status }) =>
            !isViewingHistory.value &&
            status !== "revoked" && (
              <Button
                look="quiet"
                icon="cordon"
                needs={{ verb: "delete", path: usersPath }}
                label={t.revoke}
                onClick={() => askToRevoke(name)}
              />
            )
          }
        />
      </Card>
      <div class="muted">
        {t.addUserHint} <CopyableCommand text="agent user add NAME --role edit -n NAMESPACE" />
      </div>
    </Page>
  );
}

function Outcome(result: RevocationResult) {
  const { name, failures, unconfirmedNodes, remainingCredentials, remainingBindings, publicBindings } = result;
  const remainders = [
    { label: t.cleanupFailures, names: failures },
    { label: t.unconfirmedNodes, names: unconfirmedNodes },
    { label: t.remainingCredentials, names: remainingCredentials.map((each) => each.name) },
    { label: t.remainingBindings, names: remainingBindings.map((each) => qualified(each.binding, each.namespace)) },
    { label: t.publicBindings, names: publicBindings.map((each) => qualified(each.binding, each.namespace)) },
  ].filter(({ names }) => names.length > 0);
  return (
    <Notice tone={remainders.length > 0 ? "busy" : "good"}>
      {t.userRevoked(name)}
      {remainders.map(({ label, names }) => (
        <div key={label}>
          {label} {names.join(", ")}
        </div>
      ))}
    </Notice>
  );
}

const qualified = (name: string, namespace: string): string => (namespace === "" ? name : `${name} (${namespace})`);

const credentialColumns = (): readonly Column<UserCredential>[] => [
  { title: t.name, width: 1, isEssential: true, value: ({ name }) => name },
  {
    title: t.status,
    width: 130,
    isEssential: true,
    value: ({ status }) => status,
    cell: ({ status }) => (
      <StatusBadge tone={status === "active" ? "good" : "idle"}>{t.credentialStates[status]}</StatusBadge>
    ),
  },
  { title: "ID", width: 130, value: ({ id }) => shortCredentialId(id) },
  {
    title: t.role,
    width: 1,
    value: ({ roles }) => roles.map(({ role, namespace }) => qualified(role, namespace)).join(", "),
  },
  {
    title: t.credentialExpires,
    width: 210,
    value: ({ expires }) => expires,
    cell: ({ expires }) => formatDateTime(Date.parse(expires)),
  },
  {
    title: t.credentialLastUsed,
    width: 130,
    value: ({ lastUsed }) => lastUsed,
    cell: ({ lastUsed }) => <Age time={lastUsed || undefined} />,
  },
];
