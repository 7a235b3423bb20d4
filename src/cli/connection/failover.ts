/**
 * Sends each request to a working server of the cluster. Reads are repeated on another server. A write or an `exec` is
 * sent once, to a server that has just responded, because the client cannot know whether a failed one was applied.
 */
import type { Transport } from "#api/client/index.ts";
import { createHttpsTransport } from "#api/client/io.ts";
import { clusterIdHeader } from "#api/kubun/index.ts";
import { probePort } from "#app/index.ts";
import { type Cancel, type Clock, errorMessage, sleep, untilAborted } from "#lib/base/index.ts";
import { proxyFor, systemClock } from "#lib/base/io.ts";
import { ConnectionError } from "../errors.ts";
import { type Endpoint, toConnectionError, mayHaveReachedServer } from "./connection-errors.ts";
import type { Upstream, WebSocketConnection } from "./connection.ts";
import { ServerPool } from "./server-pool.ts";
import { openWebSocket } from "./websocket.ts";

export interface ClusterEndpoint extends Endpoint {
  /** Absent unless kubun wrote the kubeconfig. `servers` includes `server`. */
  readonly cluster?: { readonly id: string; readonly servers: readonly string[]; readonly floatingServer?: string };
}

const attemptsMax = 3;

export class FailoverUpstream implements Upstream {
  readonly #endpoint: ClusterEndpoint;
  readonly #pool: ServerPool;
  readonly #canFailOver: boolean;
  readonly #asUser: Transport;
  readonly #asNobody: Transport;
  /** The ID that other servers must have. The configured server overrides the kubeconfig, as after `agent recover`. */
  #clusterId: string | undefined;
  #hasChosen = false;

  constructor(endpoint: ClusterEndpoint, clock: Clock = systemClock) {
    const { server, credentials, cluster } = endpoint;
    const { cert: _cert, key: _key, token: _token, impersonation: _impersonation, ...trust } = credentials;
    this.#endpoint = endpoint;
    this.#clusterId = cluster?.id;
    this.#asUser = createHttpsTransport(credentials, { sendsWritesOnce: true });
    this.#asNobody = createHttpsTransport(trust);
    const all = [...new Set([server, ...(cluster?.servers ?? [])])];
    const servers = all.toSorted((a, b) => Number(this.#isFloating(a)) - Number(this.#isFloating(b)));
    this.#canFailOver = servers.length > 1;
    this.#pool = new ServerPool({
      clock,
      servers,
      probe: async (each, path, signal) => {
        // The floating address is the last resort: it keeps answering probes after the server behind a stream has died.
        if (this.#isFloating(each) && each !== this.current) await sleep(clock, floatingDelayMs);
        return this.#probe(each, path, signal);
      },
      isMachineUp,
      explain: (errors) => new ConnectionError(all.map((each) => this.#describe(errors.get(each), each)).join("\n")),
    });
  }

  get current(): string {
    return this.#pool.current;
  }

  async fetch(request: Request, { isAnonymous = false } = {}): Promise<Response> {
    const isRead = request.method === "GET" || request.method === "HEAD";
    for (let attempt = 1; ; attempt++) {
      const server = await this.#choose(request.signal);
      try {
        const response = await this.#send(isAnonymous ? this.#asNobody : this.#asUser, server, request, isRead);
        return isRead && this.#canFailOver ? await bufferIfShort(response) : response;
      } catch (error) {
        if (request.signal.aborted) throw error;
        this.#pool.distrust();
        if (isRead && this.#canFailOver && attempt < attemptsMax) continue;
        if (isRead || !mayHaveReachedServer(error)) throw toConnectionError(error, { ...this.#endpoint, server });
        throw new ConnectionError(
          `lost the connection to ${server} during a write, which may or may not have been applied; check its result ` +
            "before you repeat the command",
          { cause: error },
        );
      }
    }
  }

  async openSocket(path: string, protocol: string, signal: AbortSignal): Promise<WebSocketConnection> {
    const server = await this.#choose(signal);
    const url = baseOf(server) + path;
    const guard = this.#guard(server, signal, () => isResumable(new URL(url)));
    try {
      const { credentials } = this.#endpoint;
      const opening = openWebSocket({ url, protocol, credentials, signal: guard.signal });
      const socket = await untilAborted(opening, guard.signal);
      // With nowhere else to go, a session may as well outlast an outage of the network.
      if (!this.#canFailOver) guard.release();
      const close = (): void => {
        guard.release();
        socket.close();
      };
      return { ...socket, close };
    } catch (error) {
      guard.release();
      this.#pool.distrust();
      throw toConnectionError(error, { ...this.#endpoint, server });
    }
  }

  async #choose(signal: AbortSignal): Promise<string> {
    const server = await untilAborted(this.#pool.choose(), signal);
    this.#hasChosen = true;
    return server;
  }

  async #send(transport: Transport, server: string, request: Request, isRead: boolean): Promise<Response> {
    const url = new URL(baseOf(server) + request.url.slice(baseOf(this.#endpoint.server).length));
    // An upload can saturate the link, so that probes time out.
    if (!this.#canFailOver && isUpload(url)) return transport(request);
    let isRepeatable = isRead;
    const { signal, release } = this.#guard(server, request.signal, () => isRepeatable);
    const response = await transport(new Request(new Request(url.href, request), { signal })).catch(
      (error: unknown) => {
        release();
        throw error;
      },
    );
    if (isUpload(url)) this.#pool.hold(server);
    isRepeatable &&= isResumable(url);
    const reader = this.#canFailOver || isRepeatable ? response.body?.getReader() : undefined;
    if (reader === undefined) {
      release();
      return response;
    }
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      const chunk = await reader.read().catch((cause: unknown) => {
        release();
        if (request.signal.aborted) throw cause;
        this.#pool.distrust();
        // Every client of a watch resumes it when it ends.
        if (isWatch(url)) return undefined;
        throw new ConnectionError(`lost the connection to ${server} during its response`, { cause });
      });
      if (chunk?.value) return controller.enqueue(chunk.value);
      release();
      controller.close();
    };
    const cancel = (reason: unknown): Promise<void> => {
      release();
      return reader.cancel(reason);
    };
    return new Response(new ReadableStream({ pull, cancel }), response);
  }

  /** Returns a signal that also aborts when the server is lost. Call `release` when the request has ended. */
  #guard(server: string, signal: AbortSignal, isRepeatable: () => boolean) {
    const lost = new AbortController();
    const abort = (message: string) => lost.abort(new ConnectionError(message));
    const release: Cancel = this.#canFailOver
      ? this.#pool.monitor(server, isRepeatable, () => abort(`${server} stopped responding`))
      : this.#pool.monitorMachine(() => abort(`${this.#describe(undefined, server)}. ${otherServersAdvice}`));
    return { signal: AbortSignal.any([signal, lost.signal]), release };
  }

  async #probe(server: string, path: string, signal: AbortSignal): Promise<boolean> {
    const response = await this.#asUser(new Request(baseOf(server) + path, { signal, redirect: "manual" }));
    await response.body?.pipeTo(new WritableStream());
    const id = response.headers.get(clusterIdHeader);
    const isConfigured = server === this.#endpoint.server;
    if (isConfigured && !this.#hasChosen) this.#clusterId = id ?? this.#clusterId;
    // If the configured server rejects the credentials, the request itself reports that.
    if (id === this.#clusterId || (id === null && isConfigured)) return response.status < 500;
    const status = `HTTP ${response.status}${response.status === 401 ? " (Unauthorized)" : ""}`;
    const why = id === null ? `answers ${path} with ${status}` : "now belongs to another cluster";
    throw new ConnectionError(`${server} ${why}; print a new kubeconfig with "agent kubeconfig" on a server`);
  }

  #isFloating(server: string): boolean {
    return server === this.#endpoint.cluster?.floatingServer;
  }

  #describe(error: unknown, server: string): string {
    return errorMessage(toConnectionError(error ?? { code: "ETIMEDOUT" }, { ...this.#endpoint, server }));
  }
}

const otherServersAdvice =
  'If the cluster has other servers, get a new kubeconfig from one of them with "agent kubeconfig" or "agent user add"';

/** Long enough for two retransmissions of the SYN. */
const connectMsMax = 3_200;

/** A server behind an HTTP proxy cannot be probed, and counts as up. */
async function isMachineUp(server: string): Promise<boolean> {
  const url = new URL(server);
  if (proxyFor(url) !== undefined) return true;
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  return (await probePort({ address: url.hostname.replaceAll(/[[\]]/g, ""), port }, connectMsMax)) !== "none";
}

const floatingDelayMs = 750;
const bufferedBytesMax = 1024 * 1024;

/** A read can be retried only until its caller has seen a part of the response. */
async function bufferIfShort(response: Response): Promise<Response> {
  const length = Number(response.headers.get("content-length"));
  const isShort = response.body !== null && length > 0 && length <= bufferedBytesMax;
  return isShort ? new Response(await response.bytes(), response) : response;
}

const baseOf = (server: string): string => new URL(server).href.replace(/\/+$/, "");

/** Binaries and images are uploaded in pieces, which exist only on the server that has received them. */
const isUpload = ({ pathname }: URL): boolean => /^\/(v2|kubun\/v1\/upgrade\/binaries)\//.test(pathname);

const isWatch = ({ searchParams }: URL): boolean => searchParams.get("watch") === "true";

/** A watch resumes from its resource version, and a followed log from its last timestamp (`read-log.ts`). */
const isResumable = (url: URL): boolean =>
  isWatch(url) || ["follow", "timestamps"].every((name) => url.searchParams.get(name) === "true");
