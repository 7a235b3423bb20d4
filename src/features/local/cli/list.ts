import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatUserCommand, formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { DockerHost } from "./docker-host.ts";
import { clusterLabel, prefixedClusterName } from "./plan.ts";

const syntax = defineCommand("list", "list the local clusters")
  .outputs("table", "json", "yaml")
  .examples("agent local list");

type Options = OptionsOf<typeof syntax>;

export const localListCommand = syntax.runs("non-destructive", listLocal);

async function listLocal(io: Io, { output }: Options): Promise<void> {
  const all = await (await DockerHost.connect()).nodes();
  const clusters = Array.from(
    Map.groupBy(all, ({ Labels }) => Labels[clusterLabel]!),
    ([name, nodes]) => ({
      name,
      context: prefixedClusterName(name),
      nodes: nodes.length,
      running: nodes.filter(({ State }) => State === "running").length,
      ports: nodes.flatMap(({ Ports }) => Ports.flatMap(({ PublicPort }) => PublicPort ?? [])).sort((a, b) => a - b),
    }),
  ).sort((a, b) => a.name.localeCompare(b.name));
  if (isDataFormat(output)) return io.out(formatData(clusters, output));
  if (clusters.length === 0)
    return io.error(`There is no local cluster. "${formatUserCommand("agent local create")}" makes one.\n`);
  const cells = clusters.map(({ name, context, nodes, running, ports }) => [
    name,
    context,
    `${running}/${nodes}`,
    ports.join(", "),
  ]);
  io.out(formatTable(["NAME", "CONTEXT", "RUNNING", "PORTS"], cells));
}
