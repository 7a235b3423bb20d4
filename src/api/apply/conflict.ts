/**
 * Builds the 409 error for an apply that changes other managers' fields: one cause per field, with upstream's messages.
 */
import { type ApiError, applyConflict } from "../meta/status.ts";
import { formatFieldSetPath } from "./field-set.ts";
import { managerIdOf, type ManagerIdentity } from "./owners.ts";
import type { FieldConflict } from "./ownership.ts";

export function conflictError(conflicts: readonly FieldConflict[]): ApiError {
  const causes = conflicts.map(({ owner, path }) => ({
    reason: "FieldManagerConflict",
    message: `conflict with ${describe(owner)}`,
    field: formatFieldSetPath(path),
  }));
  return applyConflict(causes, messageOf(conflicts));
}

function messageOf(conflicts: readonly FieldConflict[]): string {
  const [first] = conflicts;
  if (conflicts.length === 1) {
    return `Apply failed with 1 conflict: conflict with ${describe(first!.owner)}: ${formatFieldSetPath(first!.path)}`;
  }
  const byOwner = Map.groupBy(conflicts, ({ owner }) => managerIdOf(owner));
  const lines = [...byOwner.values()].flatMap((each) => [
    `conflicts with ${describe(each[0].owner)}:`,
    ...each.map(({ path }) => `- ${formatFieldSetPath(path)}`),
  ]);
  return `Apply failed with ${conflicts.length} conflicts: ${lines.join("\n")}`;
}

function describe({ manager, subresource, operation, apiVersion }: ManagerIdentity): string {
  const where = subresource === "" ? "" : ` with subresource ${JSON.stringify(subresource)}`;
  return JSON.stringify(manager) + where + (operation === "Update" ? ` using ${apiVersion}` : "");
}
