import { parseJson } from "#lib/base/index.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects, singularObjectName } from "../../arguments/targets.ts";
import { lastAppliedAnnotationKey } from "../../changes/apply-object.ts";
import { readObject } from "../../changes/change-objects.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatData } from "../../output/format.ts";
import { defineCommand } from "../../program/syntax.ts";

export const viewLastAppliedCommand = defineCommand(
  "view-last-applied [resource...]",
  "print the manifest that was applied last",
)
  .with(manifestFlags)
  .outputs("yaml", "json")
  .kubectlConnected()
  .examples("agent apply view-last-applied deploy/web")
  .runs("non-destructive", async (io, words, options) => {
    const session = await openSession(io, options);
    for (const chosen of await selectObjects(io, session, words, options)) {
      const applied = (await readObject(session, chosen)).metadata.annotations?.[lastAppliedAnnotationKey];
      if (!applied) throw new UsageError(`${singularObjectName(chosen)} was not created with apply or --save-config`);
      io.out(formatData(parseJson(applied), options.output ?? "yaml"));
    }
  });
