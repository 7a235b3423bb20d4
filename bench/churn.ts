/**
 * Measures the memory of three servers under everyday load, with ten pods. Each round rolls out three pods, replaces a
 * namespace that has a Secret, a Deployment and a Service, and sends a request to an Ingress. Two CronJobs run every
 * minute. Needs root.
 *
 *     bun bench/churn.ts [--minutes 150] [--round-seconds 60] [-o json]
 */
import { formatTable } from "#cli/output/table.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { anonymousMegabytes, reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";
import { footprintOf, formatFootprints } from "./support/footprint.ts";
import { startRoutedNodes } from "./support/routed-cluster.ts";

await ensureTool("busybox");
await reexecInNetworkNamespace();
const roundMs = numberFlag("--round-seconds", 60) * 1000;
const rounds = Math.round((numberFlag("--minutes", 150) * 60_000) / roundMs);
/** Figures are averaged over this many intervals, because a single sample depends on the last garbage collection. */
const parts = Math.min(15, rounds);

const podOf = (script: string) => ({
  terminationGracePeriodSeconds: 1,
  containers: [{ name: "main", image: busyboxImage, command: ["sh", "-c", script] }],
});

/** Changing `version` triggers a rollout. */
function application(name: string, namespace: string, replicas: number, version = 0): readonly object[] {
  const labels = { app: name };
  const metadata = { name, namespace };
  const template = {
    metadata: { labels },
    spec: podOf(`echo ${version} > /tmp/index.html; exec httpd -f -p 80 -h /tmp`),
  };
  return [
    {
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata,
      spec: { replicas, selector: { matchLabels: labels }, template },
    },
    { apiVersion: "v1", kind: "Service", metadata, spec: { selector: labels, ports: [{ port: 80 }] } },
  ];
}

const cronJob = (name: string) => ({
  apiVersion: "batch/v1",
  kind: "CronJob",
  metadata: { name },
  spec: {
    schedule: "* * * * *",
    jobTemplate: { spec: { template: { spec: { ...podOf("date"), restartPolicy: "Never" } } } },
  },
});

await using cluster = await startRoutedNodes({ servers: 3 });
const { agent: leader, machine } = cluster.nodes[0]!;
for (const { agent } of cluster.nodes) await importBusybox(agent);
await apply([...application("web", "default", 3), ...application("steady", "default", 6), cronJob("a"), cronJob("b")]);
await apply([
  {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name: "web" },
    spec: { defaultBackend: { service: { name: "web", port: { number: 80 } } } },
  },
]);
await must("rollout", "status", "deployment/web");

const footprints = new Map([["at the start", footprintOf(leader.agent!.pid)]]);
const samples: (readonly number[])[] = [];
const startMs = performance.now();
for (let round = 1; round <= rounds; round++) {
  const namespace = `round-${round}`;
  await apply([
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    { apiVersion: "v1", kind: "Secret", metadata: { name: namespace, namespace }, stringData: { key: namespace } },
    ...application(namespace, namespace, 1),
  ]);
  if (round > 1) await must("delete", "namespace", `round-${round - 1}`, "--wait=false");
  await apply(application("web", "default", 3, round));
  await must("rollout", "status", "deployment/web");
  const url = `http://${machine.address}/`;
  await mustRun(["curl", "--fail", "--silent", "--noproxy", "*", "--retry", "3", url]);
  // Sample at a random moment in the rest of the round.
  const restMs = Math.max(0, startMs + round * roundMs - performance.now());
  const waitMs = restMs * Math.random();
  await Bun.sleep(waitMs);
  samples.push(cluster.nodes.map(({ agent }) => anonymousMegabytes(agent.agent!.pid)));
  console.error(`round ${round} of ${rounds}: ${samples.at(-1)!.map(Math.round).join(", ")} MB`);
  await Bun.sleep(restMs - waitMs);
}
footprints.set("at the end", footprintOf(leader.agent!.pid));

const meanOf = (from: number, to: number, node: number): number => {
  const values = samples.slice(Math.max(0, Math.round(from)), Math.round(to)).map((each) => each[node]!);
  return Math.round(values.reduce((sum, each) => sum + each) / values.length);
};
const partRounds = rounds / parts;
const course = Array.from({ length: parts }, (_, index) => ({
  rounds: Math.round((index + 1) * partRounds),
  leaderMegabytes: meanOf(index * partRounds, (index + 1) * partRounds, 0),
  followerMegabytes: meanOf(index * partRounds, (index + 1) * partRounds, 1),
}));
const hourAgo = Math.max(partRounds, rounds - 3_600_000 / roundMs);
const results = {
  leaderMaxMegabytes: Math.round(Math.max(...samples.map(([own]) => own!))),
  followerMaxMegabytes: Math.round(Math.max(...samples.flatMap(([, ...others]) => others))),
  growthInTheLastHourMegabytes: course.at(-1)!.leaderMegabytes - meanOf(hourAgo - partRounds, hourAgo, 0),
};
if (isJsonOutput) console.log(JSON.stringify({ course, ...results }));
else {
  console.log(
    formatTable(
      Object.keys(course[0]!),
      course.map((row) => Object.values(row).map(String)),
    ),
  );
  console.log(formatFootprints(footprints), results);
}

function apply(items: readonly object[]): Promise<void> {
  return command(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
}

function must(...words: readonly string[]): Promise<void> {
  return command(words, "");
}

async function command(words: readonly string[], stdin: string): Promise<void> {
  const { code, stderr } = await leader.cli(words, { stdin });
  if (code !== 0) throw new Error(`agent ${words.join(" ")}: ${stderr}`);
}
