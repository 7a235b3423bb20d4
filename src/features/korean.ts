/** The Korean texts of all features. The dashboard downloads them only when a user chooses Korean. */
import { alertProblemsKorean } from "./alerts/problems/ko.ts";
import { alertKorean } from "./alerts/ui/ko.ts";
import { applicationKorean } from "./applications/ui/ko.ts";
import { autoscalerProblemsKorean } from "./autoscaler/problems/ko.ts";
import { backupProblemsKorean } from "./backup/problems/ko.ts";
import { backupKorean } from "./backup/ui/ko.ts";
import { composeKorean } from "./compose/ui/ko.ts";
import { healthProblemsKorean } from "./health/problems/ko.ts";
import { ingressProblemsKorean } from "./ingress/problems/ko.ts";
import { ingressKorean } from "./ingress/ui/ko.ts";
import { userKorean } from "./users/ui/ko.ts";
import { volumeProblemsKorean } from "./volumes/problems/ko.ts";
import { volumeKorean } from "./volumes/ui/ko.ts";

export const featureKorean = {
  ...alertKorean,
  ...applicationKorean,
  ...backupKorean,
  ...composeKorean,
  ...ingressKorean,
  ...userKorean,
  ...volumeKorean,
};

export const featureProblemsKorean = {
  ...alertProblemsKorean,
  ...autoscalerProblemsKorean,
  ...backupProblemsKorean,
  ...healthProblemsKorean,
  ...ingressProblemsKorean,
  ...volumeProblemsKorean,
};
