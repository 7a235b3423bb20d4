import { resourceReferences } from "#api/client/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { podTemplateLines } from "#cli/describe/pod-spec.ts";
import { renderDescription } from "#cli/describe/text.ts";
import { UsageError } from "#cli/errors.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { deploymentFlags, forEachDeployment, listRevisions, missingRevisionMessage } from "./deployments.ts";

const syntax = defineCommand("history <deployment...>", "list revisions")
  .with(deploymentFlags)
  .option("--revision <number>", "show the pod template of this revision")
  .examples("agent rollout history deploy/web", "agent rollout history deploy/web --revision 2");

type Options = OptionsOf<typeof syntax>;

export const rolloutHistoryCommand = syntax.runs(rolloutHistory);

const { deployments } = resourceReferences;

const changeCause = "kubernetes.io/change-cause";

async function rolloutHistory(io: Io, words: readonly string[], options: Options): Promise<void> {
  const wanted = options.revision === undefined ? undefined : parseIntegerFlag("--revision", options.revision);
  await forEachDeployment(io, words, options, async (session, name) => {
    const deployment = await session.client.get(deployments, name);
    const revisions = await listRevisions(session.client, deployment);
    if (wanted !== undefined) {
      const found = revisions.find((each) => each.revision === wanted);
      if (!found) throw new UsageError(missingRevisionMessage(wanted, name.name));
      const template = found.replicaSet.spec?.template;
      io.out(`deployment.apps/${name.name} with revision #${wanted}\n`);
      io.out(renderDescription([["Pod Template", { type: "fields", lines: podTemplateLines(template) }]]));
      return;
    }
    const rows = revisions.map(({ revision, replicaSet }) => [
      String(revision),
      replicaSet.metadata.annotations?.[changeCause] ?? "<none>",
    ]);
    io.out(`deployment.apps/${name.name}\n${formatTable(["REVISION", "CHANGE-CAUSE"], rows)}`);
  });
}
