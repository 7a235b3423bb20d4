/** The public API of the `@kubun/cluster` package. See docs/guides/library.md. */
import type { Client } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";

/** A number of milliseconds, or a string in kubectl's format: `500ms`, `90s`, `1h30m`. */
export type Duration = number | string;

export interface ClusterOptions {
  /** The number of nodes, or the options for each node. Defaults to 1. */
  readonly nodes?: number | readonly NodeOptions[];
  /** How many of the first nodes are servers, which run Raft and the API server as well as pods. Defaults to 1. */
  readonly servers?: number;
  /**
   * Images by reference, as written in pod specs, or a function that looks them up. A key without a tag matches all tags.
   * Pulling a `missing` image fails.
   */
  readonly images?:
    Readonly<Record<string, Image | "missing">> | ((reference: string) => Image | "missing" | undefined);
  /**
   * How to treat images not listed in `images`. By default they run a stub that responds on every port until it is
   * stopped. In an init container or a pod that does not restart, the stub succeeds after one second. With `missing`, the
   * pull fails.
   */
  readonly defaultImage?: Image | "missing";
  /** With `paused`, time only advances in `advance` and `waitFor`. */
  readonly paused?: boolean;
  /** The initial time of the clock. Defaults to now. */
  readonly startTime?: Date;
  /** Seeds generated names, elections and endpoint selection. Random by default. */
  readonly seed?: number;
  /** Receives the logs of all components. By default, only warnings about unsimulated features are printed to the console. */
  readonly onLog?: (record: LogRecord) => void;
  /** Called for each message between components. If it returns a promise, delivery waits for that promise. */
  readonly onMessage?: (message: Message) => void | Promise<void>;
}

/**
 * A message that changes an object or reports a change. Reads are not included. The verbs are:
 * - `create`, `update`, `patch`, `delete` and `deletecollection` for a request to an API server;
 * - `put` and `remove` for a write to the store, and `committed` for its response;
 * - `ADDED`, `MODIFIED` and `DELETED` for a watch event;
 * - `start` and `stop` for a container of the named pod.
 */
export interface Message {
  readonly from: Participant;
  readonly to: Participant;
  readonly verb: string;
  /** For example `pods`, or `pods/binding` for a subresource. */
  readonly resource: string;
  readonly namespace: string;
  /** Empty for a create request. */
  readonly name: string;
  /** Only set for watch events. */
  readonly resourceVersion?: string | undefined;
  /** Only set when a pod is written to the store. */
  readonly pod?: Pod | undefined;
  /** The chosen node. Only set for the scheduler's `pods/binding` request. */
  readonly targetNode?: string | undefined;
}

export interface Participant {
  readonly component: "user" | "apiserver" | "store" | "controller" | "scheduler" | "kubelet" | "proxy" | "runtime";
  /** Empty for the library's caller. */
  readonly node: string;
  /** For a request, the name by which the API server knows the sender. */
  readonly username?: string | undefined;
}

export interface NodeOptions {
  /** Defaults to `node-1`, `node-2` and so on. */
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The defaults are 4 CPUs and 8 GiB. */
  readonly cpus?: number;
  readonly memoryBytes?: number;
}

export interface LogRecord {
  readonly level: string;
  readonly node: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

export type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>;

export interface Cluster extends AsyncDisposable {
  /** An API client with administrator credentials. Use `resources` to specify kinds. */
  readonly client: Client;
  /** Sends a request to the API server. Accepts a bare path. Authenticates as the administrator unless a bearer token is set. */
  readonly fetch: Fetch;
  /**
   * Sends a request to a workload from a running node. The host is an IP address or a cluster DNS name, resolved as in the
   * `default` namespace. Any other name resolves to the node, and so reaches Ingresses and node ports. Rejects with a
   * TypeError if nothing is listening.
   */
  readonly visit: Fetch;
  /**
   * Opens a WebSocket to the API server as the administrator, for exec, attach, logs and watches. `path` includes the
   * query. Rejects with an ApiError if the server rejects the request.
   */
  openSocket(path: string, options: { readonly protocol: string; readonly signal?: AbortSignal }): Promise<Socket>;
  readonly clock: ClusterClock;
  readonly nodes: readonly ClusterNode[];
  /** The node that runs the controllers and the scheduler. Undefined during an election. */
  readonly leader: ClusterNode | undefined;
  readonly seed: number;
  /**
   * Applies YAML documents or objects in order with server-side apply, and returns the stored objects. The namespace
   * defaults to `default`. Rejects with an ApiError at the first rejected object. Unknown fields are errors.
   */
  apply(
    manifests: string | object | readonly object[],
    options?: { readonly namespace?: string },
  ): Promise<KubeObject[]>;
  /**
   * Advances the clock in small steps until `check` returns a truthy value, and returns that value. Rejects after
   * `timeout` of cluster time (10 minutes by default), with the last error from `check` as the cause.
   */
  waitFor<T>(check: () => T | Promise<T>, options?: { readonly timeout?: Duration }): Promise<NonNullable<T>>;
  /** Throws if there is no such node. */
  node(name: string): ClusterNode;
  /** Adds a worker node and waits until it accepts pods. */
  addNode(options?: NodeOptions): Promise<ClusterNode>;
  /** Serves HTTPS on 127.0.0.1, on a free port by default. Rejects in browsers. */
  listen(options?: { readonly port?: number }): Promise<Listener>;
  /** Stops all nodes and closes all watches and ports. Idempotent. */
  stop(): Promise<void>;
}

export interface Socket {
  /** Can be iterated only once. Ends when the connection closes. */
  readonly messages: AsyncIterable<Uint8Array>;
  /** Resolves when the server has received the message or the connection has closed. */
  send(message: Uint8Array): Promise<void>;
  close(): void;
}

export interface Listener {
  readonly url: string;
  /** A kubeconfig with administrator credentials. The file is removed when the cluster stops. */
  readonly kubeconfig: string;
  readonly kubeconfigPath: string;
}

export interface ClusterClock {
  now(): Date;
  /** Cluster seconds per real second. 0 while paused. */
  readonly speed: number;
  /** Pauses all timers. Requests are still served, and controllers still react to them. */
  pause(): void;
  /** The default speed is 1. */
  run(speed?: number): void;
  /** Advances time as fast as the CPU allows. Each timer in between fires at its scheduled time. */
  advance(duration: Duration): Promise<void>;
}

export interface ClusterNode {
  readonly name: string;
  readonly address: string;
  readonly isServer: boolean;
  readonly isUp: boolean;
  /** The machine is partitioned from all others. */
  readonly isPartitioned: boolean;
  /** The Raft role of a running server: `leader`, `follower`, or a candidate role. */
  readonly raft: { readonly role: string; readonly term: number; readonly committedIndex: number } | undefined;
  /** Simulates a power failure. Volumes and data that the store has synced survive. */
  kill(): void;
  /** Boots the machine unless it is already running. */
  start(): void;
  /** Partitions the running machine from the nodes in `from`. By default, partitions it from all nodes and from the caller. */
  partition(from?: readonly ClusterNode[]): void;
  /** Restores the links that `partition` cut on this machine. */
  reconnect(): void;
}

/**
 * The program that a container runs. A returned number is the exit code. A thrown error is logged and gives exit code 1.
 * If it returns nothing, the container keeps running if it serves a port, and otherwise exits with 0.
 */
export type Image = (container: Container) => number | void | Promise<number | void>;

export type Handler = (request: Request) => Response | Promise<Response>;

/** Once the container has exited, its methods have no effect and its promises never settle. */
export interface Container {
  readonly name: string;
  readonly image: string;
  /** The container's `command` and `args`, with variables expanded. */
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly pod: { readonly name: string; readonly namespace: string; readonly uid: string; readonly address: string };
  readonly nodeName: string;
  /** Aborted when the container terminates for any reason. */
  readonly signal: AbortSignal;
  /** Sends a request using the node's DNS and Services. No traffic leaves the cluster. */
  readonly fetch: Fetch;
  /** Resolves a name in cluster DNS, using this pod's search domains. */
  lookup(host: string): string | undefined;
  now(): Date;
  /** Sleeps on the cluster clock. `Infinity` keeps the container running. */
  sleep(duration: Duration): Promise<void>;
  log(text: string): void;
  /** Serves requests and probes. Handler errors are logged and return status 500. Throws if the port is in use. */
  serve(port: number | "any", handler: Handler): void;
  /** Handles `kubectl exec`, exec probes and exec hooks. Without a handler, every command exits with 127. */
  onExec(handler: (command: readonly string[], stdin: string) => ExecResult | Promise<ExecResult>): void;
  /**
   * Handles SIGTERM. The container exits with 0 when the handler finishes. Without a handler, it exits immediately with
   * 143.
   */
  onTerminate(handler: () => void | Promise<void>): void;
  /** Returns undefined for a missing file. Files outside of volumes last as long as the container. */
  readFile(path: string): string | undefined;
  /** Returns the sorted entry names of a directory. */
  listFiles(path: string): readonly string[];
  /** Throws if the volume is read-only. */
  writeFile(path: string, text: string): void;
  /** Ignores a missing file. Throws if the volume is read-only. */
  removeFile(path: string): void;
  /** Sets the usage reported to metrics and autoscalers. A container that exceeds its memory limit is killed. */
  use(usage: { readonly cpus?: number; readonly memoryBytes?: number }): void;
  exit(code: number): void;
}

export interface ExecResult {
  readonly exitCode: number;
  readonly stdout?: string;
  readonly stderr?: string;
}
