/**
 * Raft members in one process, for the scripts of test/testdata/raft. Messages wait in one queue and are delivered in
 * order, unless a partition drops them. Each command returns its transcript.
 */
import { ProposalSessions } from "#store/member/consensus/sessions.ts";
import { noMemberId, Raft } from "#store/raft/index.ts";
import type {
  Configuration,
  Entry,
  HardState,
  MemberId,
  Message,
  PersistBatch,
  Ready,
  SnapshotMeta,
} from "#store/raft/index.ts";

interface Member {
  raft: Raft;
  hardState: HardState;
  entries: Entry[];
  snapshot: SnapshotMeta | undefined;
  /** The configuration before the first log entry. */
  readonly configuration: Configuration;
  sessions: ProposalSessions;
  /** A write that is blocked on a stuck disk. */
  held: PersistBatch | undefined;
  /** Data of applied entries, in order. */
  applied: string[];
}

const empty: HardState = { term: 0, vote: noMemberId, commit: 0 };

export class Cluster {
  readonly #members = new Map<MemberId, Member>();
  #network: Message[] = [];
  /** Members that cannot reach members of another group. */
  #groups = new Map<MemberId, number>();
  /** Members with a stuck disk, whose writes do not become durable. */
  readonly #stuck = new Set<MemberId>();
  #out: string[] = [];

  run(line: string): string[] {
    const [command = "", ...words] = line.split(/\s+/);
    this.#out = [];
    const numbers = words.map(Number);
    const [first = 0, second = 1] = numbers;
    switch (command) {
      case "members":
        this.#found(first);
        break;
      case "led":
        this.#found(first);
        this.#raft(1).campaign();
        this.#stabilize(this.#ids);
        this.#out = [];
        break;
      case "blank":
        this.#create([first], { voters: [[]], learners: [] });
        break;
      case "campaign":
        this.#raft(first).campaign();
        break;
      case "propose":
        this.#propose(first, words.slice(1));
        break;
      case "forward":
        if (!this.#raft(first).forward(words.slice(1).map(encode))) this.#say(`${first} knows no leader`);
        break;
      case "change":
        this.#change(first, words.slice(1));
        break;
      case "snapshot-failed":
        this.#raft(first).reportSnapshot(second, false);
        break;
      case "transfer":
        if (!this.#raft(first).transferLeadership(second)) this.#say(`${first} cannot hand over to ${second}`);
        break;
      case "unreachable":
        this.#raft(first).reportUnreachable(second);
        break;
      case "read":
        this.#say(`read ${this.#raft(first).readIndex()} asked at ${first}`);
        break;
      case "tick":
        for (let i = 0; i < second; i++) this.#raft(first).tick();
        break;
      case "quiet-ticks":
        // Also handles heartbeat responses, without recording anything.
        for (let i = 0; i < second; i++) {
          this.#raft(first).tick();
          this.#stabilize(this.#ids);
        }
        this.#out = [];
        break;
      case "stabilize":
        this.#stabilize(numbers.length > 0 ? numbers : this.#ids);
        break;
      case "rounds":
        for (let i = 0; i < first; i++) this.#round(this.#ids);
        break;
      case "partition":
        this.#partition(words);
        break;
      case "heal":
        this.#groups.clear();
        break;
      case "lose":
        this.#say(...this.#network.splice(0).map((message) => `lost ${describeMessage(message)}`));
        break;
      case "lose-all":
        this.#say(`lost ${this.#network.splice(0).length} messages`);
        break;
      case "repeat":
        this.#network.push(...this.#network);
        break;
      case "reverse":
        this.#network.reverse();
        break;
      case "stick":
        this.#stuck.add(first);
        break;
      case "unstick":
        this.#stuck.delete(first);
        break;
      case "restart":
        this.#restart(first);
        break;
      case "lose-tail":
        // Simulates a disk that lost acknowledged entries from this index on.
        this.#member(first).entries = this.#member(first).entries.filter(({ index }) => index < second);
        this.#restart(first);
        break;
      case "forget":
        // The same, but the member knows that its disk may have lost entries.
        this.#member(first).entries = this.#member(first).entries.filter(({ index }) => index < second);
        this.#member(first).hardState = {
          term: this.#member(first).entries.at(-1)?.term ?? 0,
          vote: noMemberId,
          commit: 0,
        };
        this.#restart(first, true);
        break;
      case "drop":
        this.#raft(first).dropLog(second);
        break;
      case "compact":
        this.#compact(first, second);
        break;
      case "status":
        for (const id of numbers.length > 0 ? numbers : this.#ids) this.#status(id);
        break;
      case "configuration":
        for (const id of numbers) {
          const { configuration, configurationIndex } = this.#raft(id).status();
          this.#say(`${id}: ${describeConfiguration(configuration)} since ${configurationIndex}`);
        }
        break;
      case "log":
        for (const id of numbers) this.#say(`${id}: ${this.#member(id).entries.map(describeEntry).join(" ")}`);
        break;
      case "applied":
        for (const id of numbers) this.#say(`${id}: ${this.#member(id).applied.join(" ")}`);
        break;
      default:
        throw new Error(`no such command: ${line}`);
    }
    return this.#out;
  }

  get #ids(): readonly MemberId[] {
    return [...this.#members.keys()];
  }

  #found(count: number): void {
    const voters = Array.from({ length: count }, (_, i) => i + 1);
    this.#create(voters, { voters: [voters], learners: [] });
  }

  #create(ids: readonly MemberId[], configuration: Configuration): void {
    for (const id of ids) {
      const durable = { hardState: empty, entries: [], snapshot: undefined, configuration };
      const volatile = { held: undefined, applied: [], sessions: new ProposalSessions() };
      this.#members.set(id, { ...durable, ...volatile, raft: this.#start(id, durable) });
    }
  }

  #start(
    id: MemberId,
    durable: Pick<Member, "hardState" | "entries" | "snapshot" | "configuration">,
    mayLack = false,
  ): Raft {
    const options = {
      id,
      electionTicks: 10,
      heartbeatTicks: 1,
      recoveryTicks: 50,
      // Election timeouts of 11, 12, 13, … ticks.
      random: () => id / 10,
      firstReadContext: 1,
      appendSizeMaxBytes: 10,
      uncommittedSizeMaxBytes: 40,
    };
    return new Raft(options, { ...durable, mayLack });
  }

  #restart(id: MemberId, mayLack = false): void {
    const member = this.#member(id);
    const from = (member.snapshot?.index ?? 0) + 1;
    member.raft = this.#start(id, { ...member, entries: member.entries.filter(({ index }) => index >= from) }, mayLack);
    member.applied = [];
    member.sessions = new ProposalSessions();
    member.held = undefined;
    this.#stuck.delete(id);
    this.#network = this.#network.filter(({ to }) => to !== id);
  }

  #propose(id: MemberId, data: readonly string[]): void {
    const index = this.#raft(id).propose(data.map(encode));
    this.#say(typeof index === "string" ? `${id} refuses: ${index}` : `${id} takes it at ${index}`);
  }

  /** Parses `1 2 3 + 4 5`: voters, then learners. */
  #change(id: MemberId, words: readonly string[]): void {
    const [voters = [], learners = []] = words.join(" ").split("+").map(numbersOf);
    const refusal = this.#raft(id).changeMembership({ voters, learners });
    if (refusal !== undefined) this.#say(`${id} refuses: ${refusal}`);
  }

  #compact(id: MemberId, index: number): void {
    const member = this.#member(id);
    const configuration = member.raft.configurationAt(index);
    member.snapshot = { index, term: member.raft.termAt(index)!, configuration };
    member.raft.snapshotTaken(member.snapshot);
    member.raft.dropLog(index);
  }

  #partition(words: readonly string[]): void {
    this.#groups.clear();
    for (const [group, ids] of words.join(" ").split("|").entries()) {
      for (const id of numbersOf(ids)) this.#groups.set(id, group);
    }
  }

  /** Runs these members and delivers their messages until they are idle. */
  #stabilize(ids: readonly MemberId[]): void {
    while (this.#round(ids));
  }

  /** Returns false if there was nothing to do. */
  #round(ids: readonly MemberId[]): boolean {
    let isBusy = false;
    for (const id of ids) {
      const member = this.#member(id);
      if (member.held !== undefined && !this.#stuck.has(id)) this.#write(id, member, member.held);
      while (member.raft.hasReady()) {
        isBusy = true;
        this.#handle(id, member, member.raft.ready());
      }
    }
    const deliverable = this.#network.filter((message) => ids.includes(message.to));
    this.#network = this.#network.filter((message) => !ids.includes(message.to));
    for (const message of deliverable) {
      isBusy = true;
      if (this.#isCut(message)) {
        this.#say(`cut  ${describeMessage(message)}`);
      } else {
        this.#say(describeMessage(message));
        this.#raft(message.to).step(message);
      }
    }
    return isBusy;
  }

  #handle(id: MemberId, member: Member, ready: Ready): void {
    for (const entry of ready.committed) {
      if (entry.data.length > 0 && isFirstCopy(member, decode(entry))) member.applied.push(decode(entry));
    }
    if (ready.committed.length > 0) this.#say(`     ${id} applies ${ready.committed.map(describeEntry).join(" ")}`);
    for (const { context, index } of ready.readStates) {
      this.#say(`     ${id} may serve read ${context} ${index === undefined ? "never: ask again" : `at ${index}`}`);
    }
    for (const loss of ready.losses)
      this.#say(`     ${id} reports that ${loss.member} lost ${loss.first}–${loss.last}`);
    this.#network.push(...ready.messages);
    const { persist } = ready;
    if (persist === undefined) return;
    if (this.#stuck.has(id)) {
      member.held = persist;
      this.#say(`     ${id} waits for its disk`);
    } else {
      this.#write(id, member, persist);
    }
  }

  #write(id: MemberId, member: Member, persist: PersistBatch): void {
    member.held = undefined;
    if (persist.snapshot !== undefined) {
      member.snapshot = persist.snapshot;
      member.entries = [];
      this.#say(`     ${id} takes in the snapshot of ${persist.snapshot.index}/${persist.snapshot.term}`);
    }
    const [first] = persist.entries;
    if (first !== undefined) {
      const replaced = member.entries.filter(({ index }) => index >= first.index);
      member.entries = [...member.entries.filter(({ index }) => index < first.index), ...persist.entries];
      const instead = replaced.length > 0 ? ` instead of ${replaced.map(describeEntry).join(" ")}` : "";
      this.#say(`     ${id} writes ${persist.entries.map(describeEntry).join(" ")}${instead}`);
    }
    const { term, vote } = persist.hardState;
    if (term !== member.hardState.term || vote !== member.hardState.vote) {
      this.#say(`     ${id} writes term ${term} vote ${vote}`);
    }
    member.hardState = persist.hardState;
    this.#network.push(...persist.messages);
    member.raft.advance(persist);
  }

  #status(id: MemberId): void {
    const status = this.#raft(id).status();
    const { role, term, leader, committed, lastIndex, lastTerm, progress, transferTo, isRecovering } = status;
    const transfer = transferTo === noMemberId ? "" : ` handing over to ${transferTo}`;
    const position = `committed ${committed} last ${lastIndex}/${lastTerm}`;
    const recovering = isRecovering ? " recovering" : "";
    this.#say(`${id}: ${role} term ${term} leader ${leader} ${position}${transfer}${recovering}`);
    if (this.#raft(id).isSnapshotWanted) this.#say("   wants a snapshot");
    for (const [member, line] of progress) if (member !== id) this.#say(`   ${member}: ${line}`);
  }

  #isCut(message: Message): boolean {
    return this.#groups.get(message.from) !== this.#groups.get(message.to);
  }

  #member(id: MemberId): Member {
    const member = this.#members.get(id);
    if (member === undefined) throw new Error(`no member ${id}`);
    return member;
  }

  #raft(id: MemberId): Raft {
    return this.#member(id).raft;
  }

  #say(...lines: readonly string[]): void {
    this.#out.push(...lines);
  }
}

function decode(entry: Entry): string {
  return new TextDecoder().decode(entry.data);
}

function encode(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function numbersOf(text: string): readonly number[] {
  return text.split(" ").filter(Boolean).map(Number);
}

/** Data of the form `text@member.sequence` may be committed in several copies. */
function isFirstCopy(member: Member, text: string): boolean {
  const [, id, sequence] = /@(\d+)\.(\d+)$/.exec(text) ?? [];
  if (id === undefined) return true;
  return member.sessions.admit({ member: Number(id), run: 1, sequence: Number(sequence), floor: 1 });
}

/** index/term:data */
function describeEntry(entry: Entry): string {
  const { index, term, configuration } = entry;
  const content = configuration === undefined ? decode(entry) : describeConfiguration(configuration);
  return `${index}/${term}${content === "" ? "" : `:${content}`}`;
}

/** `(voters)`, or `(new)(old)` while joint, then `+` and the learners. */
function describeConfiguration({ voters, learners }: Configuration): string {
  const lists = voters.map((list) => `(${list.join(" ")})`).join("");
  return learners.length === 0 ? lists : `${lists}+${learners.join(" ")}`;
}

function describeMessage(message: Message): string {
  return `${message.from}→${message.to} term ${message.term} ${describeBody(message)}`;
}

function describeBody(message: Message): string {
  switch (message.type) {
    case "vote":
      return [
        message.isPreVote ? "pre-vote?" : "vote?",
        `last ${message.lastIndex}/${message.lastTerm}`,
        ...(message.isTransfer ? ["as the leader wants"] : []),
      ].join(" ");
    case "voteResponse":
      return `${message.isPreVote ? "pre-vote" : "vote"} ${message.granted ? "granted" : "refused"}`;
    case "append": {
      const entries = message.entries.map(describeEntry).join(" ");
      return `append after ${message.previousIndex}/${message.previousTerm} [${entries}] commit ${message.commit}`;
    }
    case "appendResponse":
      return message.rejected
        ? `rejected after ${message.index}, try ${message.hintIndex}/${message.hintTerm}`
        : `has ${message.index}`;
    case "commit":
      return `commit ${message.commit}`;
    case "heartbeat":
      return `heartbeat commit ${message.commit} round ${message.readRound}`;
    case "heartbeatResponse":
      return `heartbeat answered round ${message.readRound}`;
    case "snapshot":
      return `snapshot ${message.snapshot.index}/${message.snapshot.term}`;
    case "timeoutNow":
      return "stand for election now";
    case "propose":
      return `propose ${message.data.map((item) => new TextDecoder().decode(item)).join(" ")}`;
    case "readIndex":
      return `read ${message.context}?`;
    case "readIndexResponse":
      return `read ${message.context} at ${message.index}`;
    case "recovery":
      return "what did I promise?";
    case "lost":
      return `lost ${message.first}–${message.last}`;
    case "recoveryResponse":
      return `at most ${message.lastIndex}/${message.lastTerm}${message.match > 0 ? `, you had ${message.match}` : ""}`;
    default:
      throw new Error("no such message");
  }
}
