import { updateServers } from "#app/index.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { UsageError } from "#cli/errors.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";

const syntax = defineCommand(
  "update <name=address...>",
  "give this node the servers' new addresses",
  "Give this machine's node the new addresses of the servers, after most of them have changed. Run it on every " +
    "node. It works whether the agent is running, waiting or stopped, and does not change any cluster data.",
)
  .with(dataDirFlag)
  .examples("agent member update m1=10.0.1.11 m2=10.0.1.12 m3=10.0.1.13");

type Options = OptionsOf<typeof syntax>;

export const memberUpdateCommand = syntax.runs("non-destructive", updateMembers);

/** Each argument is `NAME=ADDRESS`. The command needs no API server. */
async function updateMembers(io: Io, words: readonly string[], options: Options): Promise<void> {
  const pairs = words.map((word) => {
    const [, name, address] = /^([^=]+)=(.+)$/.exec(word) ?? [];
    if (name === undefined)
      throw new UsageError(`${word} must be a server name and its new address, such as m2=10.0.0.12`);
    return [name, address!] as const;
  });
  const isRunning = await updateServers(findDataDirectory(options), Object.fromEntries(pairs));
  io.out(
    `This node looks for the servers at their new addresses${isRunning ? "" : " from its next start on"}. ` +
      'Run the same command on the other nodes, then "agent status".\n',
  );
}
