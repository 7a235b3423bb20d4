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
import { t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { abbreviateDigests } from "#dashboard/model/index.ts";
import {
  hiddenValue,
  isCompletedRelease,
  type Release,
  type ReleaseChange,
  type RollbackOptions,
  shortCommit,
} from "#features/releases/api/index.ts";
import { mayChange, RiskChecklist, trackOperation } from "./actions.tsx";
import { loadReleaseOperations } from "./load-engine.ts";
import { type ApplicationId, applicationKey } from "./model/applications.ts";

const tones = {
  Deploying: "busy",
  Applied: "idle",
  Succeeded: "good",
  Failed: "bad",
  Canceled: "idle",
  Interrupted: "bad",
} as const;

export function Releases({ id }: { readonly id: ApplicationId }) {
  const history = useAsyncResult(applicationKey(id), async () => (await loadReleaseOperations(id)).readHistory(), 2000);
  const mayEdit = mayChange(id);
  const { run, isBusy } = useAsyncAction();
  const { error } = history;
  if (history.value === undefined || mayEdit === undefined) return error ? <ErrorNotice error={error} /> : <Loading />;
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
              {index === 0 && isCompletedRelease(release) ? (
                <span class="chip">{t.current}</span>
              ) : release.status === "Deploying" ? (
                <CancelButton id={id} number={release.number} />
              ) : (
                mayEdit && (
                  <Button
                    icon="rollback"
                    isDisabled={isBusy}
                    onClick={() => run(() => runWithToast(reviewRollback(id, { number: release.number })))}
                  >
                    {t.rollBack}
                    <span class="hidden"> #{release.number}</span>
                  </Button>
                )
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

function CancelButton({ id, number }: { readonly id: ApplicationId; readonly number: number }) {
  const act = async () => {
    const operations = await loadReleaseOperations(id);
    // The release may have ended while the dialog was open, and another one begun.
    const latest = (await operations.readHistory()).at(-1);
    if (latest?.number !== number || latest.status !== "Deploying") throw new Error(t.releaseEnded(number));
    await operations.cancel();
  };
  const ask = () =>
    showConfirmation({
      title: t.cancelReleasePrompt(number),
      text: t.cancelReleaseText,
      verb: t.cancelRelease,
      isDangerous: true,
      act,
    });
  return mayChange(id) ? (
    <Button icon="close" onClick={ask}>
      {t.cancelRelease}
    </Button>
  ) : null;
}

function ReleaseHeading({ number, user, time, commit, subject, source, rollbackTo, mixed, message }: Release) {
  return (
    <div>
      <strong>{t.release(number)}</strong>{" "}
      {rollbackTo !== undefined && <span class="chip">{t.rollbackOf(rollbackTo)}</span>}{" "}
      {commit && <code title={source}>{shortCommit(commit)}</code>} {subject}
      <p class="muted">
        {user} · <Age time={time} as={t.ago} />
      </p>
      {mixed?.length ? <p class="busy">{t.releaseMixed(mixed.join(", "))}</p> : null}
      {message && <p lang="en">{abbreviateDigests(message)}</p>}
    </div>
  );
}

export function Changes({ changes }: Pick<Release, "changes">) {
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

async function reviewRollback(
  id: ApplicationId,
  options: RollbackOptions & { readonly number: number },
): Promise<void> {
  const operations = await loadReleaseOperations(id);
  const { target, changes, risks, tasks } = await operations.planRollback(options);
  const notRerun = tasks.map(({ metadata }) => metadata.name);
  const toggle = () => void runWithToast(reviewRollback(id, { ...options, keepsVariables: !options.keepsVariables }));
  showConfirmation({
    title: t.releaseRollbackPrompt(id.name, options.number),
    details: (
      <>
        <ReleaseHeading {...target} />
        {(!isCompletedRelease(target) || target.mixed) && <Notice tone="busy">{t.releaseUnproven}</Notice>}
        <Changes changes={changes} />
        <Notice tone="idle">{t.rollbackLimits(notRerun.length > 0 ? ` (${notRerun.join(", ")})` : "")}</Notice>
        {(options.keepsVariables || risks.some(({ type }) => type === "secret")) && (
          <label class="actions">
            <input type="checkbox" checked={options.keepsVariables} onChange={toggle} />
            {t.keepVariables}
          </label>
        )}
        <RiskChecklist risks={risks} />
      </>
    ),
    verb: t.rollBack,
    isDangerous: risks.length > 0,
    act: async () => trackOperation(id, "rollback", id.name, operations.rollBack(options, risks)),
  });
}

/** The last release, and the changes that were made by hand since. A viewer cannot compare the two. */
export function CurrentRelease({ id }: { readonly id: ApplicationId }) {
  const read = async () => {
    const operations = await loadReleaseOperations(id);
    const release = (await operations.readHistory()).at(-1);
    return release && { release, drift: isCompletedRelease(release) ? await operations.findDrift() : [] };
  };
  const { value, error } = useAsyncResult(applicationKey(id), read, 5000);
  const { run, isBusy } = useAsyncAction();
  if (value === undefined) return <ErrorNotice error={error} />;
  const { release, drift } = value;
  return (
    <Card title={t.currentRelease}>
      <ul class="entries spacious releases">
        <li>
          <ReleaseHeading {...release} />
          <StatusBadge tone={tones[release.status]}>{t.releaseStatuses[release.status]}</StatusBadge>
          {release.status === "Deploying" && <CancelButton id={id} number={release.number} />}
          {drift?.length ? (
            <>
              {mayChange(id) && (
                <Button
                  icon="rollback"
                  isDisabled={isBusy}
                  onClick={() => run(() => runWithToast(reviewRollback(id, { number: release.number })))}
                >
                  {t.revertDrift}
                </Button>
              )}
              <details open>
                <summary>{t.releaseDrift(drift.length)}</summary>
                <Changes changes={drift} />
              </details>
            </>
          ) : null}
        </li>
      </ul>
      {drift === undefined && <p class="card-foot">{t.driftUnknown}</p>}
    </Card>
  );
}
