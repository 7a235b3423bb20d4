import { type FeaturePage, lazy } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";

export const volumePages: readonly FeaturePage[] = [
  {
    pageRef: { page: "feature", name: "volumes" },
    section: "storage",
    title: () => t.localVolumes,
    icon: "storage",
    needs: { verb: "list", resource: "persistentvolumes" },
    Content: lazy(async () => (await import("./volumes.tsx")).Volumes),
    Item: lazy(async () => (await import("./restore.tsx")).RestoreVolumePage),
  },
];

export { askToUndelete } from "./undelete/ask.ts";
