/** The dashboard texts of the core and of all features. */
import { coreEnglish } from "#dashboard/languages/en.ts";
import type { Translations } from "#dashboard/languages/index.ts";
import { alertEnglish } from "#features/alerts/ui/en.ts";
import { applicationEnglish } from "#features/applications/ui/en.ts";
import { backupEnglish } from "#features/backup/ui/en.ts";
import { ingressEnglish } from "#features/ingress/ui/en.ts";
import { monitoringEnglish } from "#features/monitoring/ui/en.ts";
import { userEnglish } from "#features/users/ui/en.ts";
import { volumeEnglish } from "#features/volumes/ui/en.ts";

export const translations: Translations = {
  en: {
    ...alertEnglish,
    ...applicationEnglish,
    ...backupEnglish,
    ...ingressEnglish,
    ...monitoringEnglish,
    ...userEnglish,
    ...volumeEnglish,
    ...coreEnglish,
  },
  ko: async () => (await import("./korean.ts")).korean,
};
