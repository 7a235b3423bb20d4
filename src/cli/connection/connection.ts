/** A command's connection to a cluster. Its errors tell the user what to do. */
import type { HttpsTransportOptions, KubeconfigOverrides, Transport } from "#api/client/index.ts";

export interface ConnectionOptions extends KubeconfigOverrides {
  readonly kubeconfig?: string;
  /** A data directory whose admin kubeconfig is used unless `kubeconfig` is given. */
  readonly dataDir?: string;
  readonly namespace?: string;
  /** If false, only the context's own server is used. */
  readonly failsOver?: boolean;
}

export interface Connection {
  /** Absent in the playground. */
  readonly upstream?: Upstream | undefined;
  /** The context's `https://host:port`. Requests are addressed to it, even if another server receives them. */
  readonly server: string;
  /** Path of the kubeconfig. In the playground, this and the credentials are empty. */
  readonly kubeconfig: string;
  readonly credentials: HttpsTransportOptions;
  readonly namespace: string | undefined;
  readonly userAgent: string;
  readonly transport: Transport;
  /** Opens a WebSocket. `path` includes the query. Rejects with an ApiError if the server denies the upgrade. */
  readonly openSocket: (path: string, protocol: string, signal: AbortSignal) => Promise<WebSocketConnection>;
}

/** The servers of a cluster. Unlike a `Connection`, it passes on their refusals unchanged. */
export interface Upstream extends Pick<Connection, "openSocket"> {
  /** The URL of the server that is in use. */
  readonly current: string;
  fetch(request: Request, options?: { readonly isAnonymous?: boolean }): Promise<Response>;
}

export interface WebSocketConnection {
  /** Messages in order, until the server closes the connection. Not reading them applies backpressure to the server. */
  readonly messages: AsyncIterable<Uint8Array>;
  /** Resolves when the socket can accept more data. Does nothing after the connection has closed. */
  send(message: Uint8Array): Promise<void>;
  close(): void;
}
