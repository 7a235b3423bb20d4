/**
 * Measures the cost of a worker behind NAT: `kubectl exec` throughput and heartbeat latency with and without a tunnel,
 * the worker's idle traffic, and a server's memory with 1,000 tunnels.
 *
 *     bun bench/sites.ts [--only exec|idle|tunnels] [--rounds 5] [--idle-seconds 300] [-o json]        needs root
 */
import { join } from "node:path";
import { connectionTimingsOf } from "#app/config/network/connection-timings.ts";
import { kubernetesVersion } from "#app/config/version.ts";
import { loadOrCreateJoinKeys } from "#cluster/certificates/index.ts";
import { joinCluster } from "#cluster/membership/index.ts";
import { isTcpReachable, TunnelClient, dialTunnel } from "#cluster/reverse-tunnel/index.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { ensureTool } from "#scripts/tools.ts";
import type { Host } from "#test/hosts/host.ts";
import { eventually } from "#test/support/eventually.ts";
import { cpuSeconds, reexecInNetworkNamespace, printResults, pssKilobytes } from "./support/agent.ts";
import { stringFlag, numberFlag } from "./support/flags.ts";
import { timeMs } from "./support/timing.ts";

process.env.KUBUN_KUBECTL ??= await ensureTool("kubectl");
await ensureTool("busybox");
await reexecInNetworkNamespace();
// The test support module reads the kubectl path on import.
const { Sites } = await import("#test/hosts/sites.ts");

type Results = Record<string, number>;

const streamMegabytes = 400;
const tunnelCount = 1_000;

const results: Results = {};
for (const [name, measure] of Object.entries({ exec, idle, tunnels })) {
  if (stringFlag("--only", name) !== name) continue;
  console.error(`measuring: ${name}`);
  Object.assign(results, await measure());
}
printResults(results);

async function exec(): Promise<Results> {
  await using sites = new Sites();
  const server = sites.host(sites.internet.machine());
  const workers = {
    Direct: sites.host(sites.internet.machine(), "--role", "worker"),
    Tunnel: sites.host((await sites.internet.site("home")).machines[0]!, "--role", "worker"),
  };
  await server.node.start();
  for (const worker of Object.values(workers)) await sites.join(worker, server.address);
  await sites.deploy();
  const paths = Object.entries(workers).map(([path, host]) => ({
    path,
    host,
    rates: [] as number[],
    beats: [] as number[],
  }));
  for (let round = 0; round < numberFlag("--rounds", 5); round++) {
    for (const { host, rates, beats } of paths) {
      const kubectl = `${process.env.KUBUN_KUBECTL} --kubeconfig ${server.node.kubeconfig}`;
      const read = `${kubectl} exec ${host.machine.name} -- dd if=/dev/zero bs=1000000 count=${streamMegabytes} | wc -c`;
      const [streamMs, beatsMs] = await Promise.all([
        timeMs(() => server.sh(`test $(${read}) = ${streamMegabytes * 1e6}`)),
        timeHeartbeats(host),
      ]);
      rates.push((streamMegabytes * 1000) / streamMs);
      beats.push(...beatsMs);
    }
  }
  return Object.fromEntries(
    paths.flatMap(({ path, rates, beats }) => [
      [`exec${path}MegabytesPerSecond`, quantile(rates, 0.5)],
      [`heartbeatBeside${path}P50Ms`, quantile(beats, 0.5)],
      [`heartbeatBeside${path}MaxMs`, Math.max(...beats)],
    ]),
  );
}

/** Times kubelet heartbeats for two seconds. Drops the first sample, which includes the TLS handshake. */
async function timeHeartbeats(host: Host): Promise<readonly number[]> {
  const output = await host.sh(`
    cd ${host.node.dataDirectory}/pki
    curl --fail --silent --noproxy '*' --cacert ca.crt --cert kubelet.crt --key kubelet.key -X POST --rate 10/s \\
      --write-out '%{time_total} ' 'https://127.0.0.1:6443/kubun/v1/heartbeat?[0-20]'`);
  return output
    .trim()
    .split(" ")
    .slice(1)
    .map((seconds) => Number(seconds) * 1000);
}

async function idle(): Promise<Results> {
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

/** Measures the server with 1,000 workers that really join and run the real tunnel client, but no kubelet. */
async function tunnels(): Promise<Results> {
  await using sites = new Sites();
  const server = sites.host(sites.internet.machine());
  await server.node.start();
  const world = createSystemWorld({ level: "error" });
  const peer = { address: server.address, port: 6443 };
  const token = (await server.node.cli(["token", "create", "--role", "worker"])).stdout.trim();
  const directory = openPkiDirectory(join(server.node.dataDirectory, "keys-of-workers"));
  const keys = loadOrCreateJoinKeys(directory);
  const workers = [];
  for (let number = 1; number <= tunnelCount; number++) {
    const node = {
      name: `w${number}`,
      requestedRole: "worker",
      address: "192.168.1.1",
      apiPort: 6443,
      zone: "",
      peerAddress: "",
    } as const;
    const { files } = await joinCluster({
      world,
      peer,
      token,
      keys,
      version: kubernetesVersion,
      describeNode: () => node,
    });
    const tls = { ca: files["pki/ca.crt"]!, cert: files["pki/kubelet.crt"]!, key: directory.read("kubelet.key") };
    workers.push({ nodeName: node.name, tls });
  }
  // Restart, because memory left over from the joins would be reused and hide the tunnels' memory.
  await server.node.stop();
  await server.node.start();
  const { pid } = server.node.agent!;
  await Bun.sleep(10_000);
  const beforeKilobytes = pssKilobytes(pid);
  const clients = workers.map(
    ({ nodeName, tls }) =>
      new TunnelClient({
        world,
        nodeName,
        serverName: server.machine.name,
        pace: connectionTimingsOf({ isRemote: false }),
        accepts: isTcpReachable,
        locate: async () => peer,
        upgrade: (endpoint, path) => dialTunnel(endpoint, path, tls),
        connectLocally: () => Promise.reject(new Error("this worker has no kubelet")),
        describeNode: async () => undefined,
        onLost: () => undefined,
      }),
  );
  using _stop = { [Symbol.dispose]: () => clients.forEach((client) => client.stop()) };
  const areOpen = async () => clients.every(({ state }) => state === "open");
  const thousandTunnelsOpenMs = await timeMs(() => eventually("all tunnels", areOpen, 180_000));
  const beforeSeconds = cpuSeconds(pid);
  await Bun.sleep(30_000);
  if (!(await areOpen())) throw new Error("the server has lost tunnels");
  return {
    thousandTunnelsOpenMs,
    thousandTunnelsMegabytes: (pssKilobytes(pid) - beforeKilobytes) / 1024,
    thousandTunnelsCpuPercent: ((cpuSeconds(pid) - beforeSeconds) / 30) * 100,
  };
}
