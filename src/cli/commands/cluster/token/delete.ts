import { requestJson } from "#cli/connection/session.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { findToken, joinTokenIdOf, tokensPath } from "./tokens.ts";

const syntax = defineCommand("delete <id>", "revoke a join token").connected().examples("agent token delete 2Zq4Yc9P");

type Options = OptionsOf<typeof syntax>;

export const tokenDeleteCommand = syntax.plans(planDeletion);

/** `token` is a token ID or a complete token. */
function planDeletion(io: Io, token: string, options: Options): Plan {
  const id = joinTokenIdOf(token);
  return {
    interaction: "quiet",
    describe: async () => ({ text: `This revokes the join token ${id}.\n`, data: await findToken(io, options, id) }),
    async apply(print) {
      await requestJson(io, options, "DELETE", `${tokensPath}/${encodeURIComponent(id)}`);
      print({ text: `token ${id} deleted\n`, data: { id } });
    },
  };
}
