/** The consensus thread's side of the interface to the member. Events are batched once per event loop turn. */
import { type Cancel, type Clock, repeat } from "#lib/base/index.ts";
import type { EventLoopLag } from "#lib/metrics/index.ts";
import { type Configuration, type FollowerStatus, isVoter } from "#store/raft/index.ts";
import type { ConsensusHost, ConsensusHostEvents } from "../consensus/consensus-host.ts";
import type { TlsPeers } from "../peers/tls-peers.ts";
import type { SavedSession } from "../consensus/sessions.ts";
import { freeSlot } from "./shared-slots.ts";
import { ThreadCalls } from "./thread-calls.ts";
import { encodeCommittedEntries, readProposals } from "./thread-codec.ts";
import { serializeThreadError } from "./thread-messages.ts";
import type { ThreadPort, ThreadCall, ThreadEvent, ThreadMessage } from "./thread-messages.ts";
import { Watchdog, type WatchdogAction, watchdogTickMs } from "./watchdog.ts";

export interface ThreadServerOptions {
  readonly port: ThreadPort;
  readonly host: ConsensusHost;
  readonly clock: Clock;
  readonly lag: EventLoopLag;
  readonly peers: Pick<TlsPeers, "reload" | "expectPeers" | "setAlternatives" | "traffic"> | undefined;
  /** Called while the member's thread is unresponsive. For `abort`, it must terminate the process. */
  readonly onHang?: (action: Extract<WatchdogAction, "handOver" | "abort">) => void;
}

/** Interval between follower status updates. */
const followersMs = 500;

export class ThreadServer {
  readonly #options: ThreadServerOptions;
  readonly #calls: ThreadCalls;
  #events: ThreadEvent[] = [];
  #transfer: ArrayBuffer[] = [];
  #isFlushScheduled = false;
  #toldConfiguration: Configuration | undefined;
  #snapshotsTaken = 0;
  /** The last follower status sent, as JSON. */
  #toldFollowers = "[]";
  #toldActiveCount = 0;
  #cancelFollowers: Cancel | undefined;
  #cancelWatchdog: Cancel | undefined;
  /** The member's read IDs, keyed by the ID of the consensus read that confirms them. */
  readonly #reads = new Map<number, number[]>();

  constructor(options: ThreadServerOptions) {
    this.#options = options;
    this.#calls = new ThreadCalls(options.port, (call) => this.#answer(call));
    options.port.onMessage = (message) => this.#take(message);
  }

  #take(message: ThreadMessage): void {
    if (this.#calls.take(message)) return;
    const { host } = this.#options;
    switch (message.type) {
      case "proposals":
        for (const { proposal, data, isBound } of readProposals(message.bytes)) host.propose(proposal, data, isBound);
        // The consensus does not keep the bytes.
        freeSlot(message.bytes);
        break;
      case "read":
        this.#read(message.read);
        break;
      case "transferLeadership":
        host.transferLeadership(message.to);
        break;
      case "snapshotTaken":
        host.snapshotTaken(message.meta);
        this.#snapshotsTaken++;
        this.#schedule();
        break;
      case "send":
        host.send(message.to, message.message);
        break;
      case "reload":
        this.#options.peers?.reload(message.tls);
        break;
      case "expectPeers":
        this.#options.peers?.expectPeers();
        break;
      case "setAlternatives":
        this.#options.peers?.setAlternatives(message.addresses);
        break;
      default:
        throw new Error(`member: ${message.type} is not for this thread`);
    }
  }

  #read(read: number): void {
    const number = this.#options.host.readIndex();
    const shared = this.#reads.get(number);
    if (shared === undefined) this.#reads.set(number, [read]);
    else shared.push(read);
  }

  async #answer(call: ThreadCall): Promise<unknown> {
    const { host, lag, peers } = this.#options;
    switch (call.type) {
      case "open":
        return host.open();
      case "start":
        await host.start(call.start, this.#hostEvents());
        this.#flush();
        this.#watchFollowers();
        this.#watchMember();
        return undefined;
      case "changeMembership":
        return host.changeMembership(call.target);
      case "offerSnapshot":
        return host.offerSnapshot(call.from, call.message);
      case "logFiles":
        return host.logFiles();
      case "rotateLog":
        return host.rotateLog();
      case "close":
        this.#cancelFollowers?.();
        this.#cancelWatchdog?.();
        await host.close();
        this.#flush();
        return undefined;
      case "abandon":
        this.#cancelFollowers?.();
        this.#cancelWatchdog?.();
        return host.abandon();
      case "lag":
        return lag.histogram();
      case "traffic":
        return peers?.traffic;
      default:
        throw new Error(`member: ${call.type} is not for this thread`);
    }
  }

  #hostEvents(): ConsensusHostEvents {
    return {
      onCommitted: (entries) => {
        const bytes = encodeCommittedEntries(entries);
        this.#transfer.push(bytes.buffer as ArrayBuffer);
        this.#tell({ type: "committed", bytes });
      },
      onRead: (number, index) => {
        for (const read of this.#reads.get(number) ?? []) this.#tell({ type: "read", read, index });
        this.#reads.delete(number);
      },
      onRefused: (proposals, reason) => this.#tell({ type: "refused", proposals, reason }),
      onLost: (proposals, why) => this.#tell({ type: "lost", proposals, why }),
      onLeader: (isLeader, term) => this.#tell({ type: "leader", isLeader, term }),
      onConfiguration: (configuration) => this.#tell({ type: "configuration", configuration }),
      onEntriesLost: (loss) => this.#tell({ type: "entriesLost", loss }),
      onSnapshotWanted: () => this.#tell({ type: "snapshotWanted" }),
      onMessage: (from, message) => this.#tell({ type: "message", from, message }),
      onFatal: (error) => {
        this.#flush();
        this.#options.port.post({ type: "fatal", error: serializeThreadError(error) });
      },
      install: async (meta) => {
        // Flush first, because entries committed earlier belong to the state that is being replaced.
        this.#flush();
        return (await this.#calls.call({ type: "install", meta })) as SavedSession | undefined;
      },
      onSnapshot: async (from, chunks) => {
        await this.#calls.call({ type: "takeSnapshot", from, stream: this.#calls.offer(chunks) });
      },
      openSnapshot: (message) => this.#openSnapshot(message),
    };
  }

  async *#openSnapshot(message: Parameters<ConsensusHostEvents["openSnapshot"]>[0]): AsyncGenerator<Uint8Array> {
    const stream = (await this.#calls.call({ type: "openSnapshot", message })) as number;
    yield* this.#calls.pull(stream);
  }

  #tell(event: ThreadEvent): void {
    this.#events.push(event);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    queueMicrotask(() => this.#flush());
  }

  #watchMember(): void {
    const { host, clock, onHang } = this.#options;
    if (onHang === undefined) return;
    const watchdog = new Watchdog();
    const answered = () => watchdog.answered();
    this.#cancelWatchdog = repeat(clock, watchdogTickMs, () => {
      const action = watchdog.tick(host.isLeader);
      if (action === "ping") void this.#calls.call({ type: "ping" }).then(answered, answered);
      if (action === "abort") onHang(action);
      if (action !== "handOver") return;
      const { followers, configuration } = host.status();
      const voters = followers.filter(({ member, isActive }) => isActive && isVoter(configuration, member));
      const [best] = voters.toSorted((a, b) => b.match - a.match);
      if (best !== undefined && host.transferLeadership(best.member)) onHang(action);
    });
  }

  /** Polls follower and disk status, which can change without an event. */
  #watchFollowers(): void {
    this.#cancelFollowers = repeat(this.#options.clock, followersMs, () => {
      const { host } = this.#options;
      const { followers, isOutOfSpace } = host.status();
      const text = JSON.stringify([followers, isOutOfSpace, host.acceptedWrites]);
      if (text !== this.#toldFollowers) this.#flush(followers);
      this.#toldFollowers = text;
    });
  }

  #flush(polled?: readonly FollowerStatus[]): void {
    this.#isFlushScheduled = false;
    const { host, port } = this.#options;
    const status = host.status();
    const configuration = status.configuration === this.#toldConfiguration ? undefined : status.configuration;
    this.#toldConfiguration = status.configuration;
    // A server that has just joined or returned must not appear to be down until the next poll.
    const activeCount = status.followers.filter(({ isActive }) => isActive).length;
    const followers = activeCount === this.#toldActiveCount ? polled : status.followers;
    this.#toldActiveCount = activeCount;
    if (followers !== polled) this.#toldFollowers = "";
    const { role, term, leader, isRecovering, committed, configurationIndex, isOutOfSpace } = status;
    const { isLeader, isSoleVoter, acceptedWrites, logBytes } = host;
    const events = this.#events;
    const transfer = this.#transfer;
    this.#events = [];
    this.#transfer = [];
    port.post(
      {
        type: "events",
        status: {
          role,
          term,
          leader,
          isRecovering,
          committed,
          configuration,
          configurationIndex,
          isOutOfSpace,
          followers,
          isLeader,
          isSoleVoter,
          acceptedWrites,
          logBytes,
          snapshotsTaken: this.#snapshotsTaken,
        },
        events,
      },
      transfer,
    );
  }
}
