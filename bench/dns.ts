/**
 * Measures UDP DNS throughput for a cluster name, a nonexistent name (which `ndots:5` resolvers query before every
 * external name), and a cached external name. Also measures dnsmasq if it is installed. The server runs in a separate
 * process, in a new network namespace. Needs root. Usage: `bun bench/dns.ts [-o json] [--services N] [--seconds S]
 * [--outstanding N]`
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { setNetworkNamespace } from "#lib/linux/io.ts";
import { RouteSocket } from "#lib/netlink/index.ts";
import { createDns } from "#node/dns/index.ts";
import { encodeQuery, recordTypes, responseCodeOf } from "#node/dns/wire.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { isRoot, TestNamespace } from "#test/netns/netns.ts";
import { service } from "#test/netns/objects.ts";
import { cpuSeconds } from "./support/agent.ts";
import { isJsonOutput, numberFlag } from "./support/flags.ts";

interface Results {
  readonly server: string;
  readonly question: string;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Server CPU time per query. */
  readonly cpuMicroseconds: number;
}

interface Server {
  readonly server: string;
  readonly address: string;
  readonly process: Bun.Subprocess;
}

const ourAddress = "10.43.0.10";
const dnsmasqAddress = "10.43.0.11";
const upstreamAddress = "10.43.0.12";
const outsideName = "www.example.com";
const options = {
  serve: process.argv.includes("--serve"),
  services: numberFlag("--services", 10_000),
  seconds: numberFlag("--seconds", 3),
  outstanding: numberFlag("--outstanding", 64),
};

if (options.serve) await serve();
else await main();

async function main(): Promise<void> {
  if (!isRoot) process.exit(1);
  using node = new TestNamespace().loopbackUp();
  setNetworkNamespace(node.fd);
  addAddresses([dnsmasqAddress, upstreamAddress]);
  await startUpstream();
  const results: Results[] = [];
  const ours = Bun.spawn([process.execPath, import.meta.path, "--serve", "--services", String(options.services)], {
    stdout: "pipe",
    stderr: "inherit",
  });
  await firstByte(ours.stdout);
  const directory = mkdtempSync(join(tmpdir(), "kubun-bench-dns-"));
  const servers: Server[] = [{ server: "kubun", address: ourAddress, process: ours }];
  if (Bun.which("dnsmasq") !== null) {
    servers.push({ server: "dnsmasq", address: dnsmasqAddress, process: await startDnsmasq(directory) });
  }
  // Alternate between the servers, so that load changes affect both.
  for (const [question, name] of questions()) {
    for (const server of servers) results.push(await measure(server, question, name));
  }
  for (const server of servers) server.process.kill();
  rmSync(directory, { recursive: true, force: true });
  report(results);
  process.exit(0);
}

function questions(): [string, string][] {
  return [
    ["cluster", serviceName(options.services - 1)],
    ["nxdomain", `${outsideName}.default.svc.cluster.local`],
    ["cached", outsideName],
  ];
}

function serviceName(index: number): string {
  return `s${index}.default.svc.cluster.local`;
}

function clusterIp(index: number): string {
  return `10.43.${(index >> 8) + 1}.${index & 255}`;
}

/** Runs in the child process: starts kubun's DNS server with many Services. */
async function serve(): Promise<void> {
  const services = new MemoryInformer<Service>();
  for (let index = 0; index < options.services; index++) {
    services.put(service(`s${index}`, clusterIp(index), [{ port: 80 }]));
  }
  const dns = createDns({
    world: createSystemWorld({ level: "error" }),
    services,
    endpointSlices: new MemoryInformer<EndpointSlice>(),
    address: ourAddress,
    upstreamServers: [upstreamAddress],
  });
  await dns.start();
  process.stdout.write("ready\n");
}

async function startDnsmasq(directory: string): Promise<Bun.Subprocess> {
  const hosts = join(directory, "hosts");
  const lines = Array.from({ length: options.services }, (_, index) => `${clusterIp(index)} ${serviceName(index)}`);
  writeFileSync(hosts, `${lines.join("\n")}\n`);
  const dnsmasq = Bun.spawn(
    [
      "dnsmasq",
      "--keep-in-foreground",
      "--conf-file=/dev/null",
      "--user=root",
      "--pid-file",
      "--no-resolv",
      "--no-hosts",
      `--addn-hosts=${hosts}`,
      "--local=/cluster.local/",
      `--server=${upstreamAddress}`,
      `--listen-address=${dnsmasqAddress}`,
      "--bind-interfaces",
      "--cache-size=10000",
    ],
    { stdout: "inherit", stderr: "inherit" },
  );
  const message = encodeQuery({ id: 1, name: serviceName(0), type: recordTypes.A });
  // dnsmasq does not report readiness, so retry until it responds.
  while (!(await isAnswered(dnsmasqAddress, message)));
  return dnsmasq;
}

async function isAnswered(address: string, message: Uint8Array): Promise<boolean> {
  const outcome = Promise.withResolvers<boolean>();
  const socket = await Bun.udpSocket({
    connect: { hostname: address, port: 53 },
    socket: { data: () => outcome.resolve(true), error: () => outcome.resolve(false) },
  });
  const cancel = setTimeout(() => outcome.resolve(false), 50);
  socket.send(message);
  const answered = await outcome.promise;
  clearTimeout(cancel);
  socket.close();
  return answered;
}

/** Sends queries over a few sockets for a fixed time, keeping `outstanding` in flight. */
async function measure(
  { server, address, process: { pid } }: Server,
  question: string,
  name: string,
): Promise<Results> {
  const socketCount = 4;
  const perSocket = Math.ceil(options.outstanding / socketCount);
  const message = encodeQuery({ id: 0, name, type: recordTypes.A });
  const expected = question === "nxdomain" ? 3 : 0;
  const times: number[] = [];
  const done = Promise.withResolvers<void>();
  let measuring = false;
  let finished = false;
  for (let index = 0; index < socketCount; index++) {
    const sentMs = new Float64Array(perSocket);
    const socket: Bun.udp.ConnectedSocket<"uint8array"> = await Bun.udpSocket({
      connect: { hostname: address, port: 53 },
      binaryType: "uint8array",
      socket: {
        data(_socket, answer) {
          const id = ((answer[0] ?? 0) << 8) | (answer[1] ?? 0);
          if (responseCodeOf(answer) !== expected) done.reject(new Error(`code ${responseCodeOf(answer)} for ${name}`));
          const nowMs = performance.now();
          if (measuring) times.push(nowMs - (sentMs[id] ?? nowMs));
          if (finished) return;
          sentMs[id] = nowMs;
          message[0] = id >> 8;
          message[1] = id & 255;
          socket.send(message);
        },
      },
    });
    for (let id = 0; id < perSocket; id++) {
      message[0] = id >> 8;
      message[1] = id & 255;
      sentMs[id] = performance.now();
      socket.send(message);
    }
    void done.promise.finally(() => socket.close());
  }
  let cpuBefore = 0;
  setTimeout(() => ([measuring, cpuBefore] = [true, cpuSeconds(pid)]), 500);
  setTimeout(
    () => {
      finished = true;
      done.resolve();
    },
    500 + options.seconds * 1000,
  );
  await done.promise;
  return {
    server,
    question,
    perSecond: times.length / options.seconds,
    p50Ms: quantile(times, 0.5),
    p99Ms: quantile(times, 0.99),
    cpuMicroseconds: ((cpuSeconds(pid) - cpuBefore) * 1e6) / times.length,
  };
}

/** Answers every query with the same address and a one-minute TTL. */
async function startUpstream(): Promise<void> {
  await Bun.udpSocket({
    hostname: upstreamAddress,
    port: 53,
    binaryType: "uint8array",
    socket: {
      data(socket, message, port, source) {
        const end = message.indexOf(0, 12) + 5;
        const answer = new Uint8Array(end + 16);
        answer.set(message.subarray(0, end));
        answer.set([0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0], 2);
        answer.set([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 192, 0, 2, 7], end);
        socket.send(answer, port, source);
      },
      error: () => undefined,
    },
  });
}

function addAddresses(addresses: readonly string[]): void {
  using route = new RouteSocket();
  const interfaceIndex = route.link("lo")?.index ?? 0;
  for (const address of addresses) route.addAddress({ interfaceIndex, address: `${address}/32` });
}

async function firstByte(stream: ReadableStream<Uint8Array>): Promise<void> {
  const reader = stream.getReader();
  await reader.read();
  reader.releaseLock();
}

function report(results: readonly Results[]): void {
  if (isJsonOutput) {
    console.log(JSON.stringify({ services: options.services, outstanding: options.outstanding, queries: results }));
    return;
  }
  const row = (cells: readonly string[]) =>
    cells.map((cell, index) => (index < 2 ? cell.padEnd(10) : cell.padStart(13))).join("");
  const lines = [
    `${options.services} Services, ${options.outstanding} queries in flight`,
    row(["server", "question", "per second", "p50 ms", "p99 ms", "CPU µs"]),
  ];
  for (const { server, question, perSecond, p50Ms, p99Ms, cpuMicroseconds } of results) {
    lines.push(
      row([server, question, perSecond.toFixed(0), p50Ms.toFixed(2), p99Ms.toFixed(2), cpuMicroseconds.toFixed(1)]),
    );
  }
  process.stdout.write(`${lines.join("\n")}\n`);
}
