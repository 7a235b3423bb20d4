/** The Backups page, which shows the same information as `agent backup list`. */
import { useMemo } from "preact/hooks";
import {
  Age,
  showConfirmation,
  Button,
  Card,
  type Column,
  Notice,
  ObjectLink,
  Page,
  StatusBadge,
  Table,
} from "#dashboard/browser/components/index.ts";
import { kubunPermission, hrefOf, isViewingHistory, request, t, useList } from "#dashboard/browser/state/index.ts";
import type { StatusTone } from "#dashboard/model/index.ts";
import { formatBinaryBytes } from "#lib/base/index.ts";
import {
  finishedBackups,
  hasBackupSucceeded,
  isBackupFinished,
  isVerificationPending,
  backupSequenceOf,
  backupStateOf,
  backupTimeOf,
  verificationStateOf,
} from "../api/backups.ts";
import type { Backup, BackupSchedule } from "../api/kinds/backup.ts";
import type { DamagedRepository } from "../api/kinds/damaged-repository.ts";
import { backupProblemSources } from "../problems/state.ts";
import { BackupOutcome } from "./outcome.tsx";

const tones = {
  Waiting: "idle",
  Running: "busy",
  Completed: "good",
  Incomplete: "bad",
  PartiallyFailed: "bad",
  Failed: "bad",
  CopyLost: "bad",
  Lost: "bad",
  Deleting: "idle",
} as const satisfies Record<string, StatusTone>;

export function Backups() {
  const backups = useList<Backup>(backupProblemSources.backups.path);
  const schedules = useList<BackupSchedule>(backupProblemSources.backupSchedules.path);
  const damaged = useList<DamagedRepository>(backupProblemSources.damagedRepositories.path);
  const scheduleColumns = useMemo(columnsOfSchedules, []);
  const backupColumns = useMemo(columnsOfBackups, []);
  const [newest] = finishedBackups(backups.items);
  const needsSetup = schedules.isComplete && !schedules.items.some(({ status }) => status?.lastSuccessfulTime);
  const actions = !isViewingHistory.value && (
    <>
      {backups.items.some(({ status }) => status?.volumes?.length) && (
        <Button
          icon="rollback"
          needs={kubunPermission("create", "restores")}
          href={hrefOf({ page: "feature", name: "volumes" })}
        >
          {t.restoreFromBackup}
        </Button>
      )}
      {needsSetup && (
        <Button
          look="primary"
          icon="create"
          needs={kubunPermission("create", "backupschedules")}
          href={hrefOf({ page: "feature", name: "backups", path: ["setup"] })}
        >
          {t.setUpBackups}
        </Button>
      )}
    </>
  );
  return (
    <Page title={t.backups} actions={actions}>
      {newest && !hasBackupSucceeded(newest) && <BackupOutcome backup={newest} />}
      {damaged.items.map(({ metadata, spec }) => (
        <Notice key={metadata.uid} tone="bad">
          {(spec.error ? t.repositoryDamaged : t.repositoryLostData)(spec.name, spec.location)}
        </Notice>
      ))}
      <Card title={t.backupSchedules}>
        <Table
          label={t.backupSchedules}
          columns={scheduleColumns}
          rows={schedules.items}
          keyOf={({ metadata }) => metadata.uid}
          state={schedules}
          empty={t.noBackups}
          actionsOf={(schedule) =>
            !isViewingHistory.value && (
              <Button
                look="quiet"
                icon="storage"
                label={t.backUpNow}
                needs={kubunPermission("create", "backups")}
                onClick={() => askToBackUp(schedule)}
              />
            )
          }
        />
      </Card>
      <Card title={t.backups}>
        <Table
          label={t.backups}
          columns={backupColumns}
          rows={backups.items}
          sortBy={2}
          keyOf={({ metadata }) => metadata.uid}
          state={backups}
          actionsOf={(backup) =>
            !isViewingHistory.value &&
            isBackupFinished(backup) &&
            !isVerificationPending(backup) && (
              <Button
                look="quiet"
                icon="check"
                label={t.verify}
                needs={kubunPermission("patch", "backups")}
                onClick={() => askToVerify(backup)}
              />
            )
          }
        />
      </Card>
    </Page>
  );
}

const nameColumn = (kind: string): Column<Backup | BackupSchedule> => ({
  title: t.name,
  width: 2,
  isEssential: true,
  value: ({ metadata }) => metadata.name,
  cell: ({ metadata }) => <ObjectLink to={{ kind, apiVersion: "kubun.dev/v1alpha1", name: metadata.name }} />,
});

const locationColumn = (): Column<Backup | BackupSchedule> => ({
  title: t.location,
  width: 2,
  value: ({ spec }) => spec.target.location,
});

const columnsOfSchedules = (): readonly Column<BackupSchedule>[] => [
  nameColumn("BackupSchedule"),
  {
    title: t.backupTimes,
    width: 1,
    isEssential: true,
    value: ({ spec }) => (spec.suspend ? t.backupSuspended : spec.schedule),
  },
  {
    title: t.lastBackup,
    width: 150,
    value: ({ status }) => status?.lastSuccessfulTime,
    cell: ({ status }) => <Age time={status?.lastSuccessfulTime} />,
  },
  locationColumn(),
];

const columnsOfBackups = (): readonly Column<Backup>[] => [
  nameColumn("Backup"),
  {
    title: t.status,
    width: 140,
    isEssential: true,
    value: backupStateOf,
    cell: (backup) =>
      isVerificationPending(backup) && !backup.spec.discard ? (
        <StatusBadge tone="busy">{t.verifying}</StatusBadge>
      ) : (
        <StatusBadge tone={tones[backupStateOf(backup)]}>{t.backupStates[backupStateOf(backup)]}</StatusBadge>
      ),
  },
  {
    title: t.age,
    width: 80,
    isEssential: true,
    isDescending: true,
    value: backupSequenceOf,
    cell: (backup) => <Age time={backupTimeOf(backup)} />,
  },
  { title: t.localVolumes, width: 130, value: ({ status }) => status?.volumes?.length },
  {
    title: t.backupSkipped,
    width: 1,
    value: ({ status }) =>
      status?.skipped?.flatMap(({ source, reason }) => (reason === "Special" ? [] : [source])).join(", "),
  },
  {
    title: t.backupSize,
    width: 100,
    value: ({ status }) => status?.sizeBytes,
    cell: ({ status }) => status?.sizeBytes !== undefined && formatBinaryBytes(status.sizeBytes),
  },
  {
    title: t.verified,
    width: 110,
    value: ({ status }) => status?.verification?.time,
    cell: (backup) => {
      const state = verificationStateOf(backup);
      if (state === "Failed") return <StatusBadge tone="bad">{t.backupStates.Failed}</StatusBadge>;
      if (state === "Unknown") return <StatusBadge tone="idle">{t.verificationUnknown}</StatusBadge>;
      return <Age time={backup.status?.verification?.time} />;
    },
  },
  locationColumn(),
];

function askToBackUp({ metadata, spec: { target } }: BackupSchedule): void {
  const act = async () => {
    const backup = {
      apiVersion: "kubun.dev/v1alpha1",
      kind: "Backup",
      metadata: { generateName: `${metadata.name}-` },
    };
    await request(backupProblemSources.backups.path, {
      method: "POST",
      body: { ...backup, spec: { target, scheduleName: metadata.name } },
    });
    return t.workBegun;
  };
  showConfirmation({ title: t.backUpPrompt(target.location), text: t.backUpText, verb: t.backUpNow, act });
}

function askToVerify({ metadata }: Backup): void {
  const act = async () => {
    const body = { spec: { verificationRequest: new Date().toISOString() } };
    await request(`${backupProblemSources.backups.path}/${metadata.name}`, {
      method: "PATCH",
      body,
      contentType: "application/merge-patch+json",
    });
    return t.workBegun;
  };
  showConfirmation({ title: t.verifyPrompt(metadata.name), text: t.verifyText, verb: t.verify, act });
}
