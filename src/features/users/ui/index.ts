import { lazy } from "#dashboard/browser/components/basics.tsx";
import type { FeaturePage } from "#dashboard/browser/shell/feature-page.ts";
import { t } from "#dashboard/browser/state/preferences.ts";

export const userPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "users" },
    section: "cluster",
    title: () => t.users,
    icon: "users",
    Content: lazy(async () => (await import("./users.tsx")).Users),
  },
];
