/** `agent cp`: copies files to and from a container. */
import { chooseContainer, resolveTargetPod } from "../../arguments/pod-target.ts";
import { openSession } from "../../connection/session.ts";
import { copyFiles } from "../../copy/copy-files.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand(
  "cp <source> <destination>",
  "copy files to and from a container",
  "Copy a file or directory. One side is [NAMESPACE/]POD:PATH, and the container must have tar. If the destination " +
    "is a directory, the source is copied into it; DIR/. copies only the contents. Links in a container are skipped.",
)
  .option("-c, --container <name>", "container (default: the first)")
  .option("--no-preserve", "do not preserve local permissions and ownership in the container")
  .kubectlConnected()
  .examples("agent cp web-1:/var/log/app logs", "agent cp site/. shop/web-1:/srv/www");

type Options = OptionsOf<typeof syntax>;

export const cpCommand = syntax.runs("destructive", copy);

async function copy(io: Io, source: string, destination: string, options: Options) {
  const from = remoteOf(source);
  const to = remoteOf(destination);
  const remote = from ?? to;
  if (remote === undefined || (from && to) || !source || !destination) {
    throw new UsageError("specify one local path and one path in a pod: agent cp web-1:/etc/hosts hosts");
  }
  const session = await openSession(io, { ...options, namespace: remote.namespace ?? options.namespace });
  const pod = await resolveTargetPod(io, session, remote.pod);
  const container = chooseContainer(io, pod, options.container);
  await copyFiles(io, session, {
    pod,
    container,
    direction: from ? "download" : "upload",
    source: from?.path ?? source,
    destination: to?.path ?? destination,
    preserve: options.preserve,
  });
}

/** Parses `[namespace/]pod:path`. A local path with a colon starts with `./` or `/`. */
function remoteOf(word: string) {
  const [, namespace, pod, path] = /^(?:([a-z0-9-]+)\/)?([a-z0-9][a-z0-9.-]*):(.*)$/s.exec(word) ?? [];
  return pod === undefined ? undefined : { namespace, pod, path: path || "." };
}
