/** What the setup form shares with the CLI. It needs all kinds, so scripts/dashboard.ts bundles it apart from the page. */
export { createClient } from "#api/client/index.ts";
export { findSchedule, isValidSchedule, saveSchedule, startScheduledBackup } from "../api/schedules.ts";
export { planTargetSecret, readTargetHistory } from "../api/target-secret.ts";
