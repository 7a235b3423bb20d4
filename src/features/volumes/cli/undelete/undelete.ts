import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan } from "#cli/index.ts";
import { readDeletions, readSettledDeletions } from "../../api/undelete/deletions.ts";
import { planClaim } from "./claim.ts";
import { explainUnreadable, parseTarget, undeleteContextOf } from "./deletions.ts";
import { describeRetention, listDeletions } from "./list.ts";
import { planNamespace } from "./namespace.ts";

const syntax = defineCommand(
  "undelete [resource...]",
  "bring back a deleted claim or namespace with its data",
  "Bring back a deleted claim with its files, or a deleted namespace with its objects, files and images. " +
    "This needs no backup. Without arguments, list what can be brought back, and until when.",
)
  .option("--id <id>", "the deletion to undo, from the list (default: the latest of that name)")
  .option("--force", "if the claim exists again, also delete its pods without a controller")
  .connected()
  .examples("agent undelete", "agent undelete pvc data-db-0 -n shop", "agent undelete namespace shop");

type UndeleteOptions = OptionsOf<typeof syntax>;

export const undeleteCommand = syntax.plans(planUndelete);

async function planUndelete(io: Io, words: readonly string[], options: UndeleteOptions): Promise<Plan> {
  const { client, namespace: usualNamespace } = await openSession(io, options);
  if (words.length === 0) {
    const all = await readDeletions(client).catch(explainUnreadable);
    const report = listDeletions(all, options.namespace);
    io.error(describeRetention(all));
    return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  const { namespace, claim } = parseTarget(words, usualNamespace);
  const deletions = await readSettledDeletions(undeleteContextOf(io, client), { namespace, claim }).catch(
    explainUnreadable,
  );
  return claim === undefined
    ? planNamespace(io, client, { name: namespace, id: options.id, deletions })
    : planClaim(io, client, { namespace, name: claim, id: options.id, deletions }, options);
}
