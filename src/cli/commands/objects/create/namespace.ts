import type { Draft } from "#api/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { defineCommand } from "#cli/program/syntax.ts";

export const createNamespaceCommand = defineCommand("namespace <name>", "create a namespace")
  .alias("ns")
  .with(createFlags)
  .examples("agent create namespace shop")
  .runs("non-destructive", async (io, name, options) => {
    const object: Draft<Namespace> = { apiVersion: "v1", kind: "Namespace", metadata: { name }, spec: {}, status: {} };
    await createObject(io, options, { object });
  });
