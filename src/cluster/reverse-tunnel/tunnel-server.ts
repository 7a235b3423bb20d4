/** The server's end of all nodes' reverse tunnels. protocol.ts shows the exchange. */
import { type ByteStream, type Cancel, sleep, raceTimeout, type World } from "#lib/base/index.ts";
import type { TcpProbeResult } from "#store/cluster/index.ts";
import {
  ControlChannel,
  DialError,
  type Endpoint,
  type HelloMessage,
  type ReachabilityRequest,
  type ReachabilityResponse,
  reachabilityRequestSchema,
  type ServerMessage,
} from "./protocol.ts";

export interface ControlConnection {
  readonly nodeName: string;
  readonly stream: ByteStream;
  readonly hello: HelloMessage;
  /** Returns whether the node's machine has acknowledged all that was written. */
  readonly isAcknowledged: () => boolean;
  /** A rejection closes the connection. */
  readonly measure: (request: ReachabilityRequest) => Promise<ReachabilityResponse>;
}

interface Tunnel {
  readonly id: number;
  readonly channel: ControlChannel<ReachabilityRequest, ServerMessage>;
  readonly isAcknowledged: () => boolean;
  /** Pending dials by stream ID. */
  readonly dials: Map<string, (answer: ByteStream | DialError) => void>;
  /** Whether the last probe went unacknowledged. */
  isSilent: boolean;
}

const dialsMax = 256;
const dialMsMax = 10_000;
/** Rate-limits the connections that a node can make the server open. */
const measurePauseMs = 500;
/** The same timeout as a direct probe. */
const probeMsMax = 1_400;
const probePollMs = 50;
/**
 * How long a cleanly closed tunnel is remembered. This is longer than the node controller takes to give up on a node
 * whose agent is dead.
 */
const closedMsMax = 10 * 60_000;

export class TunnelServer {
  readonly #world: Pick<World, "clock" | "log" | "random">;
  readonly #tunnels = new Map<string, Tunnel>();
  /**
   * Nodes whose control connection was closed cleanly, which means that the machine was alive when its agent exited.
   */
  readonly #closed = new Map<string, Cancel>();
  #lastId = 0;

  constructor(world: Pick<World, "clock" | "log" | "random">) {
    this.#world = world;
  }

  /** Returns a number that differs for each control connection, or undefined if the node has none. */
  idOf(nodeName: string): number | undefined {
    return this.#tunnels.get(nodeName)?.id;
  }

  /** Serves a control connection until it closes, replacing the node's previous one. Never rejects. */
  async serve({ nodeName, stream, hello, isAcknowledged, measure }: ControlConnection): Promise<void> {
    const { clock, log } = this.#world;
    const channel: Tunnel["channel"] = new ControlChannel(stream, reachabilityRequestSchema);
    const tunnel: Tunnel = { id: ++this.#lastId, channel, isAcknowledged, dials: new Map(), isSilent: false };
    this.#forget(nodeName);
    this.#tunnels.set(nodeName, tunnel);
    channel.send(hello);
    const fail = (error: unknown): void => {
      log.debug("node tunnel closed", { node: nodeName, error });
      channel.close();
    };
    let isMeasuring = false;
    const answer = async (request: ReachabilityRequest): Promise<void> => {
      isMeasuring = true;
      channel.send(await measure(request));
      await sleep(clock, measurePauseMs);
      isMeasuring = false;
    };
    try {
      for await (const message of channel.messages()) {
        if (!isMeasuring) answer(message).catch(fail);
      }
    } catch (error) {
      fail(error);
    }
    if (this.#tunnels.get(nodeName) !== tunnel) return;
    this.#forget(nodeName);
    if (tunnel.isSilent) return;
    const cancel = clock.after(closedMsMax, () => this.#forget(nodeName));
    this.#closed.set(nodeName, cancel);
  }

  /** Asks the node to open a connection to `target`, or to its kubelet by default. Rejects with DialError. */
  async dial(nodeName: string, target?: Endpoint): Promise<ByteStream> {
    const before = this.idOf(nodeName);
    return this.#dialOnce(nodeName, target).catch((error: unknown) => {
      // Retry if the node has opened a new control connection, as it does after a NAT router forgot the old one.
      if ((this.idOf(nodeName) ?? before) === before) throw error;
      return this.#dialOnce(nodeName, target);
    });
  }

  async #dialOnce(nodeName: string, target: Endpoint | undefined): Promise<ByteStream> {
    const { clock, random } = this.#world;
    const late = new DialError(`the node has not answered through its tunnel within ${dialMsMax / 1000} s`);
    const tunnel = this.#tunnels.get(nodeName);
    if (tunnel === undefined) throw new DialError("the node has no tunnel to this server");
    if (tunnel.dials.size >= dialsMax) throw new DialError(`${dialsMax} connections to the node are being opened`);
    const id = random.uuid();
    const result = new Promise<ByteStream | DialError>((resolve) => tunnel.dials.set(id, resolve));
    tunnel.channel.send({ type: "dial", id, target });
    const answer = await raceTimeout(clock, dialMsMax, { result, late });
    tunnel.dials.delete(id);
    if (answer instanceof DialError) throw answer;
    return answer;
  }

  /** Returns the callback for the node's response to a dial, or undefined if no dial with this ID is pending. */
  takeDial(nodeName: string, id: string): ((answer: ByteStream | DialError) => void) | undefined {
    const dials = this.#tunnels.get(nodeName)?.dials;
    const resolve = dials?.get(id);
    dials?.delete(id);
    return resolve;
  }

  /**
   * Returns the result that connecting to the kubelet would give. The node's kernel acknowledges pings even while its
   * agent is paused, and closes the connection when the agent exits.
   */
  async probe(nodeName: string): Promise<TcpProbeResult> {
    const tunnel = this.#tunnels.get(nodeName);
    if (tunnel === undefined) return this.#closed.has(nodeName) ? "refused" : "none";
    tunnel.channel.ping();
    for (let waitedMs = 0; waitedMs < probeMsMax; waitedMs += probePollMs) {
      await sleep(this.#world.clock, probePollMs);
      if (this.#tunnels.get(nodeName) !== tunnel)
        return this.#tunnels.has(nodeName) ? "accepted" : this.probe(nodeName);
      if (!tunnel.isAcknowledged()) continue;
      tunnel.isSilent = false;
      return "accepted";
    }
    tunnel.isSilent = true;
    return "none";
  }

  close(): void {
    for (const nodeName of [...this.#tunnels.keys(), ...this.#closed.keys()]) this.#forget(nodeName);
  }

  #forget(nodeName: string): void {
    const tunnel = this.#tunnels.get(nodeName);
    this.#tunnels.delete(nodeName);
    tunnel?.channel.close();
    for (const answer of tunnel?.dials.values() ?? []) answer(new DialError("the node's tunnel was closed"));
    this.#closed.get(nodeName)?.();
    this.#closed.delete(nodeName);
  }
}
