/**
 * Runs the projects in test/compose alternately under Docker Compose and kubun. Measures the time from `up` to healthy,
 * with images already present, and checks that the probes return the same results. Needs root.
 *
 *     bun bench/compose.ts [--only NAME] [-o json]
 */
import { join } from "node:path";
import { formatTable } from "#cli/output/table.ts";
import { quantile, round } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { writeImages } from "#test/compose/images.ts";
import { type ComposeEngine, projectNames, runProject } from "#test/compose/projects.ts";
import { agentPath, Cluster } from "#test/support/cluster.ts";
import { startDocker } from "#test/support/docker.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { stringFlag, isJsonOutput } from "./support/flags.ts";

const [dockerCompose] = await Promise.all([
  ensureTool("docker-compose"),
  ensureTool("applications"),
  ensureInstalled("dockerd", "docker.io"),
]);
await reexecInNetworkNamespace();
using directory = temporaryDirectory("kubun-bench-compose-");
const archive = await writeImages(directory.path);

await using daemon = await startDocker("--network");
const env = { DOCKER_HOST: daemon.host };
await mustRun(["docker", "load", "--input", archive], { env });
await using cluster = new Cluster();
await cluster.start();
await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);

const engines = {
  docker: { command: [dockerCompose], env },
  kubun: { command: [agentPath, "compose"], env: { KUBECONFIG: cluster.kubeconfig } },
} satisfies Record<string, ComposeEngine>;

const rows = [];
for (const project of projectNames.filter((name) => name.startsWith(stringFlag("--only", "")))) {
  console.error(project);
  const measure = async (name: keyof typeof engines) => {
    const result = await runProject(project, engines[name], join(directory.path, name));
    for (const text of result.wrong) console.error(`${project} under ${name}: ${text}`);
    if (result.wrong.length > 0) process.exitCode = 1;
    return result;
  };
  const docker = await measure("docker");
  const kubun = await measure("kubun");
  rows.push({
    project,
    probes: kubun.probes,
    dockerMs: Math.round(docker.upMs),
    kubunMs: Math.round(kubun.upMs),
    lead: round(docker.upMs / kubun.upMs, 2),
  });
}
const leads = rows.map(({ lead }) => lead);
const results = { medianLead: quantile(leads, 0.5), leastLead: Math.min(...leads) };
if (isJsonOutput) console.log(JSON.stringify({ rows, ...results }));
else
  console.log(
    formatTable(
      Object.keys(rows[0]!),
      rows.map((row) => Object.values(row).map(String)),
    ),
    results,
  );
