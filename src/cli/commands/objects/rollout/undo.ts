import { findDeletedPodDependencies, type PodDependency } from "#api/index.ts";
import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { lastAppliedAnnotationKey } from "#cli/changes/apply-object.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { printWarning } from "#cli/terminal/progress.ts";
import { cloneJson } from "#lib/base/index.ts";
import { changeCauseAnnotation } from "#api/application/index.ts";
import { findRevision, forEachWorkload, listRevisions, throwIfPaused, workloadFlags } from "./workloads.ts";

const syntax = defineCommand("undo [workload...]", "roll back to the previous revision")
  .with(workloadFlags)
  .option("--to-revision <number>", "roll back to this revision instead")
  .examples("agent rollout undo deploy/web", "agent rollout undo deploy/web --to-revision 1");

type Options = OptionsOf<typeof syntax>;

export const rolloutUndoCommand = syntax.runs("destructive", rolloutUndo);

async function rolloutUndo(io: Io, words: readonly string[], options: Options): Promise<void> {
  const wanted = options.toRevision === undefined ? 0 : parseIntegerFlag("--to-revision", options.toRevision);
  await forEachWorkload(io, words, options, async (session, { resource, name, kind }) => {
    const workload = await session.client.get(resource, name);
    if (workload.metadata.annotations?.[lastAppliedAnnotationKey])
      printWarning(
        io,
        `resource ${resource.plural}/${name.name} was previously managed with apply; also revert its manifest, or the next apply undoes this rollback`,
      );
    throwIfPaused(workload);
    const revisions = await listRevisions(session.client, workload);
    const present = revisions.at(-1)?.revision;
    const target = findRevision(revisions, wanted, { kind, name });
    if (target.revision === present) {
      io.out(`${kind}.apps/${name.name} skipped rollback (current template already matches revision ${present})\n`);
      return;
    }
    const template = cloneJson(target.template);
    delete template.metadata?.labels?.["pod-template-hash"];
    const catalogue = await session.catalogue();
    const get = (source: PodDependency) =>
      session.client.get(catalogue.forKind("v1", source.kind), { name: source.name, namespace: name.namespace });
    const warn = (dependency: string) =>
      io.error(`Warning: you may not check whether the ${dependency} still exists\n`);
    const deleted = template.spec ? await findDeletedPodDependencies(template.spec, get, warn) : [];
    if (deleted.length > 0) {
      throw new UsageError(
        `cannot roll back to revision ${target.revision}, because it needs objects that were deleted: ` +
          `${deleted.join(", ")}. Deploy the earlier configuration instead.`,
      );
    }
    // Otherwise the controller would copy the undone revision's cause to the restored one.
    const annotations = { ...workload.metadata.annotations, [changeCauseAnnotation]: target.cause };
    const patch = [
      { op: "replace", path: "/spec/template", value: template },
      { op: "add", path: "/metadata/annotations", value: annotations },
    ];
    await session.client.patch(resource, name, patch, { type: "json", fieldManager: "kubectl" });
    io.out(`${kind}.apps/${name.name} rolled back\n`);
  });
}
