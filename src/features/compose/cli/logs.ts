import { logQueryOf } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { takeProjectSnapshot } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { ProjectLogs } from "./follow-logs.ts";
import { connectToProject, projectNameOf } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("logs [service...]", "show container logs")
  .inherits(projectFlags)
  .connected()
  .option("-f, --follow", "follow new lines and new containers")
  .option("--tail <lines>", "number of lines to show from the end of each log (default: all)")
  .option("--since <duration>", "show only lines newer than this duration, such as 10m")
  .option("-t, --timestamps", "show timestamps")
  .option("--no-log-prefix", "do not print container names")
  .option("--no-color", "do not use colors")
  .with(
    unsupportedFlags({
      "--until <time>": 'use "agent logs deploy/SERVICE --history --until TIME"',
      "--index <number>": 'use "agent logs POD"',
    }),
  )
  .examples("agent compose logs -f", "agent compose logs --tail 20 db");

type Options = OptionsOf<typeof syntax, "since" | "timestamps">;

export const composeLogsCommand = syntax.runs("non-destructive", composeLogs);

async function composeLogs(io: Io, services: readonly string[], options: Options): Promise<void> {
  const query = logQueryOf({ ...options, tail: options.tail === "all" ? undefined : options.tail });
  const { handle } = await connectToProject(io, options, projectNameOf(options, services));
  const logs = new ProjectLogs(io, handle, {
    services,
    query,
    hasPrefix: options.logPrefix,
    hasColor: options.color && io.screen !== undefined,
  });
  await logs.printHistory(await takeProjectSnapshot(handle));
  await logs.follow(() => (options.follow ? undefined : true));
  await logs.drained();
}
