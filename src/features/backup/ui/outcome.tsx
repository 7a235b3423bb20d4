import type { JSX } from "preact";
import { Notice, ObjectLink } from "#dashboard/browser/components/index.ts";
import { hrefOf, t } from "#dashboard/browser/state/index.ts";
import { hasBackupSucceeded, isBackupComplete, isBackupFinished } from "../api/backups.ts";
import type { Backup } from "../api/kinds/backup.ts";
import { isResticMissing } from "../api/restic-missing.ts";

const tones = { Running: "idle", Completed: "good", Incomplete: "busy", Failed: "bad" } as const;

/** Shows how a backup has ended, and why. `backup` is undefined until the schedule has created it. */
export function BackupOutcome({ backup }: { readonly backup: Backup | undefined }): JSX.Element {
  const outcome = outcomeOf(backup);
  const { message, errors = [] } = backup?.status ?? {};
  return (
    <Notice tone={tones[outcome]}>
      <strong>{t.backupOutcomes[outcome]}</strong>
      {outcome === "Running" && message && <p lang="en">{message}</p>}
      {errors.some(isResticMissing) && <p>{t.resticMissing}</p>}
      {errors.map((error) => (
        <p lang="en">{error}</p>
      ))}
      {outcome === "Incomplete" && (
        <p>
          <a href={hrefOf({ page: "feature", name: "volumes" })}>{t.localVolumes}</a>
        </p>
      )}
      {backup && (
        <p>
          <ObjectLink to={{ kind: "Backup", apiVersion: "kubun.dev/v1alpha1", name: backup.metadata.name }} />
        </p>
      )}
    </Notice>
  );
}

function outcomeOf(backup: Backup | undefined): keyof typeof tones {
  if (backup === undefined || !isBackupFinished(backup)) return "Running";
  if (!hasBackupSucceeded(backup)) return "Failed";
  return isBackupComplete(backup) ? "Completed" : "Incomplete";
}
