import { parseDuration } from "#cli/arguments/duration.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { joinTokenIdOf, issueToken } from "./tokens.ts";

const syntax = defineCommand(
  "rotate <id>",
  "replace a join token",
  "Revoke a join token, and print a new one with the same settings.",
)
  .option("--ttl <time>", "lifetime, or 0 for unlimited (default: same as the old token)")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent token rotate 2Zq4Yc9P");

type Options = OptionsOf<typeof syntax>;

export const tokenRotateCommand = syntax.runs(rotate);

/** Replaces a token with a new one that has the same settings. `token` is a token ID or a complete token. */
async function rotate(io: Io, token: string, options: Options): Promise<void> {
  const { ttl } = options;
  await issueToken(io, options, {
    ...(ttl === undefined ? {} : { ttlMs: parseDuration(ttl) }),
    replaces: joinTokenIdOf(token),
  });
}
