import { requestJson } from "#cli/connection/session.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { joinTokenIdOf, tokensPath } from "./tokens.ts";

const syntax = defineCommand("delete <id>", "revoke a join token").connected().examples("agent token delete 2Zq4Yc9P");

type Options = OptionsOf<typeof syntax>;

export const tokenDeleteCommand = syntax.runs(deleteToken);

/** `token` is a token ID or a complete token. */
async function deleteToken(io: Io, token: string, options: Options): Promise<void> {
  const id = joinTokenIdOf(token);
  await requestJson(io, options, "DELETE", `${tokensPath}/${encodeURIComponent(id)}`);
  io.out(`token ${id} deleted\n`);
}
