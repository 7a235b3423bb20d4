import { logQueryOf } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { takeProjectSnapshot } from "../api/index.ts";
import { printFailedRequests } from "./failed-requests.ts";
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
  .option("--failed-requests", "list the latest requests that the routes answered with 4xx or 5xx, and why")
  .outputs("table", "json", "yaml")
  .with(
    unsupportedFlags({
      "--until <time>": 'use "agent logs deploy/SERVICE --history --until TIME"',
      "--index <number>": 'use "agent logs POD"',
    }),
  )
  .examples("agent compose logs -f", "agent compose logs --tail 20 db", "agent compose logs --failed-requests web");

type Options = OptionsOf<typeof syntax, "since" | "timestamps">;

export const composeLogsCommand = syntax.runs("non-destructive", composeLogs);

async function composeLogs(io: Io, services: readonly string[], options: Options): Promise<void> {
  const query = logQueryOf({ ...options, tail: options.tail === "all" ? undefined : options.tail });
  if (options.failedRequests ? options.follow : options.output)
    throw new UsageError("-o needs --failed-requests, which cannot be used with --follow");
  const { handle } = await connectToProject(io, options, projectNameOf(options, services));
  if (options.failedRequests) return printFailedRequests(io, handle, { services, query }, options);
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
