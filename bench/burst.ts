/**
 * Checks that three servers release their memory after 10,000 pods are created and deleted. No containers run. Needs
 * root.
 *
 *     bun bench/burst.ts [--pods 10000] [--minutes 10] [-o json]
 */
import { readFileSync, writeFileSync } from "node:fs";
import { formatTable } from "#cli/output/table.ts";
import { anonymousMegabytes, reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";
import { startRoutedNodes } from "./support/routed-cluster.ts";
import { timeConcurrently } from "./support/timing.ts";
import { Client } from "./upstream/client.ts";
import { podOf, benchPodsPath } from "./upstream/workloads.ts";

await reexecInNetworkNamespace();
await using cluster = await startRoutedNodes({ servers: 3 });
const { agent, machine } = cluster.nodes[0]!;
const kubeconfig = `${agent.kubeconfig}.outside`;
writeFileSync(kubeconfig, readFileSync(agent.kubeconfig, "utf8").replace("127.0.0.1", machine.address));

const rows: { readonly when: string; readonly leaderMegabytes: number; readonly followerMegabytes: number }[] = [];
function look(when: string): void {
  const [leaderMegabytes = 0, ...others] = cluster.nodes.map((each) =>
    Math.round(anonymousMegabytes(each.agent.agent!.pid)),
  );
  rows.push({ when, leaderMegabytes, followerMegabytes: Math.max(...others) });
  console.error(Object.values(rows.at(-1)!).join(", "));
}

await Bun.sleep(30_000);
look("before");
using client = new Client(kubeconfig);
await timeConcurrently(numberFlag("--pods", 10_000), 32, (index) =>
  client.send("POST", benchPodsPath, podOf(`pod-${index}`, { schedulerName: "none" })),
);
look("with the pods");
await client.send("DELETE", benchPodsPath);
for (let minute = 1; minute <= numberFlag("--minutes", 10); minute++) {
  await Bun.sleep(60_000);
  look(`after ${minute} min`);
}
const keptOf = (metric: "leaderMegabytes" | "followerMegabytes") => rows.at(-1)![metric] - rows[0]![metric];
const keptMegabytes = Math.max(keptOf("leaderMegabytes"), keptOf("followerMegabytes"));
console.log(
  isJsonOutput
    ? JSON.stringify({ rows, keptMegabytes })
    : formatTable(
        Object.keys(rows[0]!),
        rows.map((row) => Object.values(row).map(String)),
      ),
);
