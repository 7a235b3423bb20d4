import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { kubunPermission, t } from "#dashboard/browser/state/index.ts";

export const backupPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "backups" },
    section: "storage",
    title: () => t.backups,
    icon: "history",
    needs: kubunPermission("list", "backups"),
    Content: lazy(async () => (await import("./backups.tsx")).Backups),
    Item: lazy(async () => (await import("./setup.tsx")).BackupSetupPage),
  },
];
