import { type KubeObject, podSpecOf, podSpecPatch } from "#api/index.ts";
import { objectsToPatch, patchSelectedObjects } from "#cli/changes/change-objects.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { setFlags } from "../flags.ts";

export const setServiceAccountCommand = defineCommand(
  "serviceaccount <resource...>",
  "change a workload's ServiceAccount",
)
  .alias("sa")
  .usage("TYPE NAME SERVICEACCOUNT [flags]")
  .with(setFlags)
  .examples("agent set serviceaccount deploy/web reader")
  .runs("destructive", async (io, words, options) => {
    const decide = (object: KubeObject) => {
      if (!podSpecOf(object)) throw new UsageError(`a ${object.kind} has no pods; specify a workload`);
      return { patch: podSpecPatch(object, { serviceAccountName: words.at(-1) }), outcome: "serviceaccount updated" };
    };

    const session = await openSession(io, options);
    const objects = await objectsToPatch(io, session, words.slice(0, -1), options);
    await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-set", decide });
  });
