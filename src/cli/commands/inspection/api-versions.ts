import { groupVersion } from "#api/index.ts";
import { openSession } from "../../connection/session.ts";
import { defineCommand } from "../../program/syntax.ts";

export const apiVersionsCommand = defineCommand("api-versions", "list the API versions that the cluster serves")
  .kubectlConnected()
  .examples("agent api-versions")
  .runs("non-destructive", async (io, options) => {
    const { entries } = await (await openSession(io, options)).catalogue();
    for (const version of new Set(entries.map(groupVersion).toSorted())) io.out(`${version}\n`);
  });
