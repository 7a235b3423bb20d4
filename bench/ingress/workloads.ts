/** The load generators: wrk for plain HTTP, h2load for TLS, and curl for downloads. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { quantile } from "#lab/bench/statistics.ts";
import { downloadBytes, type ProxyListenPorts } from "./peers.ts";

export interface HttpLoadOptions {
  /** Resolves to the loopback address, so that every client sends it in SNI. */
  readonly host: string;
  readonly ports: ProxyListenPorts;
  readonly seconds: number;
  readonly connections: number;
  readonly directory: string;
  /** Runs a generator on the cores that the proxies do not use, and returns its output. */
  readonly run: (command: readonly string[]) => Promise<string>;
}

export interface ThroughputSample {
  /** Requests, or megabytes for a download. */
  readonly count: number;
  readonly seconds: number;
  readonly p99Ms?: number;
}

const streamsPerConnection = 4;
/** A rough estimate, which only determines how long the workload runs. */
const handshakesPerSecond = 600;

export const ingressWorkloads = {
  "HTTP/1.1 keep-alive": (load) => wrk(load, [`http://${load.host}:${load.ports.http}/`]),
  "TLS with HTTP/2"({ connections, seconds, ...load }) {
    const sizes = [`-c${Math.ceil(connections / streamsPerConnection)}`, `-m${streamsPerConnection}`];
    return h2load(load, "h2", [...sizes, `-D${seconds}`]);
  },
  // wrk spends more time on a handshake than the proxies do. h2load ignores its time limit if it has to reconnect.
  "new TLS connections": ({ connections, seconds, ...load }) =>
    h2load(load, "http/1.1", [`-c${connections}`, `-n${seconds * handshakesPerSecond}`, "-H", "Connection: close"]),
  "1 GB download": download,
} satisfies Record<string, (load: HttpLoadOptions) => Promise<ThroughputSample>>;

async function wrk(
  { seconds, connections, run }: HttpLoadOptions,
  target: readonly string[],
): Promise<ThroughputSample> {
  const text = await run(["wrk", "-t1", `-c${connections}`, `-d${seconds}s`, "--latency", ...target]);
  if (/Non-2xx/.test(text)) throw new Error(text);
  const [, p99 = "", unit = ""] = /^\s+99%\s+([\d.]+)(\w+)/m.exec(text) ?? [];
  const p99Ms = Number(p99) * ({ us: 0.001, ms: 1 }[unit] ?? 1_000);
  return { count: Number(/(\d+) requests in/.exec(text)?.[1]), seconds, p99Ms };
}

async function h2load(
  load: Omit<HttpLoadOptions, "connections" | "seconds">,
  protocol: string,
  flags: readonly string[],
): Promise<ThroughputSample> {
  const { host, ports, directory, run } = load;
  const log = join(directory, "h2load.tsv");
  const common = [`--npn-list=${protocol}`, `--log-file=${log}`];
  const text = await run(["h2load", ...common, ...flags, `https://${host}:${ports.https}/`]);
  const rows = readFileSync(log, "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split("\t"));
  rmSync(log);
  if (!text.includes(`Application protocol: ${protocol}`) || rows.some(([, status]) => status !== "200"))
    throw new Error(text);
  const timesMs = rows.map(([, , microseconds]) => Number(microseconds) / 1000);
  const [, time = "", unit] = /^finished in ([\d.]+)(m?s)/m.exec(text) ?? [];
  return { count: rows.length, seconds: Number(time) / (unit === "ms" ? 1000 : 1), p99Ms: quantile(timesMs, 0.99) };
}

async function download({ host, ports, run }: HttpLoadOptions): Promise<ThroughputSample> {
  const flags = ["--silent", "--fail", "--noproxy", "*", "--output", "/dev/null"];
  const url = `http://${host}:${ports.http}/download`;
  const text = await run(["curl", ...flags, "--write-out", "%{size_download} %{time_total}", url]);
  const [bytes, seconds] = text.split(" ").map(Number);
  if (bytes !== downloadBytes) throw new Error(`the download ended after ${bytes} bytes`);
  return { count: bytes / 1e6, seconds: seconds! };
}
