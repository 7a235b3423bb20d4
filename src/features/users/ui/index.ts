import { usersPath } from "#api/kubun/index.ts";
import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";

export const userPages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "users" },
    section: "cluster",
    title: () => t.users,
    icon: "users",
    needs: { verb: "get", path: usersPath },
    Content: lazy(async () => (await import("./users.tsx")).Users),
  },
];
