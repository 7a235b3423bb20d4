import type { KubeObject } from "#api/index.ts";
import { parseResourceList } from "#cli/arguments/lists.ts";
import { objectsToPatch, patchSelectedObjects } from "#cli/changes/change-objects.ts";
import { changeContainers, matchContainers } from "#cli/changes/pod-template.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { defineCommand } from "#cli/program/syntax.ts";
import { setFlags } from "../flags.ts";

export const setResourcesCommand = defineCommand("resources [resource...]", "change resource requests and limits")
  .optionWithDefault("-c, --containers <pattern>", "containers to change; * matches any text", "*")
  .option("--requests <list>", "requests, such as cpu=100m,memory=128Mi")
  .option("--limits <list>", "limits, such as memory=256Mi")
  .with(setFlags)
  .examples("agent set resources deploy/web --requests cpu=100m --limits memory=256Mi")
  .runs("destructive", async (io, words, options) => {
    const requests = options.requests && parseResourceList("--requests", options.requests);
    const limits = options.limits && parseResourceList("--limits", options.limits);
    if (!requests && !limits) throw new UsageError("specify --requests or --limits, as in --limits memory=256Mi");

    const decide = (object: KubeObject) => {
      const chosen = matchContainers(object, options.containers);
      return changeContainers(object, "resource requirements updated", (container) => {
        if (!chosen.includes(container)) return container;
        const resources = { ...container.resources };
        if (requests) resources.requests = { ...resources.requests, ...requests };
        if (limits) resources.limits = { ...resources.limits, ...limits };
        return { ...container, resources };
      });
    };

    const session = await openSession(io, options);
    const objects = await objectsToPatch(io, session, words, options);
    await patchSelectedObjects(io, session, { objects, options, manager: "kubectl-set", decide });
  });
