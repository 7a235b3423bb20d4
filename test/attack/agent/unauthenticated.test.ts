/** An unauthenticated client that floods the ports of a server and of a worker. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect as connectTls } from "node:tls";
import { clusterApiPaths } from "#store/cluster/index.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { isLongRun } from "../../support/long-run.ts";
import { cannotRun } from "../../support/skip.ts";
import { AttackedCluster } from "./attacked-cluster.ts";

const connections = 30;
const requestsEach = isLongRun ? 10 : 2;
const growthBytesMax = 50e6;
/** Nested arrays take the most memory when they are parsed. */
const nested = Buffer.from("[".repeat(1_500_000) + "]".repeat(1_500_000));

interface Target {
  readonly host: string;
  readonly port: number;
  readonly path: string;
}

/** Posts one large body. Returns the status, or 0 if the server closed the connection first. */
type Post = (target: Target) => Promise<number>;

/** Sends the whole body regardless of the response. */
const overHttp1 =
  (headers: string, ...body: readonly (Uint8Array | string)[]): Post =>
  async ({ host, port, path }) => {
    const socket = connectTls({ host, port, rejectUnauthorized: false });
    const received: Buffer[] = [];
    socket.on("data", (bytes: Buffer) => received.push(bytes)).on("error", () => socket.destroy());
    socket.write(`POST ${path} HTTP/1.1\r\nhost: kubun\r\nconnection: close\r\n${headers}\r\n\r\n`);
    for (const part of body) socket.write(part);
    await new Promise((resolve) => socket.once("close", resolve));
    return Number(Buffer.concat(received).toString().split(" ")[1] ?? 0);
  };

const overHttp2: Post = async ({ host, port, path }) => {
  const session = connectHttp2(`https://${host}:${port}`, { rejectUnauthorized: false });
  const status = Promise.withResolvers<number>();
  session.on("error", () => status.resolve(0));
  const stream = session.request({ ":method": "POST", ":path": path });
  stream.on("response", (headers) => status.resolve(headers[":status"])).on("error", () => status.resolve(0));
  stream.on("close", () => status.resolve(0)).end(nested);
  return status.promise.finally(() => session.destroy());
};

const compressed = Bun.gzipSync(nested);
const withLength = overHttp1(`content-length: ${nested.length}`, nested);
const chunked = overHttp1("transfer-encoding: chunked", `${nested.length.toString(16)}\r\n`, nested, "\r\n0\r\n\r\n");
const gzipped = overHttp1(`content-encoding: gzip\r\ncontent-length: ${compressed.length}`, compressed);
const withWrongToken = overHttp1(`authorization: Bearer wrong\r\ncontent-length: ${nested.length}`, nested);

describe.skipIf(cannotRun(skipReason))("an unauthenticated client", () => {
  const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
  const server = new Cluster(["--node-name", "n1", ...flags]);
  const worker = new Cluster(["--node-name", "n2", ...flags], { bind: "127.0.0.2" });
  let cluster: AttackedCluster;

  beforeAll(async () => {
    await server.start();
    cluster = await AttackedCluster.of(server);
    await worker.join(server.bind, (await server.cli(["token", "create", "--role", "worker"])).stdout.trim());
  });
  afterAll(async () => {
    await worker[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
  });

  const api = (path: string, node = server): Target => ({ host: node.bind, port: 6443, path });

  test.each([
    ["the join path", api(clusterApiPaths.join), withLength, 413],
    ["the join path, in chunks", api(clusterApiPaths.join), chunked, 413],
    ["the join path, over HTTP/2", api(clusterApiPaths.join), overHttp2, 413],
    ["the join path, compressed", api(clusterApiPaths.join), gzipped, 400],
    ["the join path of a worker", api(clusterApiPaths.join, worker), withLength, 413],
    ["the membership path", api(clusterApiPaths.membership), withLength, 413],
    ["the renewal path", api(clusterApiPaths.certificates), withLength, 413],
    ["a resource, with a wrong token", api("/api/v1/namespaces"), withWrongToken, 401],
    ["the registry", api("/v2/x/blobs/uploads/"), withLength, 401],
    ["the kubelet", { host: server.bind, port: 10250, path: "/backups/save" }, withLength, 401],
    ["the peer port", { host: server.bind, port: 2380, path: "/" }, withLength, 0],
    ["the etcd port", { host: server.bind, port: 2379, path: "/" }, withLength, 0],
  ])("raises the memory of a node by at most 50 MB with 3 MB bodies to %s", async (what, target, post, status) => {
    const pids = processesOf((target.host === worker.bind ? worker : server).agent!.pid);
    const before = residentBytes(pids);
    let peak = before;
    const statuses = new Set<number>();
    async function flood(): Promise<void> {
      for (let count = 0; count < requestsEach; count++) {
        statuses.add(await post(target));
        peak = Math.max(peak, residentBytes(pids));
      }
    }
    await cluster.besides(() => Promise.all(Array.from({ length: connections }, flood)));
    console.log(`${what}: memory grew by ${Math.round((peak - before) / 1e6)} MB`);
    expect(peak - before).toBeLessThanOrEqual(growthBytesMax);
    expect([...statuses]).toContain(status);
  });

  test("holds no flow control seat with bodies that never end", async () => {
    const stalled = Array.from({ length: 400 }, () =>
      connectTls({ host: server.bind, port: 6443, rejectUnauthorized: false }).on("error", () => undefined),
    );
    const head = `POST ${clusterApiPaths.join} HTTP/1.1\r\nhost: kubun\r\ncontent-length: 100\r\nexpect: 100-continue\r\n\r\n`;
    for (const socket of stalled) socket.write(head);
    await Promise.all(stalled.map((socket) => once(socket, "data")));
    const answer = await cluster.fetch(clusterApiPaths.ca, { keepalive: false });
    for (const socket of stalled) socket.destroy();
    expect(answer.status).toBe(200);
  });
});

/** Returns the process and its children. */
function processesOf(pid: number): readonly number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  return [pid, ...children.filter(Boolean).map(Number)];
}

/** Returns the sum of the resident set sizes. */
function residentBytes(pids: readonly number[]): number {
  const kibOf = (pid: number) => Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]);
  return pids.reduce((sum, pid) => sum + 1024 * kibOf(pid), 0);
}
