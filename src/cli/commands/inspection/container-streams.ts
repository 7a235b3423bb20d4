/** Connects the terminal to a container, for `agent exec`, `agent attach` and `agent debug`. */
import { allContainersOf } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { chooseContainer } from "../../arguments/pod-target.ts";
import { podStreamPath, runRemoteCommand } from "../../connection/remote-command.ts";
import type { Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import type { Io } from "../../terminal/io.ts";

export interface AttachOptions {
  readonly container?: string;
  readonly stdin?: boolean;
  readonly tty?: boolean;
  readonly quiet?: boolean;
}

/** Whether the container has standard input and a TTY was fixed when it started; attaching cannot change that. */
export function attachToPodContainer(io: Io, session: Session, pod: Pod, options: AttachOptions): Promise<number> {
  assertPodNotCompleted(pod, "attach");
  const container = chooseContainer(io, pod, options.container);
  const started = allContainersOf(pod.spec).find(({ name }) => name === container)!;
  if (options.tty && !started.tty) io.error(`Unable to use a TTY - container ${container} did not allocate one\n`);
  if (options.stdin && !started.stdin) io.error(`Container ${container} has no standard input; it needs stdin: true\n`);
  const stdin = options.stdin === true && started.stdin === true;
  const tty = stdin && started.tty === true && usesTerminal(io, { stdin, tty: true });
  if (stdin && !options.quiet) {
    io.error(
      "This session is recorded in the container's log.\nIf you don't see a command prompt, try pressing enter.\n",
    );
  }
  const path = podStreamPath(pod, "attach", { container, stdin, tty });
  return runRemoteCommand(io, session, path, { input: stdin ? io.streamStdin() : undefined, tty });
}

export function usesTerminal(io: Io, { stdin, tty }: AttachOptions): boolean {
  if (!tty) return false;
  if (!stdin) io.error("Unable to use a TTY without -i; use -it\n");
  else if (!io.enterRawMode) io.error("Unable to use a TTY - input is not a terminal or the right kind of file\n");
  return stdin === true && io.enterRawMode !== undefined;
}

export function assertPodNotCompleted(pod: Pod, verb: string): void {
  const phase = pod.status?.phase;
  if (phase === "Succeeded" || phase === "Failed") {
    throw new UsageError(
      `cannot ${verb} a container in a completed pod; current phase is ${phase}. "agent logs" shows its output`,
    );
  }
}
