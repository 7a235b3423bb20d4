/**
 * Benchmarks the API server on an in-memory store: GET, create, PATCH, a LIST of 10,000 and watch delivery, both in
 * process and over TLS with HTTP/1.1 and HTTP/2.
 *
 * `--webhooks W` adds W mutating and W validating webhooks that match none of the benchmark's writes. `--audit default`
 * writes the audit log to a file, and `--audit all` also logs reads.
 *
 * ```
 * bun bench/api.ts [-o json] [--objects N] [--seconds S] [--concurrency C] [--webhooks W] [--audit off|default|all]
 * ```
 */
import { writeFileSync } from "node:fs";
import { connect as connectHttp2, type ClientHttp2Session } from "node:http2";
import { Agent, request as requestHttps } from "node:https";
import { join } from "node:path";
import { openAuditLog } from "#apiserver/index.ts";
import { CredentialRegistry } from "#cluster/users/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { parseCa, sha256Hex } from "#lib/pki/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { quantile } from "#lab/bench/statistics.ts";
import { listenLocally, testPki, type TestPki } from "#test/integration/apiserver/certificates.ts";
import {
  defaultConfigMapsPath,
  mergePatch,
  pod,
  defaultPodsPath,
  serviceAccount,
} from "#test/integration/apiserver/fixtures.ts";
import { admin, startServer, type TestServer } from "#test/integration/apiserver/harness.ts";
import { webhook } from "#test/integration/apiserver/webhook-server.ts";
import { removeTestDirectories, testDirectory } from "#test/support/test-directory.ts";
import { stringFlag, isJsonOutput, numberFlag } from "./support/flags.ts";

/** Sends one request and reads the whole response. Rejects if the code is unexpected. */
type Send = (method: string, path: string, body?: string, headers?: Headers) => Promise<Uint8Array>;
type Headers = Readonly<Record<string, string>>;

const protobuf = "application/vnd.kubernetes.protobuf";
const asTable = "application/json;as=Table;v=v1;g=meta.k8s.io";

interface Transport {
  readonly name: "inProcess" | "protobuf" | "http1" | "http2";
  readonly send: Send;
  close(): void;
}

interface Results {
  readonly operation: string;
  readonly transport: string;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time per operation, including the client. Largely unaffected by other load on the machine. */
  readonly cpuUs: number;
}

const options = {
  objects: numberFlag("--objects", 10_000),
  seconds: numberFlag("--seconds", 2),
  concurrency: numberFlag("--concurrency", 32),
  webhooks: numberFlag("--webhooks", 0),
  transports: stringFlag("--transports", "inProcess,protobuf,http1,http2").split(","),
};
const results: Results[] = [];
const audit = await openAudit(stringFlag("--audit", "off"));
const pki = await testPki();
const api = await startServer({ ...(audit && { audit: audit.log }), userCertificates: await startRegistry(pki) });
const emptyBytes = await usedBytes();
await prepare(api, options.objects);
const bytesPerObject = ((await usedBytes()) - emptyBytes) / options.objects;
for (const kind of ["mutating", "validating"]) await configureWebhooks(api, kind);
const listener = await listenLocally(api);
for (const open of [inProcess, inProcessProtobuf, http1, http2]) {
  const transport = open(api, pki, listener.port);
  if (options.transports.includes(transport.name)) await measureTransport(transport);
  transport.close();
}
const deliveries: { readonly watchers: number; readonly form: "json" | "protobuf"; readonly perSecond: number }[] = [];
for (const watchers of [1, 100, 1_000]) {
  const events = Math.min(1_000, 20_000 / watchers);
  deliveries.push({ watchers, form: "json", perSecond: await measureWatch(watchers, events, "application/json") });
  deliveries.push({ watchers, form: "protobuf", perSecond: await measureWatch(watchers, events, protobuf) });
}
const bystanders = {
  none: await measureBystanders(() => undefined),
  ofOneObject: await measureBystanders((index) => `metadata.name%3Dother-${index}`),
  ofOneNode: await measureBystanders((index) => `spec.nodeName%3Dnode-${index}`),
};
report();
await listener.close();
await api[Symbol.asyncDispose]();
await audit?.close();
removeTestDirectories();
process.exit(0);

function openAudit(mode: string): ReturnType<typeof openAuditLog> | undefined {
  if (mode === "off") return undefined;
  const directory = testDirectory();
  const policyFile = join(directory, "policy.yaml");
  if (mode === "all")
    writeFileSync(policyFile, "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{ level: Metadata }]");
  return openAuditLog(createSystemWorld({ level: "error" }), {
    policyFile: mode === "all" ? policyFile : undefined,
    log: {
      path: join(directory, "audit.log"),
      bytesMax: 2 ** 27,
      ageMaxMs: 0,
      backupsMax: 1,
      compresses: false,
      mode: "batch",
      batch: { bufferSize: 10_000, sizeMax: 400, waitMs: 0, parallelMax: 1 },
    },
    webhook: undefined,
    parts: [],
  });
}

/** Memory in use after a garbage collection. */
async function usedBytes(): Promise<number> {
  for (let round = 0; round < 3; round++) {
    Bun.gc(true);
    await Bun.sleep(10);
  }
  return process.memoryUsage().rss;
}

async function prepare({ call }: TestServer, count: number): Promise<void> {
  await call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
  for (let index = 0; index < count; index += 100) {
    await Promise.all(
      Array.from({ length: Math.min(100, count - index) }, (_, offset) =>
        call("POST", defaultPodsPath, pod(`pod-${index + offset}`)),
      ),
    );
  }
}

async function configureWebhooks({ call }: TestServer, kind: string): Promise<void> {
  const rules = [{ operations: ["*"], apiGroups: ["apps"], apiVersions: ["v1"], resources: ["*"] }];
  const clientConfig = { url: "https://127.0.0.1:1/" };
  const webhooks = Array.from({ length: options.webhooks }, (_, index) =>
    webhook(`w${index}`, clientConfig, { rules }),
  );
  await call("POST", `/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`, {
    metadata: { name: "others" },
    webhooks,
  });
}

async function measureTransport(transport: Transport): Promise<void> {
  const { send } = transport;
  const { objects } = options;
  let serial = 0;
  const randomPod = () => `${defaultPodsPath}/pod-${Math.floor(Math.random() * objects)}`;
  await measure("get", transport, () => send("GET", randomPod()));
  await measure("create", transport, () => {
    const metadata = { name: `${transport.name.toLowerCase()}-${serial++}` };
    return send(
      "POST",
      defaultConfigMapsPath,
      JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata, data: { a: "b" } }),
    );
  });
  const owned = `${transport.name.toLowerCase()}-updated`;
  const update = () => ({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: owned },
    data: { n: String(serial++) },
  });
  await send("POST", defaultConfigMapsPath, JSON.stringify(update()));
  await measure("update", transport, () => send("PUT", `${defaultConfigMapsPath}/${owned}`, JSON.stringify(update())));
  await measure("patch", transport, () => {
    const patch = { metadata: { annotations: { "example.com/serial": String(serial++) } } };
    const headers = { "content-type": "application/strategic-merge-patch+json" };
    return send("PATCH", randomPod(), JSON.stringify(patch), headers);
  });
  await measure("list500", transport, () => send("GET", `${defaultPodsPath}?limit=500`), 1);
  await measure("list1000", transport, () => send("GET", `${defaultPodsPath}?limit=1000`), 1);
  await measure(`list${objects}`, transport, () => send("GET", defaultPodsPath), 1);
  if (transport.name !== "protobuf") {
    await measure(
      "table1000",
      transport,
      () => send("GET", `${defaultPodsPath}?limit=1000`, undefined, { accept: asTable }),
      1,
    );
  }
}

async function measure(
  operation: string,
  transport: Transport,
  once: () => Promise<unknown>,
  concurrency = options.concurrency,
): Promise<void> {
  for (let warm = 0; warm < (concurrency === 1 ? 3 : 200); warm++) await once();
  const latencies: number[] = [];
  const cpuBefore = process.cpuUsage();
  const start = performance.now();
  const end = start + options.seconds * 1000;
  const work = async () => {
    while (performance.now() < end) {
      const before = performance.now();
      await once();
      latencies.push(performance.now() - before);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  const elapsedSeconds = (performance.now() - start) / 1000;
  const { user, system } = process.cpuUsage(cpuBefore);
  results.push({
    operation,
    transport: transport.name,
    perSecond: latencies.length / elapsedSeconds,
    p50Ms: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    cpuUs: (user + system) / latencies.length,
  });
}

/** Returns total watch events per second, measured until every watcher has received the last change. */
async function measureWatch(watchers: number, events: number, accept: string): Promise<number> {
  const path = `${defaultPodsPath}?watch=1&resourceVersion=0&fieldSelector=metadata.name%3Dpod-0`;
  const last = new TextEncoder().encode("the last one");
  const watches = await Promise.all(
    Array.from({ length: watchers }, () =>
      api.server.handle(new Request(`https://api${path}`, { headers: { accept } }), admin),
    ),
  );
  const start = performance.now();
  const reading = Promise.all(
    watches.map(async (watch) => {
      for await (const chunk of watch.body!) if (Buffer.from(chunk).includes(last)) return;
    }),
  );
  for (let index = 1; index <= events; index++) {
    const annotations = { "example.com/n": index === events ? "the last one" : String(index) };
    await api.call("PATCH", `${defaultPodsPath}/pod-0`, { metadata: { annotations } }, mergePatch);
  }
  await reading;
  const seconds = (performance.now() - start) / 1000;
  await api.call("PATCH", `${defaultPodsPath}/pod-0`, { metadata: { annotations: null } }, mergePatch);
  return (watchers * events) / seconds;
}

/**
 * Returns the CPU time per patch in microseconds, while 5,000 clients each watch an unrelated Secret or one node's
 * pods.
 */
async function measureBystanders(selectorOf: (index: number) => string | undefined): Promise<number> {
  const selectors = Array.from({ length: 5_000 }, (_, index) => selectorOf(index)).filter((each) => each !== undefined);
  const abort = new AbortController();
  for (const selector of selectors) {
    const path = `${defaultPodsPath}?watch=1&resourceVersion=0&fieldSelector=${selector}`;
    const { body } = await api.server.handle(new Request(`https://api${path}`, { signal: abort.signal }), admin);
    void new Response(body).arrayBuffer();
  }
  const patch = (index: number) =>
    api.call(
      "PATCH",
      `${defaultPodsPath}/pod-0`,
      { metadata: { annotations: { "example.com/n": String(index) } } },
      mergePatch,
    );
  for (let index = 0; index < 500; index++) await patch(index);
  const before = process.cpuUsage();
  for (let index = 0; index < 2_000; index++) await patch(index);
  const { user, system } = process.cpuUsage(before);
  abort.abort();
  return (user + system) / 2_000;
}

function inProcess(server: TestServer): Transport {
  return direct(server, "inProcess", "application/json");
}

function inProcessProtobuf(server: TestServer): Transport {
  return direct(server, "protobuf", protobuf);
}

function direct({ server }: TestServer, name: Transport["name"], accept: string): Transport {
  return {
    name,
    close: () => {},
    async send(method, path, body, more) {
      const headers = { accept, "content-type": "application/json", ...more };
      const init = { method, headers, ...(body === undefined ? {} : { body }) };
      const response = await server.handle(new Request(`https://api${path}`, init), admin);
      if (!response.ok) throw new Error(await response.text());
      return new Uint8Array(await response.arrayBuffer());
    },
  };
}

function http1(_api: TestServer, { ca, admin: client }: TestPki, port: number): Transport {
  const agent = new Agent({ keepAlive: true, maxSockets: options.concurrency });
  const base = { host: "127.0.0.1", port, agent, ca: ca.certificate, cert: client.certificate, key: client.key };
  return {
    name: "http1",
    close: () => agent.destroy(),
    send: (method, path, body, more) =>
      new Promise((resolve, reject) => {
        const ofBody = { "content-type": "application/json", "content-length": Buffer.byteLength(body ?? "") };
        const headers = { ...(body === undefined ? {} : ofBody), ...more };
        const request = requestHttps({ ...base, method, path, headers }, (response) => {
          const chunks: Buffer[] = [];
          response.on("data", (chunk: Buffer) => chunks.push(chunk));
          response.on("end", () => settle(response.statusCode ?? 0, Buffer.concat(chunks), resolve, reject));
        });
        request.on("error", reject);
        request.end(body);
      }),
  };
}

function http2(_api: TestServer, { ca, admin: client }: TestPki, port: number): Transport {
  const session: ClientHttp2Session = connectHttp2(`https://127.0.0.1:${port}`, {
    ca: ca.certificate,
    cert: client.certificate,
    key: client.key,
  });
  return {
    name: "http2",
    close: () => session.close(),
    send: (method, path, body, more) =>
      new Promise((resolve, reject) => {
        const type = body === undefined ? {} : { "content-type": "application/json" };
        const stream = session.request({ ":method": method, ":path": path, ...type, ...more });
        const chunks: Buffer[] = [];
        let code = 0;
        stream.on("response", (headers) => (code = Number(headers[":status"])));
        stream.on("data", (chunk: Buffer) => chunks.push(chunk));
        stream.on("end", () => settle(code, Buffer.concat(chunks), resolve, reject));
        stream.on("error", reject);
        stream.end(body);
      }),
  };
}

function settle(code: number, body: Buffer, resolve: (body: Uint8Array) => void, reject: (error: Error) => void): void {
  if (code >= 200 && code < 300) resolve(body);
  else reject(new Error(`${code} ${body.toString().slice(0, 200)}`));
}

function report(): void {
  if (isJsonOutput) {
    const { objects, concurrency } = options;
    const patches = Object.entries(bystanders).map(([otherWatches, patchCpuUs]) => ({ otherWatches, patchCpuUs }));
    console.log(JSON.stringify({ objects, concurrency, bytesPerObject, requests: results, deliveries, patches }));
    return;
  }
  const row = (cells: readonly string[]) =>
    cells.map((cell, index) => (index < 2 ? cell.padEnd(12) : cell.padStart(12))).join("");
  const lines = [row(["operation", "transport", "per second", "p50 ms", "p99 ms", "cpu µs"])];
  for (const { operation, transport, perSecond, p50Ms, p99Ms, cpuUs } of results) {
    lines.push(row([operation, transport, perSecond.toFixed(0), p50Ms.toFixed(2), p99Ms.toFixed(2), cpuUs.toFixed(0)]));
  }
  lines.push("", "watch deliveries per second, in process:");
  for (const { watchers, form, perSecond } of deliveries) lines.push(row([`${watchers}`, form, perSecond.toFixed(0)]));
  const { none, ofOneObject, ofOneNode } = bystanders;
  lines.push("", "CPU time per patch, µs, while 5,000 other clients watch");
  lines.push(
    `nothing ${none.toFixed(0)}, each another object ${ofOneObject.toFixed(0)}, each a node ${ofOneNode.toFixed(0)}`,
  );
  lines.push("", `memory: ${(bytesPerObject / 1024).toFixed(1)} KiB a pod`);
  process.stdout.write(`${lines.join("\n")}\n`);
}

/** Requests over TLS are checked against 1,000 revocations, and their use is recorded, as on a real server. */
async function startRegistry({ ca }: TestPki): Promise<CredentialRegistry> {
  const world = createSystemWorld({ level: "error" });
  const revocations = new RevocationList(join(testDirectory(), "revocations.json"));
  revocations.add(
    Array.from({ length: 1_000 }, (_, index) => ({ digest: sha256Hex(String(index)), notAfterMs: 0 })),
    0,
  );
  const registry = new CredentialRegistry({
    world,
    storage: createMemoryStorage(world),
    pki: { ca: parseCa(ca.certificate, ca.key)! },
    revocations,
  });
  await registry.start();
  return registry;
}
