/** Creates the default schedule and follows its first backup, like `agent backup schedule`. The page is at `backups/setup`. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import {
  Button,
  CopyableCommand,
  ErrorNotice,
  FormField,
  Icon,
  Loading,
  Notice,
  Page,
  showConfirmation,
  useAsyncAction,
} from "#dashboard/browser/components/index.ts";
import { clock, isViewingHistory, t, transport, useList, useObjects } from "#dashboard/browser/state/index.ts";
import { type FeaturePageRef, wellKnownResources } from "#dashboard/model/index.ts";
import {
  compareBackups,
  defaultScheduleName,
  hasBackupSucceeded,
  isBackupFinished,
  nightlySchedule,
} from "../api/backups.ts";
import type { Backup } from "../api/kinds/backup.ts";
import { backupProblemSources } from "../problems/state.ts";
import type * as Engine from "./backup-engine.ts";
import { BackupOutcome } from "./outcome.tsx";
import { TargetFields, targetFromForm, verbatim } from "./target-fields.tsx";

/** Defined by scripts/dashboard.ts. The playground loads the engine as a chunk instead. */
declare const BACKUP_ENGINE: string | undefined;

const importEngine = (): Promise<typeof Engine> =>
  typeof BACKUP_ENGINE === "string"
    ? import(new URL(BACKUP_ENGINE, location.origin).href)
    : import("./backup-engine.ts");

const random = { bytes: (count: number): Uint8Array => crypto.getRandomValues(new Uint8Array(count)) };

/** Tells the backup that the form has started. */
type IsStarted = (backup: Backup) => boolean;

export function BackupSetupPage({ pageRef: { path = [] } }: { readonly pageRef: FeaturePageRef }): JSX.Element {
  if (path.join("/") !== "setup") return <Page title={t.notFound}>{t.noSuchPage}</Page>;
  return (
    <Page title={t.setUpBackups} above={t.backups}>
      <SetupForm />
    </Page>
  );
}

function SetupForm(): JSX.Element {
  const nodes = useObjects(wellKnownResources.nodes);
  const backups = useList<Backup>(backupProblemSources.backups.path);
  const [attempt, setAttempt] = useState<{ readonly isStarted: IsStarted } | undefined>(undefined);
  const { run, isBusy, error } = useAsyncAction();
  const pending = [nodes, backups].find(({ isComplete }) => !isComplete);
  if (pending) return pending.error ? <ErrorNotice error={pending.error} /> : <Loading />;

  const backup = attempt && backups.items.filter(attempt.isStarted).toSorted(compareBackups)[0];
  if (backup && hasBackupSucceeded(backup)) return <BackupOutcome backup={backup} />;

  const isRunning = attempt !== undefined && !(backup && isBackupFinished(backup));
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    run(() => askToSchedule(form, (isStarted) => setAttempt({ isStarted })));
  };
  return (
    <form class="card form narrow" onSubmit={submit}>
      <TargetFields nodeNames={nodes.items.map(({ metadata }) => metadata.name)} />
      <div class="pair divided">
        <FormField label={t.backupTimes} hint={t.backupTimesHint}>
          {(ids) => <input {...ids} {...verbatim} name="schedule" required defaultValue={nightlySchedule} />}
        </FormField>
        <FormField label={t.backupPassword} hint={t.backupPasswordHint}>
          {(ids) => <input {...ids} name="password" type="password" autocomplete="new-password" />}
        </FormField>
      </div>
      {error ? <ErrorNotice error={error} /> : attempt && <BackupOutcome backup={backup} />}
      <div class="actions end">
        <Button look="primary" icon="storage" isDisabled={isBusy || isRunning || isViewingHistory.value}>
          {t.backUpNow}
        </Button>
      </div>
    </form>
  );
}

/** Changes nothing before the confirmation, so that no backup exists whose password the user has not seen. */
async function askToSchedule(form: FormData, onStarted: (isStarted: IsStarted) => void): Promise<void> {
  const parsed = targetFromForm(form);
  if (typeof parsed === "string") throw new Error(t.backupTargetFaults[parsed]);
  const engine = await importEngine();
  const client = engine.createClient({ userAgent: "kubun-dashboard", transport });
  const cron = (form.get("schedule") as string).trim();
  if (!engine.isValidSchedule(cron, clock.now())) throw new Error(t.invalidBackupSchedule);

  const { url: location, credentials } = parsed;
  const typed = (form.get("password") as string).trim();
  const passwords = typed === "" ? [] : [new TextEncoder().encode(typed).toBase64()];
  const history = await engine.readTargetHistory(client);
  const secret = await engine.planTargetSecret(client, history, { location, credentials, passwords, random });
  if (secret.refusal) throw new Error(t.backupPasswordRefusals[secret.refusal]);
  const before = await engine.findSchedule(client, defaultScheduleName);
  const isOwn: IsStarted = ({ spec }) => spec.scheduleName === defaultScheduleName && spec.target.location === location;

  let savedSecret: unknown;
  const act = async (): Promise<void> => {
    // The dialog stays open after a failure, and a second write of the Secret would conflict with the first.
    savedSecret ??= await secret.save();
    const spec = { schedule: cron, suspend: false, target: { location, secretName: secret.name } };
    const schedule = await engine.saveSchedule(client, defaultScheduleName, spec, before);
    if (before === undefined && !history.finished.some(isOwn)) return onStarted(isOwn);
    const { uid } = (await engine.startScheduledBackup(client, defaultScheduleName, schedule.spec.target)).metadata;
    onStarted(({ metadata }) => metadata.uid === uid);
  };
  const password = secret.passwordToKeep && new TextDecoder().decode(Uint8Array.fromBase64(secret.passwordToKeep));
  showConfirmation({
    title: t.backUpPrompt(location),
    text: `${t.scheduleEffect(cron)} ${t.backUpText}`,
    details: (
      <>
        {before && before.spec.target.location !== location && <p>{t.scheduleReplaced(before.spec.target.location)}</p>}
        {(password ?? typed) && <KeepPassword generated={password} />}
      </>
    ),
    verb: t.backUpNow,
    act,
  });
}

function KeepPassword({ generated }: { readonly generated: string | undefined }): JSX.Element {
  return (
    <>
      <Notice tone="busy">{t.keepBackupPassword}</Notice>
      {generated && (
        <div class="actions">
          <CopyableCommand text={generated} />
          <a
            class="button"
            download="kubun-backup-password.txt"
            href={`data:text/plain,${encodeURIComponent(generated)}`}
          >
            <Icon name="download" />
            {t.download}
          </a>
        </div>
      )}
      <label class="risk">
        <input type="checkbox" required />
        {t.backupPasswordKept}
      </label>
    </>
  );
}
