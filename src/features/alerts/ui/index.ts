import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { kubunPermission, t } from "#dashboard/browser/state/index.ts";

export const alertPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "alerts" },
    section: "cluster",
    title: () => t.alerts,
    icon: "warning",
    needs: kubunPermission("list", "alertreceivers"),
    Content: lazy(async () => (await import("./alerts.tsx")).Alerts),
  },
];
