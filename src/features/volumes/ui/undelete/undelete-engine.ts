/** What an undelete shares with the CLI. It needs all kinds, so scripts/dashboard.ts bundles it apart from the page. */
export { createClient } from "#api/client/index.ts";
export { readSavedObjects } from "#api/client/saved-objects/index.ts";
export { isReason } from "#api/index.ts";
export { describeRestoredAccess } from "#features/backup/api/restore/access.ts";
export { readClaimUndeletion, undeleteClaim } from "../../api/undelete/claim.ts";
export { readSettledDeletions } from "../../api/undelete/deletions.ts";
export { planNamespaceUndeletion } from "../../api/undelete/namespace-plan.ts";
export { chooseDeletedNamespace, undeleteNamespace } from "../../api/undelete/namespace.ts";
export { planReplacement, replaceFiles } from "../../api/undelete/replace-files.ts";
