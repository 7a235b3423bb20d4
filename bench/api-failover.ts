/**
 * Cuts the power of the server that holds the floating API address, and measures when kubectl and the built-in commands
 * work again. In the first round, that server is also the leader.
 *
 *     bun bench/api-failover.ts [--rounds 5] [-o json]
 *
 * Needs root and kubectl. Takes about a minute.
 */
import { formatTable } from "#cli/output/table.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { ensureTool } from "#scripts/tools.ts";
import { FloatingCluster } from "#test/e2e/floating-cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

process.env.KUBUN_KUBECTL ??= await ensureTool("kubectl");
await reexecInNetworkNamespace();

const rounds = numberFlag("--rounds", 5);
const warmUpMs = 3_000;
const outagesMs = { kubectl: [] as number[], agent: [] as number[] };

await using cluster = new FloatingCluster();
await cluster.start();
for (let round = 1; round <= rounds; round++) {
  await Bun.sleep(warmUpMs);
  const { machine, node } = await cluster.holder();
  console.error(`round ${round} of ${rounds}: ${machine.name}`);
  machine.setConnected(false);
  const cutMs = performance.now();
  const measure = async (client: keyof typeof outagesMs, flag: string): Promise<void> => {
    await eventually(`${client} works`, async () => (await cluster[client]("get", "nodes", flag)).code === 0);
    outagesMs[client].push(Math.round(performance.now() - cutMs));
  };
  await Promise.all([
    node.crash(),
    measure("kubectl", "--context=kubun"),
    measure("agent", `--context=kubun-${machine.name}`),
  ]);
  machine.reset();
  machine.setConnected(true);
  await node.start();
}
const rows = Object.entries(outagesMs).map(([client, all]) => ({
  client,
  median: quantile(all, 0.5),
  max: Math.max(...all),
}));
const cells = rows.map((row) => Object.values(row).map(String));
console.log(isJsonOutput ? JSON.stringify(rows) : formatTable(["CLIENT", "MEDIAN MS", "MAX MS"], cells));
