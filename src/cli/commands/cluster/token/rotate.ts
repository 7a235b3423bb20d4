import { parseDuration } from "#cli/arguments/duration.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { findToken, joinTokenIdOf, issueToken } from "./tokens.ts";

const syntax = defineCommand(
  "rotate <id>",
  "replace a join token",
  "Revoke a join token, and print a new one with the same settings.",
)
  .option("--ttl <time>", "lifetime, or 0 for unlimited (default: same as the old token)")
  .connected()
  .examples("agent token rotate 2Zq4Yc9P");

type Options = OptionsOf<typeof syntax>;

export const tokenRotateCommand = syntax.plans(planRotation);

/** Replaces a token with a new one that has the same settings. `token` is a token ID or a complete token. */
function planRotation(io: Io, token: string, options: Options): Plan {
  const id = joinTokenIdOf(token);
  const settings = { replaces: id, ...(options.ttl !== undefined && { ttlMs: parseDuration(options.ttl) }) };
  return {
    interaction: "quiet",
    describe: async () => ({
      text: `This revokes the join token ${id}, and creates a new one.\n`,
      data: await findToken(io, options, id),
    }),
    apply: (print) => issueToken(io, options, settings, print),
  };
}
