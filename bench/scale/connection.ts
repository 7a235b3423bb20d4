/**
 * A cheap API client with one HTTP/2 connection, which it opens on demand. The load generator shares the CPUs with the
 * server, and node:http2 would use more CPU time per request than the server does.
 */
import { readFileSync } from "node:fs";
import { parseYamlDocuments } from "#api/index.ts";
import type { Header, ResponseEvents, UpstreamServer } from "#lib/http/index.ts";
import { ConnectionPool, loadTlsContext } from "#lib/http/io.ts";
import { mustRun } from "#scripts/run.ts";
import type { Kubeconfig } from "../upstream/client.ts";

export interface BenchRequest {
  readonly method: string;
  readonly path: string;
  /** Impersonation headers. The default is the kubeconfig's user. */
  readonly as?: readonly Header[];
  /** Sent as a strategic merge patch if the method is PATCH. */
  readonly body?: object;
}

export interface BenchResponse {
  /** 0 if the connection failed. */
  readonly status: number;
  readonly text: string;
}

export const isSuccess = ({ status }: BenchResponse): boolean => status >= 200 && status < 300;

export function serverFromKubeconfig(kubeconfig: string): UpstreamServer {
  const [{ clusters, users }] = parseYamlDocuments(readFileSync(kubeconfig, "utf8")) as [Kubeconfig];
  const { hostname, port } = new URL(clusters[0].cluster["server"]!);
  const { user } = users[0];
  const context = loadTlsContext({ cert: atob(user["client-certificate-data"]!), key: atob(user["client-key-data"]!) });
  return { address: hostname, port: Number(port), protocol: "h2", tls: { context }, connectTimeoutMs: 30_000 };
}

/**
 * Returns connections from distinct source addresses, because kubun shares its time fairly among addresses. The server
 * must listen on all addresses: a connection to an address of a local route also comes from that address.
 */
export async function connectFromDistinctIps(
  server: UpstreamServer,
  count: number,
): Promise<readonly ApiServerConnection[]> {
  await mustRun(["ip", "route", "replace", "local", "172.20.0.0/16", "dev", "lo"]);
  const addressOf = (index: number) => `172.20.${index >> 7}.${1 + (index & 127)}`;
  return Array.from({ length: count }, (_, index) => new ApiServerConnection({ ...server, address: addressOf(index) }));
}

/** After a failure, requests fail without dialing for this long. Otherwise, the generator would spend a core on dialing. */
const redialMs = 3_000;

export class ApiServerConnection {
  readonly #server: UpstreamServer;
  readonly #pool = new ConnectionPool();
  #failedMs = -Infinity;

  constructor(server: UpstreamServer) {
    this.#server = server;
  }

  /** Never rejects. */
  async send(call: BenchRequest): Promise<BenchResponse> {
    let text = "";
    const status = await this.#request(
      call,
      () => undefined,
      (piece) => (text += piece),
    );
    return { status, text };
  }

  /** Passes each line of a successful response to `onLine`. Resolves when the watch ends or fails. */
  async watch(call: Omit<BenchRequest, "method">, onOpen: () => void, onLine: (line: string) => void): Promise<void> {
    let rest = "";
    let isOpen = false;
    const onStatus = (status: number): void => {
      isOpen = status === 200;
      if (isOpen) onOpen();
    };
    await this.#request({ ...call, method: "GET" }, onStatus, (piece) => {
      const lines = (rest + piece).split("\n");
      rest = lines.pop()!;
      if (isOpen) for (const line of lines) onLine(line);
    });
  }

  #request(call: BenchRequest, onStatus: (status: number) => void, onText: (piece: string) => void): Promise<number> {
    if (performance.now() - this.#failedMs < redialMs) return Promise.resolve(0);
    const { method, path: target, as = [], body } = call;
    const { promise, resolve } = Promise.withResolvers<number>();
    const type = method === "PATCH" ? "application/strategic-merge-patch+json" : "application/json";
    const headers: readonly Header[] = body ? [...as, ["content-type", type]] : as;
    let status = 0;
    const events: ResponseEvents = {
      onResponse(head) {
        onStatus((status = head.status));
        if (!head.hasBody) resolve(status);
      },
      onData(bytes) {
        writer.consume(bytes.length);
        onText(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"));
      },
      onEnd: () => resolve(status),
      onDrained: () => undefined,
      onAborted: () => {
        this.#failedMs = performance.now();
        resolve(0);
      },
    };
    const head = { method, target, authority: this.#server.address, headers, hasBody: body !== undefined };
    const writer = this.#pool.request(this.#server, head, events);
    if (body !== undefined) {
      writer.write(Buffer.from(JSON.stringify(body)));
      writer.end();
    }
    return promise;
  }
}
