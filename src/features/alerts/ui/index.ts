import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";

export const alertPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "alerts" },
    section: "cluster",
    title: () => t.alerts,
    icon: "warning",
    Content: lazy(async () => (await import("./alerts.tsx")).Alerts),
  },
];
