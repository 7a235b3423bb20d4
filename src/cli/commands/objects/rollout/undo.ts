import { resourceReferences } from "#api/client/index.ts";
import { findDeletedPodDependencies, type PodDependency } from "#api/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { cloneJson } from "#lib/base/index.ts";
import {
  deploymentFlags,
  findRevision,
  forEachDeployment,
  listRevisions,
  pausedMessage,
  revisionAnnotation,
} from "./deployments.ts";

const syntax = defineCommand("undo <deployment...>", "roll back to the previous revision")
  .with(deploymentFlags)
  .option("--to-revision <number>", "roll back to this revision instead")
  .examples("agent rollout undo deploy/web", "agent rollout undo deploy/web --to-revision 1");

type Options = OptionsOf<typeof syntax>;

export const rolloutUndoCommand = syntax.runs(rolloutUndo);

const { deployments } = resourceReferences;

async function rolloutUndo(io: Io, words: readonly string[], options: Options): Promise<void> {
  const wanted = options.toRevision === undefined ? 0 : parseIntegerFlag("--to-revision", options.toRevision);
  await forEachDeployment(io, words, options, async (session, name) => {
    const deployment = await session.client.get(deployments, name);
    if (deployment.spec?.paused) {
      throw new UsageError(pausedMessage(name));
    }
    const revisions = await listRevisions(session.client, deployment);
    const present = Number(deployment.metadata.annotations?.[revisionAnnotation] ?? 0);
    const target = findRevision(revisions, present, wanted, name.name);
    if (target.revision === present) {
      io.out(`deployment.apps/${name.name} skipped rollback (current template already matches revision ${present})\n`);
      return;
    }
    const template = cloneJson(target.replicaSet.spec?.template ?? {});
    delete template.metadata?.labels?.["pod-template-hash"];
    const catalogue = await session.catalogue();
    const get = (source: PodDependency) =>
      session.client.get(catalogue.forKind("v1", source.kind), { name: source.name, namespace: name.namespace });
    const deleted = template.spec ? await findDeletedPodDependencies(template.spec, get) : [];
    if (deleted.length > 0) {
      throw new UsageError(
        `cannot roll back to revision ${target.revision}, because it needs objects that were deleted: ` +
          `${deleted.join(", ")}. Deploy the earlier configuration instead.`,
      );
    }
    const patch = [{ op: "replace", path: "/spec/template", value: template }];
    await session.client.patch(deployments, name, patch, { type: "json" });
    io.out(`deployment.apps/${name.name} rolled back\n`);
  });
}
