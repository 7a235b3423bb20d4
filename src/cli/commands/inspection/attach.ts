import { resolveTargetPod } from "../../arguments/pod-target.ts";
import { openSession } from "../../connection/session.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type AttachOptions, attachToPodContainer } from "./container-streams.ts";

const syntax = defineCommand("attach <pod>", "attach to a running container")
  .option("-c, --container <name>", "container (default: the first)")
  .option("-i, --stdin", "pass standard input to the container")
  .option("-t, --tty", "allocate a TTY")
  .option("-q, --quiet", "print only the container's output")
  .kubectlConnected()
  .examples("agent attach web-1", "agent attach -it web-1 -c debugger");

type Options = OptionsOf<typeof syntax, keyof AttachOptions>;

export const attachCommand = syntax.runs("non-destructive", attach);

async function attach(io: Io, target: string, options: Options): Promise<number> {
  const session = await openSession(io, options);
  return attachToPodContainer(io, session, await resolveTargetPod(io, session, target), options);
}
