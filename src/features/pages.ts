/** The dashboard pages of all features, in menu order. */
import type { FeaturePage } from "#dashboard/browser/shell/feature-page.ts";
import { alertPages } from "./alerts/ui/index.ts";
import { applicationPages } from "./applications/ui/index.ts";
import { backupPages } from "./backup/ui/index.ts";
import { ingressPages } from "./ingress/ui/index.ts";
import { userPages } from "./users/ui/index.ts";
import { volumePages } from "./volumes/ui/index.ts";

export const featurePages: readonly FeaturePage[] = [
  ...applicationPages,
  ...ingressPages,
  ...volumePages,
  ...backupPages,
  ...alertPages,
  ...userPages,
];
