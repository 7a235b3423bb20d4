/** The member's side of the interface to the consensus thread. */
import { assert } from "#lib/base/index.ts";
import type { HistogramData } from "#lib/metrics/index.ts";
import type {
  ConfChangeRejection,
  Configuration,
  FollowerStatus,
  MemberId,
  Membership,
  SnapshotMeta,
} from "#store/raft/index.ts";
import { ByteWriter } from "../bytes.ts";
import type {
  ConsensusHost,
  ConsensusInitialState,
  RecoveredLog,
  ConsensusHostEvents,
  ConsensusStatus,
  MemberMessage,
  SnapshotMessage,
} from "../consensus/consensus-host.ts";
import type { AcceptedWrites } from "../consensus/log-writer.ts";
import { initialConfiguration } from "../log/identity.ts";
import type { PeerTls } from "../peers/peer-connection.ts";
import { SharedMemorySlots, slotBytesMax } from "./shared-slots.ts";
import { ThreadCalls } from "./thread-calls.ts";
import { decodeCommittedEntries, writeProposal } from "./thread-codec.ts";
import { deserializeThreadError } from "./thread-messages.ts";
import type { ThreadPort, ThreadCall, ThreadEvent, ThreadMessage, ThreadStatus } from "./thread-messages.ts";
import type { PeerTraffic } from "../peers/tls-peers.ts";
import type { LiveFile } from "../log/frame-reader.ts";

const unknownStatus: ThreadStatus = {
  role: "follower",
  term: 0,
  leader: 0,
  isRecovering: false,
  committed: 0,
  configuration: undefined,
  configurationIndex: 0,
  followers: undefined,
  isOutOfSpace: false,
  isLeader: false,
  isSoleVoter: false,
  logBytes: 0,
  snapshotsTaken: 0,
  acceptedWrites: "all",
};

/** Batch size at which proposals are sent. A batch that exceeds it by one typical proposal still fits in a slot. */
const proposalsBytesMax = 240 * 1024;

export class ThreadClient implements ConsensusHost {
  readonly #port: ThreadPort;
  readonly #calls: ThreadCalls;
  /** Called when the thread can be terminated. */
  readonly #onEnd: () => void;
  readonly #afterOthers: (callback: () => void) => unknown;
  #events: ConsensusHostEvents | undefined;
  #memberId: MemberId = 0;
  #status = unknownStatus;
  #configuration: Configuration = { voters: [], learners: [] };
  #followers: readonly FollowerStatus[] = [];
  #snapshotsTaken = 0;
  /** Proposals to send as one batch at the end of this event loop turn. */
  readonly #proposals = new ByteWriter(slotBytesMax);
  readonly #slots = new SharedMemorySlots();
  #read: number | undefined;
  #nextRead = 1;
  #isFlushScheduled = false;
  /** Whether the thread has not reported anything since it was last sent proposals. */
  #isThreadBusy = false;
  #isOver = false;

  /** `afterOthers` schedules a callback to run after timers and sockets, like `setImmediate`. */
  constructor(port: ThreadPort, onEnd: () => void, afterOthers: (callback: () => void) => unknown) {
    this.#afterOthers = afterOthers;
    this.#port = port;
    this.#onEnd = onEnd;
    this.#calls = new ThreadCalls(port, (call) => this.#answer(call));
    port.onMessage = (message) => this.#take(message);
  }

  async open(): Promise<RecoveredLog | undefined> {
    return (await this.#calls.call({ type: "open" })) as RecoveredLog | undefined;
  }

  async start(start: ConsensusInitialState, events: ConsensusHostEvents): Promise<void> {
    this.#events = events;
    this.#memberId = start.identity.memberId;
    this.#configuration = start.snapshot?.configuration ?? initialConfiguration(start.identity);
    await this.#calls.call({ type: "start", start });
  }

  get isLeader(): boolean {
    return this.#status.isLeader;
  }

  get acceptedWrites(): AcceptedWrites {
    return this.#status.acceptedWrites;
  }

  get isSoleVoter(): boolean {
    return this.#status.isSoleVoter;
  }

  get logBytes(): number {
    // The log is being truncated after a snapshot. Until the thread confirms that, its reported size is too high.
    return this.#status.snapshotsTaken === this.#snapshotsTaken ? this.#status.logBytes : 0;
  }

  status(): ConsensusStatus {
    return { ...this.#status, configuration: this.#configuration, followers: this.#followers };
  }

  propose(proposal: number, data: Uint8Array, isBound: boolean): void {
    writeProposal(this.#proposals, { proposal, isBound, data });
    if (this.#proposals.length >= proposalsBytesMax) this.#flush();
    else this.#schedule();
  }

  readIndex(): number {
    this.#schedule();
    return (this.#read ??= this.#nextRead++);
  }

  async changeMembership(target: Membership): Promise<ConfChangeRejection | undefined> {
    return (await this.#calls.call({ type: "changeMembership", target })) as ConfChangeRejection | undefined;
  }

  transferLeadership(to: MemberId): boolean {
    const isVoter = this.#configuration.voters.some((voters) => voters.includes(to));
    if (!this.isLeader || to === this.#memberId || !isVoter) return false;
    this.#post({ type: "transferLeadership", to });
    return true;
  }

  snapshotTaken(meta: SnapshotMeta): void {
    this.#snapshotsTaken++;
    this.#post({ type: "snapshotTaken", meta });
  }

  async logFiles(): Promise<readonly LiveFile[]> {
    return (await this.#calls.call({ type: "logFiles" })) as readonly LiveFile[];
  }

  async rotateLog(): Promise<void> {
    await this.#calls.call({ type: "rotateLog" });
  }

  async offerSnapshot(from: MemberId, message: SnapshotMessage): Promise<"taken" | "twice" | "unneeded"> {
    return (await this.#calls.call({ type: "offerSnapshot", from, message })) as "taken" | "twice" | "unneeded";
  }

  send(to: MemberId, message: MemberMessage): void {
    this.#post({ type: "send", to, message });
  }

  reload(tls: PeerTls): void {
    this.#post({ type: "reload", tls });
  }

  expectPeers(): void {
    this.#post({ type: "expectPeers" });
  }

  setAlternatives(addresses: ReadonlyMap<MemberId, string>): void {
    this.#post({ type: "setAlternatives", addresses });
  }

  async traffic(): Promise<PeerTraffic | undefined> {
    return (await this.#calls.call({ type: "traffic" })) as PeerTraffic | undefined;
  }

  async loopLag(): Promise<HistogramData | undefined> {
    return (await this.#calls.call({ type: "lag" })) as HistogramData;
  }

  async abandon(): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    // A failed thread does not respond, which is harmless here.
    await this.#calls.call({ type: "abandon" }).catch(() => {});
    this.#onEnd();
  }

  async close(): Promise<void> {
    if (this.#isOver) return;
    this.#flush();
    await this.#calls.call({ type: "close" });
    this.#isOver = true;
    this.#onEnd();
  }

  /** Called when the thread exits unexpectedly. */
  failed(error: Error): void {
    this.#calls.close(error);
    if (this.#isOver) return;
    this.#isOver = true;
    this.#onEnd();
    this.#events?.onFatal(error);
  }

  // --- To the thread

  #schedule(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    // A busy thread would not start on the proposals anyway, and each message costs a system call.
    const defer = this.#isThreadBusy ? this.#afterOthers : queueMicrotask;
    defer(() => this.#flush());
  }

  #flush(): void {
    this.#isFlushScheduled = false;
    if (this.#isOver) return;
    if (this.#proposals.length > 0) this.#sendProposals();
    if (this.#read !== undefined) this.#port.post({ type: "read", read: this.#read });
    this.#read = undefined;
  }

  #sendProposals(): void {
    this.#isThreadBusy = true;
    const shared = this.#slots.put(this.#proposals.view());
    if (shared !== undefined) {
      this.#proposals.clear();
      this.#port.post({ type: "proposals", bytes: shared });
      return;
    }
    const bytes = this.#proposals.take();
    this.#port.post({ type: "proposals", bytes }, [bytes.buffer as ArrayBuffer]);
  }

  #post(message: ThreadMessage): void {
    if (!this.#isOver) this.#port.post(message);
  }

  // --- From the thread

  #take(message: ThreadMessage): void {
    if (this.#calls.take(message)) return;
    if (message.type === "fatal") return this.#events?.onFatal(deserializeThreadError(message.error));
    assert(message.type === "events", "member: a message that is not for this thread");
    this.#isThreadBusy = false;
    this.#status = message.status;
    if (message.status.configuration !== undefined) this.#configuration = message.status.configuration;
    if (message.status.followers !== undefined) this.#followers = message.status.followers;
    for (const event of message.events) this.#takeEvent(event);
  }

  #takeEvent(event: ThreadEvent): void {
    const events = this.#events!;
    switch (event.type) {
      case "committed":
        return events.onCommitted(decodeCommittedEntries(event.bytes));
      case "read":
        return events.onRead(event.read, event.index);
      case "refused":
        return events.onRefused(event.proposals, event.reason);
      case "lost":
        return events.onLost(event.proposals, event.why);
      case "leader":
        return events.onLeader(event.isLeader, event.term);
      case "configuration":
        return events.onConfiguration(event.configuration);
      case "snapshotWanted":
        return events.onSnapshotWanted();
      case "entriesLost":
        return events.onEntriesLost(event.loss);
      case "message":
        return events.onMessage(event.from, event.message);
    }
  }

  async #answer(call: ThreadCall): Promise<unknown> {
    const events = this.#events!;
    switch (call.type) {
      case "ping":
        return undefined;
      case "install":
        return events.install(call.meta);
      case "takeSnapshot":
        return events.onSnapshot(call.from, this.#calls.pull(call.stream));
      case "openSnapshot":
        return this.#calls.offer(events.openSnapshot(call.message));
      default:
        throw new Error(`member: ${call.type} is not for this thread`);
    }
  }
}
