import { defineCommand, type Io, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { takeProjectSnapshot } from "../api/index.ts";
import { runningPodAt } from "./containers.ts";
import { indexFlag, projectFlags } from "./flags.ts";
import { connectToProject, projectNameOf } from "./project.ts";
import { publishersOf } from "./ps.ts";

const syntax = defineCommand("port <service> <port>", "print where a container's port is published")
  .inherits(projectFlags)
  .connected()
  .choice("--protocol <protocol>", "tcp (default) or udp", ["tcp", "udp"])
  .with(indexFlag)
  .examples("agent compose port web 80");

type Options = OptionsOf<typeof syntax>;

export const composePortCommand = syntax.runs("non-destructive", composePort);

async function composePort(io: Io, service: string, port: string, options: Options): Promise<void> {
  const wanted = `${parseIntegerFlag("the port", port, { min: 1 })}/${options.protocol ?? "tcp"}`;
  const { handle } = await connectToProject(io, options, projectNameOf(options, [service]));
  const snapshot = await takeProjectSnapshot(handle);
  const publishers = publishersOf(snapshot, runningPodAt(snapshot, service, options.index));
  const targets = publishers.map(({ TargetPort, Protocol }) => `${TargetPort}/${Protocol}`);
  const found = publishers[targets.indexOf(wanted)];
  if (found === undefined)
    throw new UsageError(`${service} does not publish ${wanted}; it publishes ${targets.join(", ") || "no ports"}`);
  io.out(`${found.URL.includes(":") ? `[${found.URL}]` : found.URL}:${found.PublishedPort}\n`);
}
