import type { FeaturePage } from "#dashboard/browser/components/index.ts";
import { listPageRefOf, t } from "#dashboard/browser/state/index.ts";
import { hostClaimResource } from "./resources.ts";

export const ingressPages: readonly FeaturePage[] = [
  { pageRef: listPageRefOf(hostClaimResource), section: "advanced", title: () => t.hostClaims, icon: "ingresses" },
];
