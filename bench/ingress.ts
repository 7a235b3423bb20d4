/**
 * Compares the Ingress of dist/agent with nginx, Caddy and Traefik. Each proxy is pinned to the first core, and the load
 * generator and the backend to the others. Also measures the CPU time for changing one route. Needs root.
 *
 *     bun bench/ingress.ts [-o json] [--seconds 3] [--rounds 3] [--connections 32] [--routes 1000] [--only WORKLOAD]
 */
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureCondaPackage, ensureInstalled, ensureTool } from "#scripts/tools.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import {
  backendCommand,
  caddyCommand,
  nginxCommand,
  type ProxyListenPorts,
  type ProxyBenchSetup,
  traefikCommand,
} from "./ingress/peers.ts";
import { BenchRoutes } from "./ingress/routes.ts";
import { type HttpLoadOptions, ingressWorkloads } from "./ingress/workloads.ts";
import { adminClientOf, cpuSeconds, reexecInNetworkNamespace, processTreeOf } from "./support/agent.ts";
import { stringFlag, isJsonOutput, numberFlag } from "./support/flags.ts";

interface Proxy {
  readonly name: string;
  readonly pid: number;
  readonly ports: ProxyListenPorts;
}

await Promise.all([ensureTool("nginx"), ensureTool("caddy"), ensureCondaPackage("traefik")]);
for (const [binary, name] of Object.entries({ wrk: "wrk", h2load: "nghttp2-client", curl: "curl" }))
  await ensureInstalled(binary, name);
await reexecInNetworkNamespace();

const options = {
  seconds: numberFlag("--seconds", 3),
  rounds: numberFlag("--rounds", 3),
  connections: numberFlag("--connections", 32),
  routes: numberFlag("--routes", 1_000),
  only: stringFlag("--only", ""),
};
const host = "localhost";
/** An endpoint cannot have a loopback address. */
const backend = { address: "192.0.2.10", port: 8080 };
const proxyCores = "0";
const otherCores = `1-${availableParallelism() - 1}`;
const onCores = (cores: string, command: readonly string[]) => ["taskset", "--cpu-list", cores, ...command];

const results = await main();
if (isJsonOutput) console.log(JSON.stringify(results));
else for (const rows of Object.values(results)) console.table(rows);
process.exit(0);

async function main() {
  await using stack = new AsyncDisposableStack();
  const directory = stack.use(temporaryDirectory("kubun-bench-ingress-")).path;
  const tls = await writeCertificate(directory);
  const hosts = [host, ...Array.from({ length: options.routes - 1 }, (_, index) => `r${index}.test`)];
  const setup: ProxyBenchSetup = { directory, hosts, backend: `${backend.address}:${backend.port}` };
  const spawn = (cores: string, command: readonly string[]) =>
    stack.use(Bun.spawn(onCores(cores, command), { stdout: "ignore", stderr: "ignore" })).pid;
  await mustRun(["ip", "address", "add", backend.address, "dev", "lo"]);
  spawn(otherCores, await backendCommand(setup));

  const cluster = stack.use(new Cluster());
  await cluster.start();
  const routes = new BenchRoutes(await adminClientOf(cluster), { hosts, backend, tls, agentPid: cluster.agent!.pid });
  const changes = [await routes.measureChanges("HTTPRoute")];
  await routes.deleteAll("HTTPRoute");
  changes.push(await routes.measureChanges("Ingress"));

  const proxies: Proxy[] = [{ name: "kubun", pid: ingressPidOf(cluster), ports: { http: 80, https: 443 } }];
  await mustRun(["taskset", "--all-tasks", "--pid", "--cpu-list", proxyCores, String(proxies[0]!.pid)]);
  for (const [name, commandOf] of Object.entries({
    nginx: nginxCommand,
    Caddy: caddyCommand,
    Traefik: traefikCommand,
  })) {
    const ports = { http: 1080 + proxies.length, https: 1443 + proxies.length };
    proxies.push({ name, ports, pid: spawn(proxyCores, await commandOf(setup, ports)) });
    await eventually(name, async () => (await fetch(`http://${host}:${ports.http}/`)).ok);
  }
  const run = (command: readonly string[]) => mustRun(onCores(otherCores, command));
  const rows = [];
  for (const workload of Object.keys(ingressWorkloads) as (keyof typeof ingressWorkloads)[])
    if (workload.includes(options.only))
      rows.push(...(await compare(workload, proxies, { ...options, host, directory, run })));
  return { rows, changes };
}

/** Alternates between the proxies. A rate is in requests or megabytes per second. */
async function compare(
  workload: keyof typeof ingressWorkloads,
  proxies: readonly Proxy[],
  load: Omit<HttpLoadOptions, "ports">,
) {
  console.error(workload);
  const samples = [];
  for (let round = 0; round <= options.rounds; round++) {
    for (const { name, pid, ports } of proxies) {
      const isWarmUp = round === 0;
      const cpuBefore = cpuSeconds(pid);
      const sample = await ingressWorkloads[workload]({ ...load, ports, seconds: isWarmUp ? 1 : load.seconds });
      const cpuMicroseconds = ((cpuSeconds(pid) - cpuBefore) * 1e6) / sample.count;
      if (!isWarmUp) samples.push({ name, rate: sample.count / sample.seconds, p99Ms: sample.p99Ms, cpuMicroseconds });
    }
  }
  return Array.from(
    Map.groupBy(samples, ({ name }) => name),
    ([proxy, own]) => {
      const rates = own.map(({ rate }) => Math.round(rate));
      const median = (values: readonly number[]) => Number(quantile(values, 0.5).toPrecision(3));
      const p99s = own.flatMap(({ p99Ms }) => p99Ms ?? []);
      return {
        workload,
        proxy,
        rate: quantile(rates, 0.5),
        min: Math.min(...rates),
        max: Math.max(...rates),
        ...(p99s.length > 0 && { p99Ms: median(p99s) }),
        cpuMicroseconds: median(own.map((each) => each.cpuMicroseconds)),
      };
    },
  );
}

async function writeCertificate(directory: string) {
  const validity = { nowMs: Date.now(), validDays: 1 };
  const ca = await createCa({ commonName: "bench", ...validity });
  const pair = await issueCertificate(ca, { commonName: host, dnsNames: [host], usages: ["server"], ...validity });
  const files = { "tls.crt": pair.certificate, "tls.key": pair.key };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return files;
}

function ingressPidOf({ agent }: Cluster): number {
  return processTreeOf(agent!.pid).find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("part\0ingress"),
  )!;
}
