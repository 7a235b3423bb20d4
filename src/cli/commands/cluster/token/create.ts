import { parseDuration } from "#cli/arguments/duration.ts";
import { UsageError } from "#cli/errors.ts";
import { reportPrinter } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { issueToken } from "./tokens.ts";

const syntax = defineCommand(
  "create",
  "create a join token",
  "Create a join token and print it. It cannot be shown again.",
)
  .option("--ttl <time>", "lifetime, or 0 for unlimited (default: 24h)")
  .choice("--role <role>", "server or worker (default: server)", ["server", "worker"])
  .option("--uses <n>", "how many machines may join, or 0 for unlimited (default: 1 for servers, 0 for workers)")
  .option("--description <text>", "a note for `agent token list`")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent token create", "agent token create --uses 2", "agent token create --role worker --ttl 1h");

type Options = OptionsOf<typeof syntax>;

export const tokenCreateCommand = syntax.runs("non-destructive", create);

async function create(io: Io, options: Options): Promise<void> {
  const { ttl, role, description, uses } = options;
  if (uses !== undefined && !/^\d{1,4}$/.test(uses)) {
    throw new UsageError(`--uses takes a number of machines, not ${JSON.stringify(uses)}; 0 means unlimited`);
  }
  const settings = {
    ...(ttl === undefined ? {} : { ttlMs: parseDuration(ttl) }),
    ...(role === undefined ? {} : { role }),
    ...(uses === undefined ? {} : { maxUses: Number(uses) }),
    ...(description === undefined ? {} : { description }),
  };
  await issueToken(io, options, settings, reportPrinter(io, options.output));
}
