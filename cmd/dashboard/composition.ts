/** The pages, views and problems that features add to the dashboard. */
import { problemCatalog } from "#cmd/agent/problems.ts";
import type { DashboardComposition } from "#dashboard/browser/state/composition.ts";
import { alertPages } from "#features/alerts/ui/index.ts";
import {
  applicationPages,
  deployApplication,
  ObjectMonitoring,
  RecentProblems,
} from "#features/applications/ui/index.ts";
import { backupPages } from "#features/backup/ui/index.ts";
import { ingressPages } from "#features/ingress/ui/index.ts";
import { ingressViews } from "#features/ingress/ui/views.ts";
import { userPages } from "#features/users/ui/index.ts";
import { askToUndelete, volumePages } from "#features/volumes/ui/index.ts";

export const composition: DashboardComposition = {
  pages: [...applicationPages, ...ingressPages, ...volumePages, ...backupPages, ...alertPages, ...userPages],
  views: new Map<string, unknown>(ingressViews),
  problemCatalog,
  ObjectMonitoring,
  RecentProblems,
  deployApplication,
  askToUndelete,
  searchLogs: async (...query) => (await import("#features/monitoring/ui/log-pages.ts")).searchLogs(...query),
};
