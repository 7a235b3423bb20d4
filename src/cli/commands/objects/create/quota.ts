import { parseList, parseResourceList } from "#cli/arguments/lists.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createQuotaCommand = defineCommand("quota <name>", "create a ResourceQuota")
  .alias("resourcequota")
  .option("--hard <list>", "limits, such as cpu=2,memory=4Gi,pods=10")
  .option("--scopes <list>", "count only objects in these scopes, such as BestEffort")
  .with(createFlags)
  .examples("agent create quota team --hard cpu=2,memory=4Gi,pods=10")
  .runs("non-destructive", async (io, name, options) => {
    const { hard, scopes } = options;
    const spec = {
      ...(hard && { hard: parseResourceList("--hard", hard) }),
      ...(scopes && { scopes: parseList([scopes]) }),
    };
    await createObject(io, options, {
      object: { apiVersion: "v1", kind: "ResourceQuota", metadata: { name }, spec, status: {} },
    });
  });
