/** The Releases tab of an application, and the rollback dialog. */
import {
  Age,
  Button,
  Card,
  EmptyState,
  ErrorNotice,
  Loading,
  Notice,
  runWithToast,
  showConfirmation,
  StatusBadge,
  useAsyncAction,
} from "#dashboard/browser/components/index.ts";
import { isAllowed, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { abbreviateDigests } from "#dashboard/model/index.ts";
import {
  hiddenValue,
  isCompletedRelease,
  type Release,
  type ReleaseChange,
  type RollbackPlan,
  shortCommit,
} from "#features/releases/api/index.ts";
import { trackOperation } from "./actions.tsx";
import { loadReleaseOperations } from "./load-engine.ts";
import { type ApplicationId, applicationKey } from "./model/applications.ts";

const tones = { Deploying: "busy", Applied: "idle", Succeeded: "good", Failed: "bad", Interrupted: "bad" } as const;

export function Releases({ id }: { readonly id: ApplicationId }) {
  const { namespace } = id;
  // Polls, because nothing changes in the cluster when a deployment's client is killed.
  const history = useAsyncResult(applicationKey(id), async () => (await loadReleaseOperations(id)).readHistory(), 2000);
  const mayEdit = useAsyncResult(namespace, () =>
    isAllowed({ namespace, verb: "patch", group: "apps", resource: "deployments" }),
  );
  const { run, isBusy } = useAsyncAction();
  const error = history.error ?? mayEdit.error;
  if (history.value === undefined || mayEdit.value === undefined)
    return error ? <ErrorNotice error={error} /> : <Loading />;
  if (history.value.length === 0) return <EmptyState>{t.noReleases}</EmptyState>;
  return (
    <>
      <ErrorNotice error={error} />
      <Card title={t.releases}>
        <ul class="entries spacious releases">
          {history.value.toReversed().map((release, index) => (
            <li key={release.number} aria-label={t.release(release.number)}>
              <ReleaseHeading {...release} />
              <StatusBadge tone={tones[release.status]}>{t.releaseStatuses[release.status]}</StatusBadge>
              {mayEdit.value && (
                <Button
                  icon="rollback"
                  isDisabled={isBusy || release.status === "Deploying"}
                  onClick={() => run(() => runWithToast(reviewRollback(id, release.number)))}
                >
                  {t.rollBack}
                  <span class="hidden"> #{release.number}</span>
                </Button>
              )}
              <details open={index === 0}>
                <summary>{t.releaseChanges(release.changes.length)}</summary>
                <Changes changes={release.changes} />
              </details>
            </li>
          ))}
        </ul>
      </Card>
    </>
  );
}

function ReleaseHeading({ number, user, time, commit, source, rollbackTo, message }: Release) {
  return (
    <div>
      <strong>{t.release(number)}</strong>{" "}
      {rollbackTo !== undefined && <span class="chip">{t.rollbackOf(rollbackTo)}</span>}{" "}
      {commit && <code title={source}>{shortCommit(commit)}</code>}
      <p class="muted">
        {user} · <Age time={time} as={t.ago} />
      </p>
      {message && <p lang="en">{abbreviateDigests(message)}</p>}
    </div>
  );
}

function Changes({ changes }: Pick<Release, "changes">) {
  if (changes.length === 0) return <p>{t.releaseUnchanged}</p>;
  return (
    <ul class="changes">
      {changes.map(({ kind, name, action, restarts, fields }) => (
        <li>
          {kind} <strong>{name}</strong> <span class="chip">{t.changeActions[restarts ? "restart" : action]}</span>
          {fields.map((field) => (
            <p>
              <code>
                {field.path}: {describeField(field)}
              </code>
            </p>
          ))}
        </li>
      ))}
    </ul>
  );
}

function describeField({ from, to }: ReleaseChange["fields"][number]): string {
  if (to === undefined) return t.changeActions.delete;
  if (to === hiddenValue) return t.changeActions[from === undefined ? "create" : "update"];
  return abbreviateDigests(from === undefined ? to : `${from} → ${to}`);
}

async function reviewRollback(id: ApplicationId, number: number): Promise<void> {
  const plan = await (await loadReleaseOperations(id)).planRollback(number);
  showConfirmation({
    title: t.releaseRollbackPrompt(id.name, number),
    details: <RollbackReview {...plan} />,
    verb: t.rollBack,
    isDangerous: plan.risks.length > 0,
    act: async () => trackOperation(id, "rollback", id.name, (await loadReleaseOperations(id)).rollBack(plan)),
  });
}

function RollbackReview({ target, changes, risks, notRerun }: RollbackPlan) {
  return (
    <>
      <ReleaseHeading {...target} />
      {!isCompletedRelease(target) && <Notice tone="busy">{t.releaseUnproven}</Notice>}
      <Changes changes={changes} />
      <Notice tone="idle">{t.rollbackLimits(notRerun.length > 0 ? ` (${notRerun.join(", ")})` : "")}</Notice>
      {risks.map(({ type, name, items }) => (
        <label class="risk">
          <input type="checkbox" required />
          {t.rollbackRisks[type](name, items.join(", "))}
        </label>
      ))}
    </>
  );
}
