/**
 * The node's end of its reverse tunnel to one server. protocol.ts shows the exchange.
 *
 * ```
 * closed ──hello──► open ──a ping is not acknowledged──► silent ──hello on a new connection──► open
 * ```
 *
 * A silent connection is kept while a new connection is attempted, because the link may just be slow. If the new
 * connection succeeds while the old one is still silent, a NAT router has forgotten the old connection. In that case,
 * all other connections to this server are presumed dead too.
 */
import type { ServerPath } from "#api/kubun/index.ts";
import {
  backoffMs,
  type ByteStream,
  type Cancel,
  closeStream,
  errorMessage,
  exactBackoffMs,
  joinStreams,
  repeat,
  raceTimeout,
  type World,
} from "#lib/base/index.ts";
import { clusterApiPaths } from "#store/cluster/index.ts";
import {
  ControlChannel,
  type DialMessage,
  DialError,
  type Endpoint,
  type HelloMessage,
  type ReachabilityRequest,
  type ReachabilityResponse,
  type ServerMessage,
  serverMessageSchema,
} from "./protocol.ts";
import { type UpgradedConnection, UpgradeRejectedError } from "./sockets.ts";

export interface TunnelTimings {
  readonly pingMs: number;
  /** Maximum backoff between measurements. `retryMsMax` is the same for connection attempts. */
  readonly measureMsMax: number;
  readonly retryMsMax: number;
}

export interface TunnelClientOptions {
  readonly world: Pick<World, "clock" | "log" | "random">;
  readonly nodeName: string;
  readonly serverName: string;
  readonly pace: TunnelTimings;
  /** Returns the address at which to try the server now. */
  readonly locate: () => Promise<Endpoint>;
  readonly upgrade: (server: Endpoint, path: string) => Promise<UpgradedConnection>;
  /** Opens the connection that the server requests, or rejects if the target is not allowed. */
  readonly connectLocally: (target: Endpoint | undefined) => Promise<ByteStream>;
  readonly accepts: (endpoint: Endpoint) => Promise<boolean>;
  /** Returns what the server should probe, or undefined while the kubelet is not running. */
  readonly describeNode: (hello: HelloMessage) => Promise<ReachabilityRequest | undefined>;
  /** Called when connections to the server opened before this monotonic time are probably dead. */
  readonly onLost: (lastAliveMs: number) => void;
}

interface Control {
  readonly endpoint: Endpoint;
  readonly hello: HelloMessage;
  readonly channel: ControlChannel<ServerMessage, ReachabilityRequest>;
  readonly isAcknowledged: () => boolean;
}

const tickMs = 1_000;
/** Initial backoff for connection attempts and measurements. */
const initialMs = tickMs / 2;
const helloMsMax = 10_000;
const streamsMax = 1024;
/** Retry interval after the server rejects the tunnel, as it does for a removed node. */
const refusedRetryMs = 30_000;

export class TunnelClient {
  /** Result of the last measurement. */
  path: ServerPath | undefined;
  /** Number of control connections opened so far. */
  connections = 0;
  /** Why the last connection attempt failed. */
  failure: string | undefined;
  readonly #options: TunnelClientOptions;
  readonly #cancelTicks: Cancel;
  readonly #streams = new Set<AbortController>();
  readonly #retries: DueTime;
  readonly #measurements: DueTime;
  #control: Control | undefined;
  #pingedMs = 0;
  /** When the connection first missed an acknowledgment. */
  #silentMs: number | undefined;
  #isConnecting = false;
  #isStopped = false;

  constructor(options: TunnelClientOptions) {
    const { world, pace } = options;
    this.#options = options;
    this.#retries = new DueTime((count) => backoffMs({ initialMs, maxMs: pace.retryMsMax }, count, world.random));
    this.#measurements = new DueTime((count) => exactBackoffMs({ initialMs, maxMs: pace.measureMsMax }, count));
    this.#cancelTicks = repeat(world.clock, tickMs, () => this.#tick());
    void this.#connect();
  }

  /** Whether the server's machine acknowledges pings. `closed` means that there is no connection to tell. */
  get state(): "open" | "silent" | "closed" {
    if (this.#control === undefined) return "closed";
    return this.#silentMs === undefined ? "open" : "silent";
  }

  /** The current connection's hello message. */
  get hello(): HelloMessage | undefined {
    return this.#control?.hello;
  }

  /**
   * Asks the server to open a connection to another node. Only servers may specify a `target`. Rejects with DialError.
   */
  async relay(nodeName: string, target: Endpoint | undefined): Promise<ByteStream> {
    const { upgrade, serverName } = this.#options;
    const query = target ? `?address=${target.address}&port=${target.port}` : "";
    if (this.#control === undefined) throw new DialError(`this node has no tunnel to ${serverName}`);
    try {
      return (await upgrade(this.#control.endpoint, `${clusterApiPaths.tunnelRelay}/${nodeName}${query}`)).stream;
    } catch (error) {
      throw new DialError(`${serverName} does not reach it either: ${errorMessage(error)}`);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTicks();
    this.#control?.channel.close();
    for (const stream of this.#streams) stream.abort();
  }

  /** Only ticks write to the connection, so anything still unacknowledged is at least one tick old. */
  async #tick(): Promise<void> {
    const { world, pace, describeNode } = this.#options;
    const nowMs = world.clock.monotonicMs();
    const control = this.#control;
    if (control === undefined || !control.isAcknowledged()) {
      if (control !== undefined) this.#silentMs ??= nowMs;
      // Give a slow link one ping interval to acknowledge.
      const isOverdue = control === undefined || nowMs - this.#pingedMs >= pace.pingMs - tickMs / 2;
      if (isOverdue && !this.#isConnecting && this.#retries.isDue(nowMs)) void this.#connect();
      return;
    }
    this.#silentMs = undefined;
    const measure = this.#measurements.isDue(nowMs) ? await describeNode(control.hello) : undefined;
    if (measure === undefined && nowMs - this.#pingedMs < pace.pingMs - tickMs / 2) return;
    this.#pingedMs = nowMs;
    if (measure === undefined) return control.channel.ping();
    this.#measurements.postpone(nowMs);
    control.channel.send(measure);
  }

  async #connect(): Promise<void> {
    const { world, serverName } = this.#options;
    this.#isConnecting = true;
    try {
      await this.#open();
      this.failure = undefined;
      this.#retries.reset();
    } catch (error) {
      this.failure = errorMessage(error);
      world.log.debug("failed to open a tunnel to a server", { server: serverName, error });
      const isRefused = error instanceof UpgradeRejectedError && [401, 403, 404].includes(error.status);
      this.#retries.postpone(world.clock.monotonicMs() + (isRefused ? refusedRetryMs : 0));
    } finally {
      this.#isConnecting = false;
    }
  }

  async #open(): Promise<void> {
    const { world, nodeName, serverName, locate, upgrade, onLost } = this.#options;
    const endpoint = await locate();
    if (this.#isStopped || this.state === "open") return;
    const path = `${clusterApiPaths.tunnel}?node=${nodeName}&server=${serverName}`;
    const { stream, isAcknowledged } = await upgrade(endpoint, path);
    const channel: Control["channel"] = new ControlChannel(stream, serverMessageSchema);
    const messages = channel.messages();
    const first = await raceTimeout(world.clock, helloMsMax, { result: messages.next(), late: undefined });
    if (first?.value?.type !== "hello" || this.#isStopped) {
      channel.close();
      throw new Error("the server did not send its hello message");
    }
    if (this.connections > 0 && !this.#control?.isAcknowledged()) onLost(this.#silentMs ?? this.#pingedMs);
    this.#control?.channel.close();
    this.#control = { endpoint, hello: first.value, channel, isAcknowledged };
    this.#silentMs = undefined;
    this.connections++;
    this.#measurements.reset();
    void this.#listen(this.#control, messages);
  }

  async #listen(control: Control, messages: AsyncIterable<ServerMessage>): Promise<void> {
    const { world, serverName: server } = this.#options;
    const note = (error: unknown) => world.log.debug("tunnel connection failed", { server, error });
    try {
      for await (const message of messages) {
        if (message.type === "dial") this.#dialBack(control, message).catch(note);
        else if (message.type === "measured") this.#takeMeasurement(control, message).catch(note);
      }
    } catch (error) {
      note(error);
    }
    control.channel.close();
    if (this.#control === control) this.#control = undefined;
  }

  /** A failure is also reported to the server, through a stream request that carries the error. */
  async #dialBack({ endpoint }: Control, { id, target }: DialMessage): Promise<void> {
    const { nodeName, upgrade, connectLocally } = this.#options;
    const path = `${clusterApiPaths.tunnelStreams}/${id}?node=${nodeName}`;
    const stop = new AbortController();
    using stack = new DisposableStack();
    stack.defer(() => void this.#streams.delete(stop));
    this.#streams.add(stop);
    let local: ByteStream;
    try {
      if (this.#streams.size > streamsMax) throw new Error(`its tunnel has ${streamsMax} connections already`);
      local = await connectLocally(target);
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      await upgrade(endpoint, `${path}&${new URLSearchParams({ code, error: message })}`);
      return;
    }
    const { stream } = await upgrade(endpoint, path).catch((error: unknown) => {
      closeStream(local);
      throw error;
    });
    await joinStreams(local, stream, stop.signal);
  }

  async #takeMeasurement(
    { endpoint, hello }: Control,
    { reachableAddress, reachesPeerPort }: ReachabilityResponse,
  ): Promise<void> {
    const { server, observedAddress, peerPort } = hello;
    const { address, port } = endpoint;
    const canPeer =
      reachesPeerPort && peerPort !== undefined && (await this.#options.accepts({ address, port: peerPort }));
    const before = this.path;
    this.path = {
      server,
      address,
      port,
      observedAddress,
      direct: reachableAddress !== undefined,
      ...(reachableAddress && { reachableAddress }),
      canPeer,
    };
    // Remeasure soon after a path degrades, because it often recovers quickly, as after a restart.
    if ((before?.direct && !this.path.direct) || (before?.canPeer && !canPeer)) this.#measurements.reset();
  }
}

/** Tracks when an action is next due, with a backoff that grows until `reset`. */
class DueTime {
  readonly #pauseMsAfter: (count: number) => number;
  #count = 0;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(pauseMsAfter: (count: number) => number) {
    this.#pauseMsAfter = pauseMsAfter;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  postpone(fromMs: number): void {
    this.#dueMs = fromMs + this.#pauseMsAfter(this.#count++);
  }

  reset(): void {
    this.#count = 0;
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }
}
