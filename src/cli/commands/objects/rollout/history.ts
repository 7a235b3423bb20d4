import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { podTemplateLines } from "#cli/describe/pod-spec.ts";
import { renderDescription } from "#cli/describe/text.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { findRevision, forEachWorkload, listRevisions, workloadFlags } from "./workloads.ts";

const syntax = defineCommand("history [workload...]", "list revisions")
  .with(workloadFlags)
  .option("--revision <number>", "show the pod template of this revision")
  .examples("agent rollout history deploy/web", "agent rollout history deploy/web --revision 2");

type Options = OptionsOf<typeof syntax>;

export const rolloutHistoryCommand = syntax.runs("non-destructive", rolloutHistory);

async function rolloutHistory(io: Io, words: readonly string[], options: Options): Promise<void> {
  const wanted = options.revision === undefined ? undefined : parseIntegerFlag("--revision", options.revision);
  await forEachWorkload(io, words, options, async (session, { resource, name, kind }) => {
    const workload = await session.client.get(resource, name);
    const revisions = await listRevisions(session.client, workload);
    if (wanted) {
      const { template } = findRevision(revisions, wanted, { kind, name });
      io.out(`${kind}.apps/${name.name} with revision #${wanted}\n`);
      io.out(renderDescription([["Pod Template", { type: "fields", lines: podTemplateLines(template) }]]));
      return;
    }
    const rows = revisions.map(({ revision, cause = "<none>" }) => [String(revision), cause]);
    io.out(`${kind}.apps/${name.name}\n${formatTable(["REVISION", "CHANGE-CAUSE"], rows)}`);
  });
}
