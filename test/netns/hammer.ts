/**
 * Helper processes for tests that need packets while the test changes rules.
 *   hammer.ts serve <port> <namespace>…      accepts and ends every connection in each namespace
 *   hammer.ts connect <address> <port> <namespace>   connects repeatedly until its stdin ends, then prints a line
 *     of JSON: { connects, failures, slowestMs, repeatedSyns }
 */
import { openSync, readFileSync } from "node:fs";
import { setNetworkNamespace } from "#lib/linux/io.ts";

export interface HammerReport {
  readonly connects: number;
  readonly failures: readonly string[];
  readonly slowestMs: number;
  /** The kernel's count for the whole namespace. */
  readonly repeatedSyns: number;
}

const [mode, ...args] = process.argv.slice(2);

function enter(path: string): void {
  setNetworkNamespace(openSync(path, "r"));
}

async function serve(port: number, namespaces: readonly string[]): Promise<void> {
  for (const path of namespaces) {
    enter(path);
    Bun.listen({ hostname: "0.0.0.0", port, socket: { open: (socket) => void socket.end(), data() {} } });
  }
  process.stdout.write("ready\n");
}

async function connect(address: string, port: number, namespace: string): Promise<void> {
  enter(namespace);
  let running = true;
  let connects = 0;
  let slowestMs = 0;
  const failures: string[] = [];
  void Bun.stdin.text().then(() => (running = false));
  process.stdout.write("ready\n");
  while (running) {
    const beganMs = performance.now();
    try {
      const ended = Promise.withResolvers<void>();
      const handlers = { data() {}, close: () => ended.resolve(), error: () => ended.resolve() };
      const socket = await Bun.connect({
        hostname: address,
        port,
        socket: { ...handlers, end: () => ended.resolve() },
      });
      // Wait for the server to close the connection, so that the client never fills its accept queue.
      await ended.promise;
      socket.terminate();
    } catch (error) {
      failures.push(String(error));
    }
    slowestMs = Math.max(slowestMs, performance.now() - beganMs);
    connects++;
  }
  const report: HammerReport = { connects, failures, slowestMs, repeatedSyns: tcpCounter("TCPSynRetrans") };
  process.stdout.write(`${JSON.stringify(report)}\n`);
  process.exit(0);
}

function tcpCounter(name: string): number {
  const [names, values] = readFileSync("/proc/thread-self/net/netstat", "utf8").split("\n");
  return Number(values!.split(" ")[names.split(" ").indexOf(name)]);
}

if (mode === "serve") await serve(Number(args[0]), args.slice(1));
if (mode === "connect") await connect(args[0] ?? "", Number(args[1]), args[2] ?? "");
