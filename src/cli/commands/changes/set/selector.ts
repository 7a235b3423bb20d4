import type { KubeObject } from "#api/index.ts";
import { parseLabels } from "#cli/arguments/lists.ts";
import { objectsToPatch, patchSelectedObjects } from "#cli/changes/change-objects.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { setFlags } from "../flags.ts";

export const setSelectorCommand = defineCommand("selector <resource...>", "replace a Service's selector")
  .usage("service NAME KEY=VALUE[,KEY=VALUE...] [flags]")
  .with(setFlags)
  .examples("agent set selector service web app=web,track=green")
  .runs("destructive", async (io, words, options) => {
    const patch = [{ op: "add", path: "/spec/selector", value: parseLabels("the selector", words.at(-1) ?? "") }];
    const decide = ({ kind }: KubeObject) => {
      if (kind !== "Service") throw new UsageError(`the selector of a ${kind} cannot be set; specify a Service`);
      return { patch, type: "json", outcome: "selector updated" } as const;
    };

    const session = await openSession(io, options);
    const objects = await objectsToPatch(io, session, words.slice(0, -1), options);
    await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-set", decide });
  });
