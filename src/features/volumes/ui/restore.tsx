/** Restores a claim from a backup, like `agent volume restore`. The page is at `volumes/NAMESPACE/CLAIM`. */
import { useState } from "preact/hooks";
import { isBoundTo, isLocalVolume, isNodeReady, localVolumeNodeOf } from "#api/index.ts";
import { coreProblemSources } from "#api/problems/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import {
  Button,
  DescriptionList,
  ErrorNotice,
  formatDateTime,
  FormField,
  Loading,
  Notice,
  ObjectLink,
  Page,
  useAsyncAction,
} from "#dashboard/browser/components/index.ts";
import { isViewingHistory, requestJson, t, useList, useObjects } from "#dashboard/browser/state/index.ts";
import { type FeaturePageRef, isNamespace, wellKnownResources } from "#dashboard/model/index.ts";
import {
  type Backup,
  backupTimeOf,
  finishedBackups,
  isBackupDamaged,
  isRestoreFinished,
  latestCopyOf,
  latestVolumeCopies,
  type Restore,
  savedVolumeOf,
} from "#features/backup/api/index.ts";
import { planVolumeRestore } from "#features/backup/api/volume-restore.ts";
import { backupProblemSources } from "#features/backup/problems/index.ts";

export function RestoreVolumePage({ pageRef: { path = [] } }: { readonly pageRef: FeaturePageRef }) {
  const [namespace = "", name] = path;
  if (!name || !isNamespace(namespace)) return <Page title={t.notFound}>{t.noSuchPage}</Page>;
  return (
    <Page title={name} above={`${t.restoreFromBackup} · ${namespace}`}>
      <RestoreForm namespace={namespace} name={name} />
    </Page>
  );
}

function RestoreForm({ namespace, name }: { readonly namespace: string; readonly name: string }) {
  const claims = useObjects(wellKnownResources.persistentVolumeClaims, { namespace });
  const pods = useObjects(wellKnownResources.pods, { namespace });
  const nodes = useObjects(wellKnownResources.nodes);
  const volumes = useList<PersistentVolume>(coreProblemSources.persistentVolumes.path);
  const backups = useList<Backup>(backupProblemSources.backups.path);
  const restores = useList<Restore>(backupProblemSources.restores.path);
  const [chosen, setChosen] = useState("");
  const [followed, setFollowed] = useState<Restore | undefined>(undefined);
  const { run, isBusy, error } = useAsyncAction();
  const pending = [claims, pods, nodes, volumes, backups, restores].find((list) => !list.isComplete || list.error);
  if (pending) return pending.error ? <ErrorNotice error={pending.error} /> : <Loading />;

  const claim = claims.items.find(({ metadata }) => metadata.name === name);
  const boundName = claim?.spec?.volumeName ?? "";
  // Follow a restore that is already running, instead of offering a second one.
  const running = restores.items.find(
    (each) => !isRestoreFinished(each) && each.spec.volumes?.some(({ volumeName }) => volumeName === boundName),
  );
  if (running && !followed) setFollowed(running);
  const restore = restores.items.find(({ metadata }) => metadata.uid === followed?.metadata.uid) ?? followed ?? running;
  if (restore) return <RestoreProgress restore={restore} />;

  const volume = volumes.items.find(
    (each) => each.metadata.name === boundName && isBoundTo(each, claim!) && isLocalVolume(each),
  );
  const candidates = finishedBackups(backups.items).filter((each) => volume && savedVolumeOf(volume, each));
  const latest = volume && latestCopyOf(volume, latestVolumeCopies(candidates));
  const backup = candidates.find(({ metadata }) => metadata.name === chosen) ?? latest?.backup ?? candidates[0];
  if (!volume || !backup) return <Notice tone="idle">{t.nothingToRestore}</Notice>;

  // A newer backup must not replace the one that the user is looking at.
  if (chosen !== backup.metadata.name) setChosen(backup.metadata.name);

  const node = localVolumeNodeOf(volume);
  const isLost = !nodes.items.some((each) => each.metadata.name === node && isNodeReady(each));
  const { replaced, wanted, unsaved, barePod } = planVolumeRestore({
    volume,
    backup,
    source: savedVolumeOf(volume, backup)!.name,
    changesNode: isLost,
    volumes: volumes.items,
    pods: pods.items,
  });
  const obstacle = unsaved ? t.restoreLacks(claimNameOf(unsaved)) : barePod && t.restoreLosesPod(barePod.metadata.name);
  const submit = (event: Event) => {
    event.preventDefault();
    const spec = { backupName: backup.metadata.name, volumes: wanted };
    const body = { apiVersion: "kubun.dev/v1alpha1", kind: "Restore", metadata: { generateName: "restore-" }, spec };
    run(async () =>
      setFollowed(await requestJson<Restore>(backupProblemSources.restores.path, { method: "POST", body })),
    );
  };
  return (
    <form class="card form narrow" onSubmit={submit}>
      <FormField label={t.backupToRestore} hint={`${backup.metadata.name} · ${backup.spec.target.location}`}>
        {(ids) => (
          <select
            {...ids}
            value={backup.metadata.name}
            onChange={({ currentTarget }) => setChosen(currentTarget.value)}
          >
            {candidates.map((each) => (
              <option value={each.metadata.name}>{formatDateTime(Date.parse(backupTimeOf(each)))}</option>
            ))}
          </select>
        )}
      </FormField>
      <DescriptionList
        items={[[t.volumeToOverwrite, replaced.map((each) => <p>{`${claimNameOf(each)} · ${each.metadata.name}`}</p>)]]}
      />
      <p>{t.restoreEffect(replaced.map(claimNameOf).join(", "))}</p>
      {isBackupDamaged(backup) && <Notice tone="busy">{t.restoreDamaged}</Notice>}
      {/* If the node returns, or the backup or a volume changes, the key clears the checkbox. */}
      <label class="risk" key={[isLost, ...[backup, ...replaced].map(({ metadata }) => metadata.uid)].join()}>
        <input type="checkbox" required />
        {isLost ? t.restoreNodeIsOff(node) : t.restoreNodeIsUp(node)}
      </label>
      <ErrorNotice error={obstacle ?? error} />
      <div class="actions">
        <Button look="danger" isDisabled={isBusy || obstacle !== undefined || isViewingHistory.value}>
          {t.restore}
        </Button>
      </div>
    </form>
  );
}

const claimNameOf = ({ spec }: PersistentVolume) => spec.claimRef!.name!;

function RestoreProgress({ restore: { metadata, status } }: { readonly restore: Restore }) {
  const { phase = "Pending", error, message, warnings = [] } = status ?? {};
  const outcome = phase === "Pending" ? "Restoring" : phase;
  return (
    <Notice tone={phase === "Succeeded" ? "good" : error ? "bad" : "idle"}>
      <strong>{t.restoreOutcomes[outcome]}</strong>
      {[error ?? message, ...warnings].map((text) => (
        <p lang="en">{text}</p>
      ))}
      <p>
        <ObjectLink to={{ kind: "Restore", apiVersion: "kubun.dev/v1alpha1", name: metadata.name }} />
      </p>
    </Notice>
  );
}
