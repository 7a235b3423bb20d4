/** The Korean texts. The dashboard downloads them only when a user chooses Korean. */
import type { ProblemText } from "#api/problems/index.ts";
import type { ProblemCode } from "#cmd/agent/problems.ts";
import type { Texts } from "#dashboard/languages/index.ts";
import { componentProblemsKorean, coreKorean } from "#dashboard/languages/ko.ts";
import { alertProblemsKorean } from "#features/alerts/problems/ko.ts";
import { alertKorean } from "#features/alerts/ui/ko.ts";
import { applicationKorean } from "#features/applications/ui/ko.ts";
import { autoscalerProblemsKorean } from "#features/autoscaler/problems/ko.ts";
import { backupProblemsKorean } from "#features/backup/problems/ko.ts";
import { backupKorean } from "#features/backup/ui/ko.ts";
import { composeProblemsKorean } from "#features/compose/problems/ko.ts";
import { healthProblemsKorean } from "#features/health/problems/ko.ts";
import { ingressProblemsKorean } from "#features/ingress/problems/ko.ts";
import { ingressKorean } from "#features/ingress/ui/ko.ts";
import { migrationProblemsKorean } from "#features/migration/problems/ko.ts";
import { monitoringProblemsKorean } from "#features/monitoring/problems/ko.ts";
import { monitoringKorean } from "#features/monitoring/ui/ko.ts";
import { userKorean } from "#features/users/ui/ko.ts";
import { replicationProblemsKorean } from "#features/replication/problems/ko.ts";
import { volumeProblemsKorean } from "#features/volumes/problems/ko.ts";
import { volumeKorean } from "#features/volumes/ui/ko.ts";

export const korean: Texts = {
  ...alertKorean,
  ...applicationKorean,
  ...backupKorean,
  ...ingressKorean,
  ...monitoringKorean,
  ...userKorean,
  ...volumeKorean,
  ...coreKorean,
  problemTexts: {
    ...componentProblemsKorean,
    ...alertProblemsKorean,
    ...autoscalerProblemsKorean,
    ...backupProblemsKorean,
    ...composeProblemsKorean,
    ...healthProblemsKorean,
    ...ingressProblemsKorean,
    ...migrationProblemsKorean,
    ...monitoringProblemsKorean,
    ...replicationProblemsKorean,
    ...volumeProblemsKorean,
  } satisfies Record<ProblemCode, ProblemText>,
};
