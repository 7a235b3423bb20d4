/**
 * Measures the Service proxy in a new network namespace: creating the rules for N Services with five endpoints each,
 * applying one change, and a TCP connect through a ClusterIP compared with a direct one. Needs root. Usage: `bun
 * bench/proxy.ts [-o json] [--services 10,1000,10000] [--connects N] [--changes N] [--mode nftables|iptables]`
 */
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { createPodNetwork } from "#node/network/io.ts";
import { createDataplanes } from "#node/proxy/io.ts";
import { createProxy } from "#node/proxy/index.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { isRoot, TestNamespace, timeConnects } from "#test/netns/netns.ts";
import { service, slice, testNode } from "#test/netns/objects.ts";
import { stringFlag, isJsonOutput, numberFlag } from "./support/flags.ts";

interface Results {
  readonly services: number;
  readonly applyAllMs: number;
  readonly changeP50Ms: number;
  readonly changeP99Ms: number;
  readonly directP50Us: number;
  readonly connectP50Us: number;
  readonly connectP99Us: number;
}

const endpointsPerService = 5;
const clusterCidr = "10.42.0.0/16";
const serviceCidr = "10.43.0.0/16";
const world = createSystemWorld({ level: "error" });
const options = {
  services: stringFlag("--services", "10,1000,10000").split(",").map(Number),
  connects: numberFlag("--connects", 5_000),
  changes: numberFlag("--changes", 300),
  mode: stringFlag("--mode", "nftables") as "nftables" | "iptables",
};

if (!isRoot) process.exit(1);
const home = openSync("/proc/thread-self/ns/net", "r");
const results: Results[] = [];
for (const count of options.services) results.push(await measure(count));
setNetworkNamespace(home);
closeSync(home);
report();
process.exit(0);

/** Only the last Service has real pods. The other Services' endpoints do not exist. */
async function measure(count: number): Promise<Results> {
  using node = new TestNamespace().loopbackUp();
  setNetworkNamespace(node.fd);
  const directory = mkdtempSync(join(tmpdir(), "kubun-bench-proxy-"));
  const network = createPodNetwork({ world, directory, podCidr: "10.42.0.0/24", clusterCidr });
  await network.start();
  const pods: { readonly namespace: TestNamespace; readonly ip: string }[] = [];
  for (let index = 0; index <= endpointsPerService; index++) {
    const namespace = new TestNamespace();
    const { ips } = await network.attach({ sandboxId: `pod-${index}`, netnsPath: namespace.path, portMappings: [] });
    pods.push({ namespace, ip: ips[0] ?? "" });
  }
  const [client, ...servers] = pods;
  const listeners = servers.map(({ namespace }) => namespace.listen("0.0.0.0", 8080));

  const services = new MemoryInformer<Service>();
  const endpointSlices = new MemoryInformer<EndpointSlice>();
  for (let index = 0; index < count; index++) {
    services.put(service(`s${index}`, clusterIp(index), [{ port: 80 }]));
    const real = index === count - 1 ? servers.map(({ ip }) => ip) : endpointsOf(index, 0);
    endpointSlices.put(slice(`s${index}`, real, [{ port: 8080 }]));
  }
  const dataplanes = await createDataplanes({ world, mode: options.mode, clusterCidr, serviceCidr });
  const proxy = createProxy({ world, services, endpointSlices, nodeName: testNode, dataplanes });
  let beganMs = performance.now();
  proxy.start();
  await proxy.synced;
  const applyAllMs = performance.now() - beganMs;

  const changes: number[] = [];
  for (let round = 1; round <= options.changes; round++) {
    const index = round % Math.max(count - 1, 1);
    const changed = slice(`s${index}`, count === 1 ? servers.map(({ ip }) => ip) : endpointsOf(index, round), [
      { port: 8080 },
    ]);
    beganMs = performance.now();
    endpointSlices.put(changed);
    await proxy.settled();
    changes.push(performance.now() - beganMs);
  }

  const target = { address: clusterIp(count - 1), port: 80, count: options.connects };
  const direct = { address: servers[0]?.ip ?? "", port: 8080, count: options.connects };
  const from = client!.namespace;
  for (const warmUp of [direct, target]) timeConnects(from, { ...warmUp, count: 500 }, listeners);
  const directMs = timeConnects(from, direct, listeners);
  const connectMs = timeConnects(from, target, listeners);

  await proxy.destroy();
  await network.destroy();
  for (const listener of listeners) listener[Symbol.dispose]();
  for (const { namespace } of pods) namespace[Symbol.dispose]();
  setNetworkNamespace(home);
  rmSync(directory, { recursive: true, force: true });
  return {
    services: count,
    applyAllMs,
    changeP50Ms: quantile(changes, 0.5),
    changeP99Ms: quantile(changes, 0.99),
    directP50Us: quantile(directMs, 0.5) * 1000,
    connectP50Us: quantile(connectMs, 0.5) * 1000,
    connectP99Us: quantile(connectMs, 0.99) * 1000,
  };
}

function clusterIp(index: number): string {
  const number = index + 256;
  return `10.43.${number >> 8}.${number & 255}`;
}

function endpointsOf(index: number, round: number): string[] {
  return Array.from({ length: endpointsPerService }, (_, each) => {
    const number = (index * endpointsPerService + each + round) % 50_000;
    return `10.42.${(number >> 8) + 1}.${number & 255}`;
  });
}

function report(): void {
  const { mode, connects, changes } = options;
  if (isJsonOutput) {
    console.log(JSON.stringify({ dataplane: mode, connects, changes, sizes: results }));
    return;
  }
  const row = (cells: readonly string[]) => cells.map((cell) => cell.padStart(14)).join("");
  const lines = [
    `${mode}, ${endpointsPerService} endpoints each, ${changes} changes, ${connects} connects`,
    row(["services", "apply all ms", "change p50 ms", "p99 ms", "direct p50 µs", "connect p50", "p99"]),
  ];
  for (const each of results) {
    lines.push(
      row([
        String(each.services),
        each.applyAllMs.toFixed(1),
        each.changeP50Ms.toFixed(2),
        each.changeP99Ms.toFixed(2),
        each.directP50Us.toFixed(0),
        each.connectP50Us.toFixed(0),
        each.connectP99Us.toFixed(0),
      ]),
    );
  }
  process.stdout.write(`${lines.join("\n")}\n`);
}
