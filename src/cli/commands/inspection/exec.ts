import { chooseContainer, resolveTargetPod } from "../../arguments/pod-target.ts";
import { podStreamPath, runRemoteCommand } from "../../connection/remote-command.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { assertPodNotCompleted, usesTerminal } from "./container-streams.ts";

const syntax = defineCommand(
  "exec <pod> [command...]",
  "run a command in a container",
  "Run a command in a container, and exit with its exit code.",
)
  .usage("[flags] POD -- COMMAND [ARGUMENT...]")
  .option("-c, --container <name>", "container (default: the first)")
  .option("-i, --stdin", "pass standard input to the command")
  .option("-t, --tty", "allocate a TTY")
  .hiddenOption("-q, --quiet")
  .kubectlConnected()
  .examples(
    "agent exec web-1 -- cat /etc/hosts",
    "agent exec -it deploy/web -- sh",
    "agent exec -i web-1 -- tar x < files.tar",
  )
  .configure((command) => command.showHelpAfterError("Put -- before the command: agent exec web-1 -- ls -l"));

type Options = OptionsOf<typeof syntax, "tty">;

export const execCommand = syntax.runs("non-destructive", exec);

/** Returns the exit code of the remote process. */
async function exec(io: Io, target: string, command: readonly string[], options: Options): Promise<number> {
  if (command.length === 0) throw new UsageError("specify a command: agent exec POD -- COMMAND [ARGUMENT...]");
  const session = await openSession(io, options);
  const pod = await resolveTargetPod(io, session, target);
  assertPodNotCompleted(pod, "exec into");
  const container = chooseContainer(io, pod, options.container);
  const stdin = options.stdin === true;
  const tty = usesTerminal(io, options);
  const path = podStreamPath(pod, "exec", { container, command, stdin, tty });
  return runRemoteCommand(io, session, path, { input: stdin ? io.streamStdin() : undefined, tty });
}
