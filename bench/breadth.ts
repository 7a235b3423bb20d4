/**
 * Times each feature through each of its interfaces, on a small and a large input, beside its peer. Needs root, and
 * what upstream.ts needs.
 *
 *     bun bench/breadth.ts [--groups streams,volumes] [--only kubun] [--seed 1] [--scale 1] [--quick] [-o json]
 *
 * `--scale` multiplies the large inputs, and `--quick` skips them. `--only kubun` skips upstream and Docker, but not
 * plain tools such as tar. breadth/groups.ts lists the groups.
 */
import { join } from "node:path";
import { ensureCondaPackage, ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { compareSamples } from "./breadth/compare.ts";
import { groups, type GroupName } from "./breadth/groups.ts";
import { type BreadthTurn, type Sample, turnSystems } from "./breadth/stage.ts";
import { numberFlag, selectedNames, stringFlag } from "./support/flags.ts";
import { printTables } from "./support/tables.ts";
import { ensureUpstream } from "./upstream/binaries.ts";
import { runIsolated } from "./upstream/isolation.ts";

const known = Object.keys(groups);
const wanted = stringFlag("--groups", known.join()).split(",") as GroupName[];
if (!wanted.every((name) => known.includes(name))) throw new Error(`--groups takes some of: ${known.join(", ")}`);
const settings = {
  seed: numberFlag("--seed", 1),
  scale: process.argv.includes("--quick") ? 0 : numberFlag("--scale", 1),
};
const systems = selectedNames(turnSystems);
const turns = wanted.flatMap((group) =>
  groups[group].systems.filter((system) => systems.includes(system)).map((system) => ({ ...settings, group, system })),
) satisfies readonly BreadthTurn[];

await Promise.all((["busybox", "kubectl", "registry"] as const).map((name) => ensureTool(name)));
await ensureInstalled("curl", "curl");
if (turns.some(({ system }) => system === "upstream")) await ensureUpstream();
if (turns.some(({ system }) => system === "docker"))
  await Promise.all([ensureTool("docker-compose"), ensureInstalled("dockerd", "docker.io")]);
if (wanted.includes("objects")) await Promise.all([ensureCondaPackage("kubernetes-helm"), ensureTool("chromium")]);
if (wanted.includes("network")) await ensureInstalled("dnsperf", "dnsperf");
if (wanted.includes("network")) await ensureInstalled("dnsmasq", "dnsmasq-base");
if (wanted.includes("backups")) await ensureInstalled("restic", "restic");
if (wanted.includes("copies")) await ensureInstalled("btrfs", "btrfs-progs");

const samples: Sample[] = [];
for (const turn of turns) {
  console.error(`${turn.group}: ${turn.system}`);
  samples.push(...(await runIsolated<Sample[]>(join(import.meta.dir, "breadth/turn-main.ts"), turn)));
}
printTables({ rows: compareSamples(samples) });
