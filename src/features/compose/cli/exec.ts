import { runAsCommand } from "#api/index.ts";
import { podStreamPath, runRemoteCommand } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, parseEnvVariable } from "#cli/index.ts";
import { toDnsLabel, takeProjectSnapshot } from "../api/index.ts";
import { runningPodAt } from "./containers.ts";
import { indexFlag, processFlags, projectFlags } from "./flags.ts";
import { connectToProject, projectNameOf } from "./project.ts";
import { usesTerminal } from "./terminal.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand("exec <service> <command...>", "run a command in a running container")
  .inherits(projectFlags)
  .connected()
  .with(processFlags)
  .with(indexFlag)
  .with(
    unsupportedFlags({
      "-d, --detach": 'use "agent compose run -d"',
      "--privileged": "set privileged: true on the service",
    }),
  )
  .examples("agent compose exec db psql -U shop", "agent compose exec -T db pg_dump shop > shop.sql");

type Options = OptionsOf<typeof syntax>;

export const composeExecCommand = syntax.runs("non-destructive", composeExec);

async function composeExec(io: Io, service: string, args: readonly string[], options: Options): Promise<number> {
  const { session, handle } = await connectToProject(io, options, projectNameOf(options, [service]));
  const pod = runningPodAt(await takeProjectSnapshot(handle), service, options.index);
  // The exec API cannot set variables or a working directory, so use the image's sh and env.
  const command = [
    ...(options.user === undefined ? [] : [runAsCommand, options.user]),
    ...(options.workdir === undefined ? [] : ["sh", "-c", 'cd "$0" && exec "$@"', options.workdir]),
    ...(options.env.length === 0 ? [] : ["env", ...options.env.map((each) => parseEnvVariable(each).join("="))]),
    ...args,
  ];
  const tty = usesTerminal(options);
  const path = podStreamPath(pod, "exec", { container: toDnsLabel(service), command, stdin: true, tty });
  return runRemoteCommand(io, session, path, { input: Bun.stdin.stream(), tty });
}
