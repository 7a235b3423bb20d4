/**
 * Runs each attack against a fresh HTTP proxy process, while a legitimate client at another address sends a request
 * every 50 ms. Prints what the attacker achieved, the effect on the legitimate client, and the proxy's peak memory.
 * Needs root.
 *
 * The attacker and its backend represent other machines, so they run at a lower priority. The legitimate client has its
 * own backend, unless the attack targets a shared connection.
 *
 *     bun scripts/stress/ingress-attacks.ts [-o json] [--seconds 5] [--only NAME]
 */
import { readFileSync } from "node:fs";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { connect as connectTls } from "node:tls";
import { connect, createServer, type Socket } from "node:net";
import { setPriority } from "node:os";
import { Readable } from "node:stream";
import { quantile } from "#lab/bench/statistics.ts";
import { frameFlags, frameTypes, connectionPreface, settingIds } from "#lib/http/http2/frames.ts";
import { type Header, HpackEncoder } from "#lib/http/http2/hpack.ts";
import { cpuSeconds, reexecInNetworkNamespace } from "../../bench/support/agent.ts";
import { stringFlag, isJsonOutput, numberFlag } from "../../bench/support/flags.ts";
import { startProxy } from "./support/ingress-proxy.ts";

const options = { seconds: numberFlag("--seconds", 5), only: stringFlag("--only", ""), role: stringFlag("--role", "") };
const address = "127.0.0.1";
const attacker = "127.0.0.2";
const port = 8080;
const backendPort = 8081;
const http2Port = 8082;
const harmlessPort = 8083;
const tlsPort = 8443;
const host = "s0.test";
const largeBytes = 4 * 1024 * 1024;
const hidden = `GET /smuggled HTTP/1.1\r\nhost: ${host}\r\n\r\n`;
const post = (lines: string, body: string): string => `POST / HTTP/1.1\r\nhost: ${host}\r\n${lines}\r\n\r\n${body}`;
const get = (path: string, lines = ""): string => `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n${lines}\r\n`;

/** Each attack returns a description of what it achieved. */
const attacks: Readonly<Record<string, () => Promise<string>>> = {
  none: () => Bun.sleep(options.seconds * 1000).then(() => ""),
  smuggling: smuggle,
  "endless headers": () => flood(`GET / HTTP/1.1\r\n`, () => `x: ${"x".repeat(8_000)}\r\n`),
  "15,000 stalled connections": () => hold(15_000, "GET / HTTP/1.1\r\n"),
  "2,000 unread responses": () => hold(2_000, get("/large")),
  "HTTP/2: 50 × 128 streams with a zero window": () => {
    const requests = Array.from({ length: 128 }, (_, index) => request(2 * index + 1, "/large"));
    return hold(50, Buffer.concat([opening(0), ...requests]));
  },
  "HTTP/2: rapid reset": () =>
    flood(opening(), (n) => Buffer.concat([request(2 * n + 1, "/"), frame(frameTypes.reset, 0, 2 * n + 1, uint32(8))])),
  "HTTP/2: rapid reset mixed with invalid requests": () =>
    flood(opening(), (n) =>
      Buffer.concat([
        request(4 * n + 1, "/"),
        frame(frameTypes.reset, 0, 4 * n + 1, uint32(8)),
        request(4 * n + 3, "/.."),
      ]),
    ),
  "HTTP/2: 160 × 128 unfinished request bodies": () =>
    hold(
      160,
      Buffer.concat([
        opening(),
        ...Array.from({ length: 128 }, (_, index) => request(2 * index + 1, "/silent", [], 0)),
      ]),
    ),
  "40 unread responses from an HTTP/2 backend": () => hold(40, get("/grpc/large")),
  "300 uploads that the backend does not read": () =>
    hold(300, `POST /deaf HTTP/1.1\r\nhost: ${host}\r\ncontent-length: 99999999\r\n\r\n${"x".repeat(8_000_000)}`),
  "5,000 unfinished 30 KB headers": () => hold(5_000, `GET / HTTP/1.1\r\nx: ${"x".repeat(30_000)}`),
  "pipelined requests": () => flood("", () => get("/..")),
  "password guessing": () => flood("", (n) => get("/private", `authorization: Basic ${btoa(`ada:${n}`)}\r\n`)),
  "TLS handshakes": repeatHello,
  "HTTP/2: CONTINUATION": () =>
    flood(Buffer.concat([opening(), frame(frameTypes.headers, 0, 1)]), () => frame(frameTypes.continuation, 0, 1)),
  "HTTP/2: PING": () => flood(opening(), () => frame(frameTypes.ping, 0, 0, new Uint8Array(8))),
  "HTTP/2: SETTINGS": () => flood(opening(), () => frame(frameTypes.settings, 0, 0)),
};

await reexecInNetworkNamespace();
if (options.role === "attacker" || options.role === "backend") setPriority(10);
if (options.role === "proxy") await serve();
else if (options.role === "backend") serveBackend();
else if (options.role === "attacker") {
  console.log(await attacks[options.only]!());
  process.exit(0);
} else await main();

async function main(): Promise<void> {
  const rows: object[] = [];
  const spawn = (...args: string[]) =>
    Bun.spawn([process.execPath, import.meta.path, "--seconds", String(options.seconds), ...args], {
      stderr: "inherit",
    });
  const backend = spawn("--role", "backend");
  await backend.stdout.getReader().read();
  Bun.serve({ hostname: address, port: harmlessPort, fetch: () => new Response("ok") });
  for (const attack of Object.keys(attacks).filter((name) => name.includes(options.only))) {
    const proxy = spawn("--role", "proxy");
    await proxy.stdout.getReader().read();
    const path = attack.includes("HTTP/2 backend") ? "/grpc" : "/harmless";
    await ask(path);
    const cpuBefore = cpuSeconds(proxy.pid);
    const child = spawn("--role", "attacker", "--only", attack);
    const timesMs: number[] = [];
    while (child.exitCode === null) timesMs.push((await Promise.all([ask(path), Bun.sleep(50)]))[0]);
    const served = timesMs.filter((ms) => ms < Infinity);
    const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${proxy.pid}/status`, "utf8"))![1]);
    rows.push({
      attack,
      achieved: (await child.stdout.text()).trim(),
      smuggled: Number(await (await fetch(`http://${address}:${backendPort}/count`, { keepalive: false })).text()),
      othersFailed: `${timesMs.length - served.length} of ${timesMs.length}`,
      othersP50Ms: Math.round(quantile(served, 0.5)),
      othersMaxMs: Math.round(quantile(served, 1)),
      cpuSeconds: Math.round((cpuSeconds(proxy.pid) - cpuBefore) * 10) / 10,
      megabytes: Math.round(peak / 1024),
    });
    proxy.kill();
    await proxy.exited;
  }
  backend.kill();
  if (isJsonOutput) console.log(JSON.stringify(rows));
  else console.table(rows);
  process.exit(0);
}

/** Returns the latency in milliseconds, or Infinity if the request fails. */
async function ask(path: string): Promise<number> {
  const startMs = performance.now();
  const init = { headers: { host }, keepalive: false, signal: AbortSignal.timeout(10_000) };
  const text = await fetch(`http://${address}:${port}${path}`, init).then((response) => response.text(), String);
  return text === "ok" ? performance.now() - startMs : Infinity;
}

async function serve(): Promise<void> {
  const front = await startProxy({ routes: 1, backendPort, ports: [port, tlsPort] });
  front.service("grpc", [http2Port], "kubernetes.io/h2c");
  front.service("harmless", [harmlessPort]);
  front.route("harmless", { host, path: "/harmless" });
  front.route("grpc", { host, path: "/grpc" });
  const hash = "$6$8sFt66rZ$" + "x".repeat(86);
  front.data("Secret", "users", { auth: `ada:${hash}` });
  front.route("private", {
    host,
    path: "/private",
    service: "s0",
    annotations: { "auth-type": "basic", "auth-secret": "users" },
  });
  console.log("ready");
}

/**
 * Starts the backends, which count smuggled requests: any `/smuggled` request without the proxy's headers. It counts at
 * any position in the stream, because some server might parse the bytes that way.
 */
function serveBackend(): void {
  let smuggled = 0;
  const large = Buffer.alloc(largeBytes);
  const pieces = Array.from({ length: 320 }, () => large.subarray(0, 64 * 1024));
  createServer((socket) => {
    socket.on("error", () => undefined);
    socket.on("data", (bytes) => {
      const text = bytes.toString("latin1");
      if (/GET \/smuggled HTTP\/1\.1\r?\n(?![^]*x-forwarded-for)/.test(text)) smuggled++;
      if (text.startsWith("POST /deaf")) return void socket.pause();
      if (!/^[A-Z]+ \/(?!silent)/.test(text)) return;
      const isCount = text.startsWith("GET /count");
      const body = text.startsWith("GET /large") ? large : Buffer.from(isCount ? String(smuggled) : "ok");
      if (isCount) smuggled = 0;
      socket.write(`HTTP/1.1 200 OK\r\ncontent-length: ${body.length}\r\n\r\n`);
      socket.write(body);
    });
  }).listen({ port: backendPort, host: address, backlog: 8_192 });
  createHttp2Server({ maxSessionMemory: 10_000 })
    .on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => undefined).respond({ ":status": 200 });
      if (headers[":path"] === "/grpc/large") Readable.from(pieces).pipe(stream);
      else stream.end("ok");
    })
    .listen(http2Port, address);
  console.log("ready");
}

function open(to = port): Promise<Socket> {
  return new Promise((resolve) => {
    const socket: Socket = connect({ host: address, port: to, localAddress: attacker }, () => resolve(socket));
    socket.on("error", () => resolve(socket));
  });
}

/** Sends requests whose boundaries a proxy and a backend could disagree about. */
async function smuggle(): Promise<string> {
  const chunks = `0\r\n\r\n${hidden}`;
  const withLength = (line: string) => post(`content-length: ${chunks.length}\r\n${line}`, chunks);
  const overHttp2 = (...frames: readonly Uint8Array[]) => Buffer.concat([opening(), ...frames]);
  const begin = (...headers: readonly Header[]) => request(1, "/", headers, 0);
  const data = (text: string, bits: number = frameFlags.endStream) =>
    frame(frameTypes.data, bits, 1, Buffer.from(text));
  const encodings = ["transfer-encoding: chunked", "transfer-encoding : chunked", "transfer-encoding:\x0bchunked"];
  const messages = [
    ...[...encodings, "x: y\ntransfer-encoding: chunked", "x: y\rtransfer-encoding: chunked"].map(withLength),
    ...["transfer-encoding:\r\n chunked", "transfer-encoding: xchunked", "content-length: 5"].map(withLength),
    ...["+5", "0x5", "5, 5", "-1"].map((length) => post(`content-length: ${length}`, chunks)),
    post("transfer-encoding: chunked, identity", chunks),
    ...["1;\nx\r\n", "0x1\r\nx\r\n", "1\r\nxy\r\n", "10000000000000001\r\nx\r\n"].map((chunk) =>
      post(encodings[0]!, chunk + chunks),
    ),
    post(encodings[0]!, chunks).replace("HTTP/1.1", "HTTP/1.0"),
    overHttp2(begin(["content-length", "0"]), data(hidden)),
    overHttp2(begin(["transfer-encoding", "chunked"]), data(chunks)),
    overHttp2(request(1, "/", [["content-length", "50"]])),
    overHttp2(request(1, "/", [["x", `y\r\n\r\n${hidden}`]])),
    overHttp2(request(1, `/ HTTP/1.1\r\n\r\n${hidden}`)),
    overHttp2(begin(), data("x", 0), headerFrame(1, [["x", `y\r\n\r\n${hidden}`]], frameFlags.endStream)),
  ];
  for (const message of messages) {
    const socket = await open();
    socket.resume().write(message);
    await Bun.sleep(200);
    socket.destroy();
  }
  return `${messages.length} messages`;
}

/** Opens connections, sends `first`, and reads nothing. */
async function hold(count: number, first: string | Uint8Array): Promise<string> {
  const sockets: Socket[] = [];
  const bytes = Buffer.from(first);
  while (sockets.length < count) {
    const more = await Promise.all(Array.from({ length: Math.min(count, 500) }, () => open()));
    for (const socket of more) socket.pause().write(bytes);
    sockets.push(...more);
  }
  await Bun.sleep(options.seconds * 1000);
  // Count the attacker's connections on the proxy's side.
  const lines = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const established = lines.filter((line) => /: \w+:\w+ 0200007F:\w+ 01 /.test(line));
  return `holds ${established.length} connections`;
}

/** Sends `first`, then `next` as fast as possible, on eight connections. Reopens connections that close. */
async function flood(first: string | Uint8Array, next: (count: number) => string | Uint8Array): Promise<string> {
  const batch = Buffer.concat(Array.from({ length: 1_000 }, (_, count) => Buffer.from(next(count))));
  const endMs = performance.now() + options.seconds * 1000;
  let connections = 0;
  const work = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const socket = await open();
      connections++;
      socket.resume().write(first);
      while (socket.writable && performance.now() < endMs)
        await new Promise((resolve) => socket.write(batch, () => setImmediate(resolve)));
      socket.destroy();
    }
  };
  await Promise.race([Promise.all(Array.from({ length: 8 }, work)), Bun.sleep(options.seconds * 1000 + 1000)]);
  return `needs ${connections} connections`;
}

/** Replays one ClientHello, 200 at a time. Each costs the proxy a signature, and the attacker nothing. */
async function repeatHello(): Promise<string> {
  const hello = await new Promise<Buffer>((resolve) => {
    const recorder = createServer((socket) => socket.once("data", resolve)).listen(0, address, () =>
      connectTls({ host: address, port: (recorder.address() as { port: number }).port, servername: host }),
    );
  });
  const endMs = performance.now() + options.seconds * 1000;
  let count = 0;
  const work = async (): Promise<void> => {
    for (; performance.now() < endMs; count++) {
      const socket = await open(tlsPort);
      await new Promise((resolve) => socket.once("data", resolve).once("close", resolve).write(hello));
      socket.resetAndDestroy();
    }
  };
  await Promise.all(Array.from({ length: 200 }, work));
  return `${count} handshakes`;
}

function uint32(value: number): Uint8Array {
  return Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
}

function frame(type: number, bits: number, stream: number, payload: Uint8Array = new Uint8Array()): Uint8Array {
  return Buffer.concat([uint32(payload.length).subarray(1), Uint8Array.of(type, bits), uint32(stream), payload]);
}

function opening(windowBytes = 65_535): Uint8Array {
  const setting = Uint8Array.of(0, settingIds.initialWindowSize, ...uint32(windowBytes));
  return Buffer.concat([connectionPreface, frame(frameTypes.settings, 0, 0, setting)]);
}

function headerFrame(stream: number, headers: readonly Header[], bits: number): Uint8Array {
  return frame(frameTypes.headers, bits | frameFlags.endHeaders, stream, new HpackEncoder().encode(headers, false));
}

function request(
  stream: number,
  path: string,
  more: readonly Header[] = [],
  bits: number = frameFlags.endStream,
): Uint8Array {
  const pseudo = { ":method": "GET", ":scheme": "http", ":authority": host, ":path": path };
  return headerFrame(stream, [...Object.entries(pseudo), ...more], bits);
}
