/** Exposes the simulated cluster's API to the dashboard and the editor, which run in other threads. */
import type { Pod } from "#api/types/core.v1.ts";
import { explainPod, type PodExplanation, takeSnapshot } from "#control/scheduler/index.ts";
import type { Cluster } from "#lab/library/public.ts";
import type { World } from "#lib/base/index.ts";

export interface SerializedRequest {
  readonly method: string;
  readonly headers: [string, string][];
  readonly body: string | undefined;
}

export interface SerializedResponse {
  readonly status: number;
  readonly headers: [string, string][];
  readonly body: string;
}

/** The client assigns socket IDs. An undefined message means that the socket has opened. */
export interface ApiClient {
  onSocket(id: number, message: Uint8Array | undefined): void;
}

export class PlaygroundApiBridge {
  readonly #cluster: Cluster;
  readonly #world: World;
  readonly #client: ApiClient;
  readonly #sockets = new Map<number, AbortController>();

  constructor(cluster: Cluster, world: World, client: ApiClient) {
    this.#cluster = cluster;
    this.#world = world;
    this.#client = client;
  }

  async request(path: string, request: SerializedRequest): Promise<SerializedResponse> {
    const response = await this.#cluster.fetch(path, request);
    const headers = new Headers(response.headers);
    headers.set("date", this.#cluster.clock.now().toUTCString());
    return { status: response.status, headers: [...headers], body: await response.text() };
  }

  /** Resolves when the socket closes, and rejects if it fails or never opens. */
  async runSocket(id: number, path: string, protocol: string): Promise<void> {
    const ending = new AbortController();
    this.#sockets.set(id, ending);
    try {
      const { messages } = await this.#cluster.openSocket(path, { protocol, signal: ending.signal });
      this.#client.onSocket(id, undefined);
      for await (const message of messages) this.#client.onSocket(id, message.slice());
    } finally {
      this.#sockets.delete(id);
    }
  }

  closeSocket(id: number): void {
    this.#sockets.get(id)?.abort();
  }

  async explainPod(pod: Pod): Promise<PodExplanation> {
    return explainPod(pod, await takeSnapshot({ client: this.#cluster.client, world: this.#world }));
  }
}
