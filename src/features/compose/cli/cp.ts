import { isAbsolute } from "node:path";
import { copyFiles } from "#cli/commands/index.ts";
import { defineCommand, type Io, type OptionsOf, UsageError } from "#cli/index.ts";
import { toDnsLabel, takeProjectSnapshot } from "../api/index.ts";
import { runningPodAt, runningPodsOf } from "./containers.ts";
import { indexFlag, projectFlags } from "./flags.ts";
import { connectToProject, projectNameOf } from "./project.ts";
import { unsupportedFlags } from "./unsupported.ts";

const syntax = defineCommand(
  "cp <source> <destination>",
  "copy files to and from a running container",
  "Copy a file or directory. One side is SERVICE:PATH, and the container must have tar. Without --index, files are " +
    "copied to every replica, and from the first.",
)
  .inherits(projectFlags)
  .connected()
  .with(indexFlag)
  .with(
    unsupportedFlags({
      "-a, --archive | -L, --follow-link": 'pipe an archive through "agent compose exec -T SERVICE tar"',
      "--all": 'copy to the pod of a "run" command with "agent cp"',
    }),
  )
  .examples("agent compose cp db:/tmp/dump.sql .", "agent compose cp site/. web:/usr/share/nginx/html");

type Options = OptionsOf<typeof syntax>;

export const composeCpCommand = syntax.runs("destructive", composeCp);

async function composeCp(io: Io, source: string, destination: string, options: Options): Promise<void> {
  const from = remoteOf(source);
  const to = remoteOf(destination);
  const remote = from ?? to;
  if (remote === undefined || (from && to) || !source || !destination)
    throw new UsageError("specify one local path and one path in a service: agent compose cp web:/etc/hosts hosts");
  if (source === "-" || destination === "-")
    throw new UsageError('cp cannot stream an archive; pipe it through "agent compose exec -T SERVICE tar"');
  const { service } = remote;
  const { session, handle } = await connectToProject(io, options, projectNameOf(options, [service]));
  const snapshot = await takeProjectSnapshot(handle);
  const first = runningPodAt(snapshot, service, options.index);
  for (const pod of to && options.index === undefined ? runningPodsOf(snapshot, [service]) : [first]) {
    await copyFiles(io, session, {
      pod,
      container: toDnsLabel(service),
      direction: from ? "download" : "upload",
      source: from?.path ?? source,
      destination: to?.path ?? destination,
    });
  }
}

/** Parses `SERVICE:PATH`. As in Docker, the path is relative to the container's root, not its working directory. */
function remoteOf(word: string) {
  const [, service, path = ""] = /^(\w[\w.-]*):(.*)$/s.exec(word) ?? [];
  if (service === undefined || isAbsolute(word)) return undefined;
  return { service, path: path.startsWith("/") ? path : `/${path}` };
}
