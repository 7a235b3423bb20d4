import { patchSelectedObjects, objectsToPatch } from "../../changes/change-objects.ts";
import { changeTaints, parseTaints } from "../../changes/taints.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { mutationOutputFlags } from "./flags.ts";

const syntax = defineCommand("taint [resource...]", "add and remove node taints")
  .usage("node NAME KEY[=VALUE]:EFFECT... KEY[:EFFECT]-... [flags]")
  .option("--overwrite", "overwrite existing taints")
  .option("--all", "select all nodes")
  .with(mutationOutputFlags)
  .examples("agent taint node n1 gpu=yes:NoSchedule", "agent taint node n1 gpu-");

type Options = OptionsOf<typeof syntax, "all">;

export const taintCommand = syntax.runs("destructive", taint);

async function taint(io: Io, words: readonly string[], options: Options): Promise<void> {
  const { targets, ...changes } = parseTaints(words);
  const session = await openSession(io, options);
  const objects = await objectsToPatch(io, session, targets, options);
  const other = objects.find(({ resource }) => resource.plural !== "nodes");
  if (other) throw new UsageError(`only nodes have taints, not ${other.resource.plural}`);
  await patchSelectedObjects(io, session, {
    objects,
    options,
    manager: "kubectl-taint",
    decide: (node) => changeTaints(node, changes, options.overwrite),
  });
}
