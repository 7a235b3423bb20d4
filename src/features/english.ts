/** The English dashboard texts of all features. */
import { alertEnglish } from "./alerts/ui/en.ts";
import { applicationEnglish } from "./applications/ui/en.ts";
import { backupEnglish } from "./backup/ui/en.ts";
import { composeEnglish } from "./compose/ui/en.ts";
import { ingressEnglish } from "./ingress/ui/en.ts";
import { userEnglish } from "./users/ui/en.ts";
import { volumeEnglish } from "./volumes/ui/en.ts";

export const featureEnglish = {
  ...alertEnglish,
  ...applicationEnglish,
  ...backupEnglish,
  ...composeEnglish,
  ...ingressEnglish,
  ...userEnglish,
  ...volumeEnglish,
};
