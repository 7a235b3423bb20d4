/** Formats releases and their changes for a terminal. Their texts are untrusted. */
import { formatTable, oneLine } from "#cli/output/index.ts";
import type { Session } from "#cli/connection/index.ts";
import { hiddenValue, type Release, type ReleaseChange, shortCommit } from "../api/index.ts";

export function formatReleaseHistory(history: readonly Release[]): string {
  const rows = history.map((release) => {
    const { number, time, user, commit = "-", status, mixed } = release;
    return [
      String(number),
      time,
      user,
      shortCommit(commit),
      mixed ? `${status} (mixed)` : status,
      summaryOf(release),
    ].map(oneLine);
  });
  return formatTable(["RELEASE", "TIME", "USER", "COMMIT", "STATUS", "DESCRIPTION"], rows);
}

function summaryOf({ message, rollbackTo, keptVariables, subject, changes }: Release): string {
  if (message !== undefined) return message;
  if (rollbackTo !== undefined) return `rollback to ${rollbackTo}${keptVariables ? ", with newer variables" : ""}`;
  const ofWorkloads = changes.filter(({ kind }) => /Deployment|DaemonSet|Job/.test(kind));
  const byAction = Map.groupBy(ofWorkloads.length > 0 ? ofWorkloads : changes, ({ action }) => action);
  const actions = Array.from(byAction, ([action, all]) => `${action} ${all.map(({ name }) => name).join(", ")}`);
  return (actions.join("; ") || "no changes") + (subject ? ` (${subject})` : "");
}

const signs = { create: "+", update: "~", delete: "-" };

export function formatReleaseChanges(changes: readonly ReleaseChange[]): string {
  const lines = changes.flatMap(({ kind, name, action, restarts, fields }) => [
    oneLine(`${signs[action]} ${kind}/${name}${restarts ? " (restarts)" : ""}`),
    ...fields.map((field) => `    ${oneLine(formatField(field))}`),
  ]);
  return `${lines.join("\n") || "No changes."}\n`;
}

function formatField({ path, from, to }: ReleaseChange["fields"][number]): string {
  if (to === undefined) return `${path}: removed`;
  if (to === hiddenValue) return `${path}: ${from === undefined ? "added" : "changed"}`;
  return `${path}: ${from === undefined ? "" : `${from} -> `}${to}`.replaceAll(/(sha256:\w{12})\w+/g, "$1");
}

/** Names the application and its cluster, so that the user notices a wrong kubeconfig. */
export const describeReleaseTarget = (name: string, session: Session): string =>
  `${name} (namespace ${session.namespace} on ${session.upstream?.current ?? session.server})`;
