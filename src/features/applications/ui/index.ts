import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";
import type { PageRef } from "#dashboard/model/index.ts";
import type { Application } from "#api/application/index.ts";

export const applicationPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "applications" },
    section: "applications",
    title: () => t.applications,
    icon: "image",
    Content: lazy(async () => (await import("./list.tsx")).Applications),
    Item: lazy(async () => (await import("./page.tsx")).ApplicationPage),
  },
  {
    pageRef: { page: "feature", name: "timeline" },
    section: "applications",
    title: () => t.timeline,
    icon: "history",
    Content: lazy(async () => (await import("./monitoring.tsx")).TimelinePage),
  },
  {
    pageRef: { page: "feature", name: "compose" },
    section: "create",
    title: () => t.pasteCompose,
    icon: "image",
    Content: lazy(async () => (await import("./page.tsx")).PasteComposePage),
  },
];

export const ObjectMonitoring = lazy(async () => (await import("./monitoring.tsx")).ObjectMonitoring);
export const RecentProblems = lazy(async () => (await import("./monitoring.tsx")).RecentProblems);

export const deployApplication = async (application: Application, namespace: string): Promise<PageRef> =>
  (await import("./page.tsx")).deployNewApplication(application, namespace);
