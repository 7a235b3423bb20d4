/**
 * One random history of a Raft group. Members crash, and disks are slow. Messages are lost, duplicated, delayed and
 * reordered. Members are partitioned, added and removed, and leadership is transferred. The safety properties from the
 * Raft thesis (§3.2) are checked after each step. The seed determines how often each event happens.
 */
import { assert } from "#lib/base/index.ts";
import { isProposalResolved, ProposalSessions } from "#store/member/consensus/sessions.ts";
import type { SavedSession } from "#store/member/consensus/sessions.ts";
import { isMembershipOf, memberIdsOf, Raft } from "#store/raft/index.ts";
import type {
  Configuration,
  Entry,
  HardState,
  MemberId,
  Membership,
  Message,
  PersistBatch,
  SnapshotMeta,
} from "#store/raft/index.ts";
import { seededRandom } from "../conformance/storage/harness.ts";

interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly sessions: readonly SavedSession[];
}

interface Durable {
  hardState: HardState;
  entries: Entry[];
  snapshot: Snapshot | undefined;
  readonly configuration: Configuration;
}

/** Writes that a lying disk can lose. */
const forgottenWritesMax = 12;

interface Node extends Durable {
  /** Earlier contents of the disk, oldest first. */
  readonly past: Pick<Durable, "hardState" | "entries" | "snapshot">[];
  raft: Raft;
  /** The number of starts so far. */
  run: number;
  writing: PersistBatch | undefined;
  /** Chance that a write completes when it may. */
  readonly diskSpeed: number;
  applied: number;
  sessions: ProposalSessions;
  /** Committed entries were checked up to this index. */
  seenCommit: number;
  /** Snapshots that arrived and are not installed yet. */
  received: Snapshot[];
  /** For each read, the highest index acknowledged to any client when the read began. */
  reads: Map<number, number>;
  /** Proposals of this run that are not applied on this member yet, by sequence. */
  pending: Map<number, Uint8Array>;
  sequence: number;
}

/** A snapshot that is being sent in chunks. */
interface Transfer {
  readonly message: Message & { readonly type: "snapshot" };
  readonly snapshot: Snapshot;
  piecesLeft: number;
}

/** How often each action happens. Each history changes these weights at random. */
const usualWeights = {
  deliver: 200,
  work: 150,
  finishWrite: 60,
  tick: 10,
  propose: 10,
  proposeAgain: 2,
  read: 4,
  lose: 0.3,
  cut: 0.3,
  heal: 2,
  crash: 1,
  forget: 0.4,
  compact: 2,
  campaign: 0.5,
  change: 8,
  transfer: 0.6,
  unreachable: 0.3,
  isolatedElection: 4,
  piece: 20,
};

type Action = keyof typeof usualWeights;

export interface RaftEventCounts {
  commits: number;
  leaders: number;
  crashes: number;
  forgotten: number;
  snapshots: number;
  brokenSnapshots: number;
  reads: number;
  changes: number;
  jointChanges: number;
  transfers: number;
  copies: number;
}

export const zeroEventCounts = (): RaftEventCounts => ({
  commits: 0,
  leaders: 0,
  crashes: 0,
  snapshots: 0,
  brokenSnapshots: 0,
  reads: 0,
  forgotten: 0,
  changes: 0,
  jointChanges: 0,
  transfers: 0,
  copies: 0,
});

const idMax = 8;
const blank: Configuration = { voters: [[]], learners: [] };

export class RandomHistory {
  readonly #random: () => number;
  readonly #nodes = new Map<MemberId, Node>();
  #network: Message[] = [];
  #transfers: Transfer[] = [];
  #cut = new Set<MemberId>();
  /** The entry that was committed first at each index. */
  readonly #history = new Map<number, string>();
  /** By index: whether the applied proposal was its first copy. */
  readonly #isFirstCopy = new Map<number, boolean>();
  readonly #appliedProposals = new Set<string>();
  readonly #leaderOf = new Map<number, MemberId>();
  /** The highest index that any member has applied. Everything up to it may have been acknowledged. */
  #acknowledged = 0;
  readonly #weights: readonly (readonly [Action, number])[];
  readonly #appendSizeMaxBytes: number;
  readonly #hintDoubt: number;
  readonly counts = zeroEventCounts();

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#weights = (Object.entries(usualWeights) as [Action, number][]).map(
      ([action, weight]) => [action, weight * 4 ** (this.#random() * 2 - 1)] as const,
    );
    this.#appendSizeMaxBytes = this.#pick([1, 8, 24, 1_000]);
    this.#hintDoubt = this.#pick([0, 0.5]);
    const voters = Array.from({ length: 1 + Math.floor(this.#random() * 5) }, (_, i) => i + 1);
    for (const id of voters) this.#create(id, { voters: [voters], learners: [] });
  }

  step(): void {
    const id = this.#pick([...this.#nodes.keys()]);
    const node = this.#node(id);
    const action = this.#draw();
    switch (action) {
      case "deliver":
        this.#deliver();
        break;
      case "work":
        this.#work(id, node);
        break;
      case "finishWrite":
        if (this.#random() < node.diskSpeed) this.#finishWrite(id, node);
        break;
      case "tick":
        node.raft.tick();
        break;
      case "propose":
        this.#propose(id, node);
        break;
      case "proposeAgain":
        for (const data of [...node.pending.values()].slice(0, 3)) this.#offer(node, data);
        break;
      case "read":
        node.reads.set(node.raft.readIndex(), this.#acknowledged);
        break;
      case "lose":
        this.#network = this.#network.filter(() => this.#random() < 0.5);
        break;
      case "cut":
        this.#cut = new Set([...this.#nodes.keys()].filter(() => this.#random() < 0.4));
        break;
      case "heal":
        this.#cut.clear();
        break;
      case "crash":
        this.#crash(id, node);
        break;
      case "forget":
        this.#forget(id, node);
        break;
      case "compact":
        this.#compact(node);
        break;
      case "campaign":
        node.raft.campaign();
        break;
      case "isolatedElection":
        this.#electInMinority();
        break;
      case "change":
        this.#change(([...this.#nodes.values()].find(({ raft }) => raft.isLeader) ?? node).raft);
        break;
      case "transfer":
        if (node.raft.transferLeadership(this.#pick([...this.#nodes.keys()]))) this.counts.transfers++;
        break;
      case "unreachable":
        node.raft.reportUnreachable(this.#pick([...this.#nodes.keys()]));
        break;
      case "piece":
        this.#movePiece();
        break;
      default:
        throw new Error(action satisfies never);
    }
    this.#check(id, node);
  }

  /** Stops all faults. The members must then elect a leader and agree on one log. */
  heal(): void {
    this.#cut.clear();
    for (let round = 0; round < 160; round++) {
      for (const node of this.#nodes.values()) node.raft.tick();
      let turns = 0;
      for (let isBusy = true; isBusy;) {
        assert(++turns < 10_000, "the members exchange messages without end");
        isBusy = this.#network.length + this.#transfers.length > 0;
        for (const [id, node] of this.#nodes) {
          this.#finishWrite(id, node);
          while (node.raft.hasReady()) {
            isBusy = true;
            this.#work(id, node);
            this.#finishWrite(id, node);
          }
          if (node.raft.isSnapshotWanted) this.#compact(node);
        }
        for (const message of this.#network.splice(0)) this.#hand(message);
        for (const transfer of this.#transfers.splice(0)) this.#arrive(transfer);
        for (const [id, node] of this.#nodes) this.#check(id, node);
      }
      if (round === 80) for (const node of this.#nodes.values()) node.raft.propose([encode("last@0.0.0.0")]);
    }
    const leader = [...this.#nodes.values()].find(({ raft }) => raft.isLeader);
    assert(leader !== undefined, "no leader after all faults ended");
    const { configuration } = leader.raft.status();
    assert(configuration.voters.length === 1, "a membership change is not complete after all faults ended");
    const ends = memberIdsOf(configuration).map((id) => this.#node(id).applied);
    assert(new Set(ends).size === 1, `members applied different numbers of entries: ${ends.join(" ")}`);
    assert(this.#history.get(ends[0]!)?.endsWith("last@0.0.0.0") === true, "the last proposal was not committed");
  }

  #draw(): Action {
    let dice = this.#random() * this.#weights.reduce((sum, [, weight]) => sum + weight, 0);
    return this.#weights.find(([, weight]) => (dice -= weight) < 0)![0];
  }

  // --- Members

  #create(id: MemberId, configuration: Configuration): void {
    const hardState: HardState = { term: 0, vote: 0, commit: 0 };
    const durable = { hardState, entries: [], snapshot: undefined, configuration };
    this.#nodes.set(id, {
      ...durable,
      ...this.#startFrom(id, durable),
      run: 1,
      past: [],
      diskSpeed: this.#pick([1, 1, 1, 0.2, 0.05]),
    });
  }

  #startFrom(id: MemberId, durable: Durable, mayLack = false) {
    const meta = durable.snapshot?.meta;
    return {
      raft: this.#start(id, durable, mayLack),
      writing: undefined,
      applied: meta?.index ?? 0,
      seenCommit: meta?.index ?? 0,
      sessions: ProposalSessions.restore(durable.snapshot?.sessions ?? []),
      received: [],
      reads: new Map<number, number>(),
      pending: new Map<number, Uint8Array>(),
      sequence: 0,
    };
  }

  #start(id: MemberId, { hardState, entries, snapshot, configuration }: Durable, mayLack: boolean): Raft {
    const options = {
      id,
      electionTicks: 5,
      heartbeatTicks: 1,
      recoveryTicks: Number.POSITIVE_INFINITY,
      random: this.#random,
      firstReadContext: Math.floor(this.#random() * 2 ** 40),
      appendSizeMaxBytes: this.#appendSizeMaxBytes,
      uncommittedSizeMaxBytes: 400,
    };
    return new Raft(options, { hardState, entries, snapshot: snapshot?.meta, configuration, mayLack });
  }

  /**
   * Crashes a member and rolls its disk back, losing acknowledged writes. Only one member at a time, because a majority
   * of voters must keep their state.
   */
  #forget(id: MemberId, node: Node): void {
    const { voters } = node.raft.status().configuration;
    const isMinority = voters.every((list) => list.length > 2);
    if (!isMinority || this.#nodes.values().some(({ raft }) => raft.status().isRecovering)) return;
    const kept = Math.floor(this.#random() * node.past.length);
    const [earlier] = node.past.splice(kept);
    // Never roll back across a voter change, because a member that forgot it would not know the past voters.
    if (earlier === undefined || !isSame(votersOf(earlier, node), voters)) return;
    this.counts.forgotten++;
    node.writing = undefined;
    Object.assign(node, earlier);
    this.#crash(id, node, true);
  }

  #crash(id: MemberId, node: Node, mayLack = false): void {
    this.counts.crashes++;
    // An unfinished write may have become durable.
    if (node.writing !== undefined && this.#random() < 0.5) this.#store(node, node.writing);
    for (const transfer of [...this.#transfers]) {
      if (transfer.message.to === id || transfer.message.from === id) this.#break(transfer);
    }
    const from = (node.snapshot?.meta.index ?? 0) + 1;
    node.entries = node.entries.filter(({ index }) => index >= from);
    Object.assign(node, this.#startFrom(id, node, mayLack || node.raft.status().isRecovering));
    node.run++;
  }

  #compact(node: Node): void {
    if (node.applied <= (node.snapshot?.meta.index ?? 0) || node.writing?.snapshot !== undefined) return;
    const term = node.raft.termAt(node.applied);
    if (term === undefined || node.raft.incomingSnapshot !== undefined) return;
    const configuration = node.raft.configurationAt(node.applied);
    node.snapshot = { meta: { index: node.applied, term, configuration }, sessions: node.sessions.export() };
    node.raft.snapshotTaken(node.snapshot.meta);
    node.raft.dropLog(node.applied);
  }

  /**
   * Partitions some members from their leader. One campaigns and, if it wins, replicates some entries to some of the
   * others. Raft's term and vote rules exist for rapid successions of leaders whose entries few members have, and
   * single random steps rarely produce that.
   */
  #electInMinority(): void {
    const ids = [...this.#nodes.keys()].filter(() => this.#random() < 0.65);
    if (ids.length === 0) return;
    this.#cut = new Set(ids);
    for (const id of ids) for (let tick = 0; tick < 5; tick++) this.#node(id).raft.tick();
    this.#node(this.#pick(ids)).raft.campaign();
    for (let round = 0; round < 9; round++) {
      for (const id of ids) {
        const node = this.#node(id);
        this.#work(id, node);
        if (this.#random() < 0.8) this.#finishWrite(id, node);
        this.#check(id, node);
      }
      const isElection = ({ type }: Message): boolean => type === "vote" || type === "voteResponse";
      for (const message of [...this.#network]) {
        if (!ids.includes(message.to) || this.#isCut(message)) continue;
        if (!isElection(message) && this.#random() < 0.6) continue;
        this.#network.splice(this.#network.indexOf(message), 1);
        this.#hand(message);
      }
    }
  }

  /** Proposes a random membership change: adds or removes one member, or replaces several. */
  #change(raft: Raft): void {
    const { configuration } = raft.status();
    let voters = [...(configuration.voters[0] ?? [])];
    let learners = [...configuration.learners];
    const spare = Array.from({ length: idMax }, (_, i) => i + 1).filter(
      (id) => !memberIdsOf(configuration).includes(id),
    );
    if (this.#random() < 0.5) learners.push(...spare.filter(() => this.#random() < 0.4));
    const promoted = learners.filter(() => this.#random() < 0.5);
    const removed = voters.filter(() => this.#random() < 0.3);
    voters = [...voters.filter((id) => !removed.includes(id)), ...promoted];
    learners = learners.filter((id) => !promoted.includes(id) && this.#random() < 0.9);
    if (this.#random() < 0.3) learners.push(...removed.filter(() => this.#random() < 0.5));
    const target: Membership = { voters, learners };
    if (raft.changeMembership(target) !== undefined) return;
    this.counts.changes++;
    if (!isMembershipOf(raft.status().configuration, target)) this.counts.jointChanges++;
    for (const id of learners) if (!this.#nodes.has(id)) this.#create(id, blank);
  }

  // --- Proposals

  #propose(id: MemberId, node: Node): void {
    const sequence = ++node.sequence;
    const floor = Math.min(sequence, ...node.pending.keys());
    const data = encode(`${"x".repeat(Math.floor(this.#random() * 6))}@${id}.${node.run}.${sequence}.${floor}`);
    node.pending.set(sequence, data);
    this.#offer(node, data);
  }

  #offer(node: Node, data: Uint8Array): void {
    if (!node.raft.forward([data])) node.raft.propose([data]);
  }

  #apply(id: MemberId, node: Node, entry: Entry): void {
    assert(entry.index === node.applied + 1, "entries are applied out of order");
    node.applied = entry.index;
    this.#acknowledged = Math.max(this.#acknowledged, entry.index);
    this.#note(entry.index, describe(entry));
    const [, member, run, sequence, floor] = /@(\d+)\.(\d+)\.(\d+)\.(\d+)$/.exec(decode(entry)) ?? [];
    if (member === undefined || member === "0") return;
    const origin = { member: Number(member), run: Number(run), sequence: Number(sequence), floor: Number(floor) };
    const isFirst = node.sessions.admit(origin);
    const proposal = `${member}.${run}.${sequence}`;
    const known = this.#isFirstCopy.get(entry.index);
    // Every member must make the same decision, and only one copy may be applied.
    assert(known === undefined || known === isFirst, `members disagree on whether ${proposal} is a copy`);
    if (known === undefined) {
      assert(!(isFirst && this.#appliedProposals.has(proposal)), `${proposal} is applied twice`);
      if (isFirst) this.#appliedProposals.add(proposal);
      else this.counts.copies++;
      this.#isFirstCopy.set(entry.index, isFirst);
    }
    if (origin.member === id && origin.run === node.run) node.pending.delete(origin.sequence);
  }

  // --- Work and disk

  #work(id: MemberId, node: Node): void {
    if (!node.raft.hasReady()) return;
    this.#check(id, node);
    const ready = node.raft.ready();
    for (const entry of ready.committed) this.#apply(id, node, entry);
    for (const { context, index } of ready.readStates) {
      const asked = node.reads.get(context);
      if (asked === undefined || index === undefined) continue;
      this.counts.reads++;
      // Linearizable: a read sees everything that was acknowledged before it began.
      assert(index >= asked, `a read of ${index} after ${asked} was acknowledged`);
    }
    this.#send(ready.messages);
    node.writing ??= ready.persist;
  }

  #finishWrite(id: MemberId, node: Node): void {
    const persist = node.writing;
    if (persist === undefined) return;
    node.writing = undefined;
    this.#store(node, persist);
    if (persist.snapshot !== undefined) {
      node.applied = persist.snapshot.index;
      node.sessions = ProposalSessions.restore(node.snapshot!.sessions);
      for (const sequence of node.pending.keys()) {
        if (isProposalResolved(node.sessions.get(id), { run: node.run, sequence })) node.pending.delete(sequence);
      }
    }
    this.#send(persist.messages);
    node.raft.advance(persist);
    this.#checkConfiguration(node);
  }

  #store(node: Node, persist: PersistBatch): void {
    const { snapshot } = persist;
    node.past.push({ hardState: node.hardState, entries: node.entries, snapshot: node.snapshot });
    if (node.past.length > forgottenWritesMax) node.past.shift();
    if (snapshot !== undefined) {
      node.snapshot = node.received.find(({ meta }) => meta.index === snapshot.index && meta.term === snapshot.term)!;
      node.received = node.received.filter(({ meta }) => meta.index > snapshot.index);
      node.entries = [];
    }
    const first = persist.entries[0]?.index ?? Infinity;
    node.entries = [...node.entries.filter(({ index }) => index < first), ...persist.entries];
    node.hardState = persist.hardState;
  }

  // --- Network

  #send(messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type !== "snapshot") {
        this.#network.push(message);
        continue;
      }
      const snapshot = this.#node(message.from).snapshot!;
      const piecesLeft = 1 + Math.floor(this.#random() * 6);
      this.#transfers.push({ message: { ...message, snapshot: snapshot.meta }, snapshot, piecesLeft });
    }
  }

  #deliver(): void {
    if (this.#network.length === 0) return;
    const at = Math.floor(this.#random() * Math.min(this.#network.length, 8));
    const message = this.#network[at]!;
    // Some messages arrive twice.
    if (this.#random() < 0.9) this.#network.splice(at, 1);
    if (!this.#isCut(message)) this.#hand(message);
  }

  #movePiece(): void {
    const transfer = this.#transfers[Math.floor(this.#random() * this.#transfers.length)];
    if (transfer === undefined) return;
    if (this.#isCut(transfer.message) || this.#random() < 0.03) this.#break(transfer);
    else if (--transfer.piecesLeft <= 0) {
      this.#transfers.splice(this.#transfers.indexOf(transfer), 1);
      this.#arrive(transfer);
    }
  }

  #arrive({ message, snapshot }: Transfer): void {
    this.counts.snapshots++;
    this.#node(message.to).received.push(snapshot);
    this.#hand(message);
    this.#node(message.from).raft.reportSnapshot(message.to, true);
  }

  #break(transfer: Transfer): void {
    this.counts.brokenSnapshots++;
    this.#transfers.splice(this.#transfers.indexOf(transfer), 1);
    this.#node(transfer.message.from).raft.reportSnapshot(transfer.message.to, false);
  }

  #isCut({ from, to }: Message): boolean {
    return this.#cut.has(from) !== this.#cut.has(to) || !this.#nodes.has(to);
  }

  #hand(message: Message): void {
    const node = this.#nodes.get(message.to);
    if (node === undefined) return;
    node.raft.step(this.#doubt(message));
    this.#check(message.to, node);
  }

  /** Replaces a rejection's hint with a worse one. Safety must not depend on hints. */
  #doubt(message: Message): Message {
    if (message.type !== "appendResponse" || !message.rejected || this.#random() >= this.#hintDoubt) return message;
    return { ...message, hintIndex: Math.floor(this.#random() * (message.hintIndex + 1)) };
  }

  // --- Checks

  #check(id: MemberId, node: Node): void {
    const { role, term, committed, firstIndex, lastIndex } = node.raft.status();
    for (let index = Math.max(node.seenCommit + 1, firstIndex); index <= committed; index++) {
      this.#note(index, undefined, node.raft.termAt(index));
    }
    node.seenCommit = Math.max(node.seenCommit, committed);
    if (role !== "leader") return;
    if (!this.#leaderOf.has(term)) this.counts.leaders++;
    // Election safety: at most one leader in a term.
    assert((this.#leaderOf.get(term) ?? id) === id, `two leaders in term ${term}`);
    this.#leaderOf.set(term, id);
    // Leader completeness: the leader of the highest term has every applied entry.
    const isNewest = term === Math.max(...this.#leaderOf.keys());
    assert(!isNewest || lastIndex >= this.#acknowledged, "a leader without acknowledged entries");
  }

  /** The active configuration must come from the newest configuration entry. Checked when the whole log is durable. */
  #checkConfiguration(node: Node): void {
    const { stable, lastIndex, configuration, configurationIndex } = node.raft.status();
    if (stable < lastIndex || node.raft.incomingSnapshot !== undefined) return;
    const newest = node.entries.findLast((entry) => entry.configuration !== undefined);
    const expected = newest?.configuration ?? node.snapshot?.meta.configuration ?? node.configuration;
    const isSame = configuration === expected || JSON.stringify(configuration) === JSON.stringify(expected);
    assert(isSame, `a configuration that is not in the log, since ${configurationIndex}`);
  }

  /** State machine safety: no other entry is ever committed or applied at this index. */
  #note(index: number, text: string | undefined, term = Number(text?.split(":")[0])): void {
    const before = this.#history.get(index);
    if (before === undefined) this.counts.commits++;
    const isSame =
      before === undefined || (before.startsWith(`${term}:`) && (before.endsWith(":?") || !text || text === before));
    assert(isSame, `two entries at ${index}: ${before} and ${text ?? `one of term ${term}`}`);
    if (before === undefined || before.endsWith(":?")) this.#history.set(index, text ?? `${term}:?`);
  }

  #node(id: MemberId): Node {
    return this.#nodes.get(id)!;
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random() * list.length)]!;
  }
}

function encode(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function decode(entry: Entry): string {
  return new TextDecoder().decode(entry.data);
}

function describe(entry: Entry): string {
  const content = entry.configuration === undefined ? decode(entry) : JSON.stringify(entry.configuration);
  return `${entry.term}:${content}`;
}

function votersOf({ entries, snapshot }: Pick<Durable, "entries" | "snapshot">, { configuration }: Durable) {
  const newest = entries.findLast((entry) => entry.configuration !== undefined)?.configuration;
  return (newest ?? snapshot?.meta.configuration ?? configuration).voters;
}

function isSame(left: unknown, right: unknown): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}
