/**
 * Measures the idle traffic of a remote worker behind NAT. Needs root.
 *
 *     bun bench/sites.ts [--idle-seconds 300] [-o json]
 */
import { ensureInstalled, ensureTool } from "#scripts/tools.ts";
import type { Host } from "#test/hosts/host.ts";
import { reexecInNetworkNamespace, printResults } from "./support/agent.ts";
import { numberFlag } from "./support/flags.ts";

process.env.KUBUN_KUBECTL ??= await ensureTool("kubectl");
await Promise.all([ensureTool("busybox"), ensureInstalled("nft", "nftables")]);
await reexecInNetworkNamespace();
// The test support module reads the kubectl path on import.
const { Sites } = await import("#test/hosts/sites.ts");

printResults(await measureIdleTraffic());

async function measureIdleTraffic() {
  await using sites = new Sites();
  const [first, ...others] = [1, 2, 3].map(() => sites.host(sites.internet.machine())) as [Host, ...Host[]];
  const worker = sites.host((await sites.internet.site("home")).machines[0]!, "--remote");
  await first.node.start();
  for (const host of [...others, worker]) await sites.join(host, first.address);
  await sites.deploy();
  await sites.expectAll();
  const counters = async () => {
    const [{ stats64 }] = JSON.parse(await worker.sh("ip -json -stats link show eth0"));
    return { sent: stats64.tx.bytes as number, received: stats64.rx.bytes as number };
  };
  const seconds = numberFlag("--idle-seconds", 300);
  const before = await counters();
  await Bun.sleep(seconds * 1000);
  const after = await counters();
  const perDay = (key: keyof typeof before) => (((after[key] - before[key]) / seconds) * 86_400) / 1e6;
  return { idleSentMegabytesPerDay: perDay("sent"), idleReceivedMegabytesPerDay: perDay("received") };
}
