import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createServiceAccountCommand = defineCommand("serviceaccount <name>", "create a ServiceAccount")
  .alias("sa")
  .with(createFlags)
  .examples("agent create serviceaccount ci")
  .runs("non-destructive", async (io, name, options) => {
    await createObject(io, options, { object: { apiVersion: "v1", kind: "ServiceAccount", metadata: { name } } });
  });
