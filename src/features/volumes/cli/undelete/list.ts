/** `agent undelete` without arguments. */
import { deletionRetentionAnnotation, parseDeletionRetention, retentionNamespace } from "#api/index.ts";
import type { Report } from "#cli/index.ts";
import { formatTable } from "#cli/output/index.ts";
import type { Deletions } from "../../api/undelete/deletions.ts";
import { deletionRowsOf } from "../../api/undelete/rows.ts";
import { formatMinute, shortIdOf } from "./deletions.ts";

export function listDeletions(deletions: Deletions, selected: string | undefined): Report {
  const data = deletionRowsOf(deletions)
    .filter(({ namespace }) => (selected ?? namespace) === namespace)
    .toSorted((a, b) => a.namespace.localeCompare(b.namespace));
  const rows = data.map(({ kind, namespace, name, id, deletionTime, expirationTime, state }) => [
    namespace,
    `${kind === "Namespace" ? "namespace" : "pvc"}/${name}`,
    state,
    formatMinute(deletionTime),
    expirationTime === undefined ? (state === "AwaitsStandby" ? "-" : "never") : formatMinute(expirationTime),
    shortIdOf(id),
  ]);
  const text = formatTable(["NAMESPACE", "NAME", "STATE", "DELETED", "EXPIRES", "ID"], rows);
  return { text: rows.length > 0 ? text : "No deleted claims or namespaces are kept.\n", data };
}

/** Returns a line if the setting is off or invalid. */
export function describeRetention({ liveNamespaces }: Deletions): string {
  const setting = liveNamespaces.get(retentionNamespace)?.metadata.annotations?.[deletionRetentionAnnotation];
  if (setting === undefined) return "";
  const where = `the annotation ${deletionRetentionAnnotation} of the namespace ${retentionNamespace}`;
  const retentionMs = parseDeletionRetention(setting);
  if (retentionMs === undefined)
    return `Warning: ${where} is ignored; write "off", or a duration such as 12h or 30d, up to 365d\n`;
  return retentionMs === 0 ? `New deletions cannot be undone, because ${where} turns that off.\n` : "";
}
