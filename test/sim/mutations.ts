/**
 * Bugs that the simulator must find. Each mutation breaks an invariant of Raft, the log or the store with an exact text
 * replacement. `mutations-apply.test.ts` checks that each still applies. `mutations-found.test.ts` runs the simulator
 * on the ones that it finds early, and `scripts/sim-mutations.ts` on all of them.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Mutation {
  readonly name: string;
  /** The simulator finds the bug within about 20 seeds. */
  readonly isFoundEarly?: true;
  readonly edits: readonly Edit[];
}

interface Edit {
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly from: string;
  readonly to: string;
}

export const edit = (file: string, from: string, to: string): Edit => ({ file, from, to });

/** Runs with frequent pauses, partitions, membership changes and leadership transfers. */
const restless = [
  edit("src/lab/sim/profile.ts", "pauseEverySeconds: hasPeers ? every(3, 20) : 0,", "pauseEverySeconds: 1,"),
  edit("src/lab/sim/profile.ts", "partitionEverySeconds: hasPeers ? every(3, 15) : 0,", "partitionEverySeconds: 2,"),
  edit(
    "src/lab/sim/profile.ts",
    "membershipEverySeconds: hasPeers ? every(4, 20) : every(20, 40),",
    "membershipEverySeconds: 0.5,",
  ),
  edit("src/lab/sim/profile.ts", "transferEverySeconds: hasPeers ? every(3, 20) : 0,", "transferEverySeconds: 0.7,"),
];

/** Runs in which processes crash often and restart soon. */
const crashing = [
  edit("src/lab/sim/profile.ts", "crashChance: rate(0.004),", "crashChance: 0.01,"),
  edit("src/lab/sim/simulation.ts", "{ from: 50, to: 4_000 }", "{ from: 10, to: 200 }"),
];

export const mutations: readonly Mutation[] = [
  {
    name: "acknowledge before fsync",
    isFoundEarly: true,
    edits: [
      edit("src/store/member/log/wal.ts", "await file.sync();\n    this.#notedRun = run;", "this.#notedRun = run;"),
    ],
  },
  {
    name: "answer before the write is durable",
    isFoundEarly: true,
    edits: [edit("src/store/raft/state.ts", "state.deferred.push(message);", "state.messages.push(message);")],
  },
  {
    name: "a leader counts itself before its own fsync",
    edits: [
      edit(
        "src/store/raft/leader.ts",
        "(id) => state.progress.get(id)?.match ?? 0);",
        "(id) => (id === state.options.id ? state.log.lastIndex : (state.progress.get(id)?.match ?? 0)));",
      ),
    ],
  },
  {
    name: "vote twice in a term",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/raft/election.ts",
        "(state.vote === noMemberId && state.leader === noMemberId)",
        "state.leader === noMemberId",
      ),
    ],
  },
  {
    name: "vote for a log that is behind",
    isFoundEarly: true,
    edits: [edit("src/store/raft/election.ts", "mayVote && isAsUpToDate(end, state.log.end)", "mayVote")],
  },
  {
    name: "forget the vote at a restart",
    isFoundEarly: true,
    edits: [edit("src/store/raft/raft.ts", "vote: hardState.vote,", "vote: noMemberId,")],
  },
  {
    name: "commit entries of past terms by counting",
    edits: [
      edit("src/store/raft/leader.ts", "state.log.term(index) !== state.term || !", "!"),
      // Otherwise the first entry of the term is sent together with earlier ones, and there is no moment at which only
      // those have a quorum.
      edit("src/store/member/consensus/timing.ts", "messageSizeMaxBytes = 1024 * 1024;", "messageSizeMaxBytes = 1;"),
    ],
  },
  {
    name: "serve reads without ReadIndex",
    isFoundEarly: true,
    edits: [edit("src/store/mvcc/replica.ts", "if (!request.serializable) await this.#options.confirmRead();", "")],
  },
  {
    name: "confirm reads without a round of heartbeats",
    edits: [
      edit(
        "src/store/raft/leader.ts",
        "const round = quorumValue(state.log.configuration.voters, (id) => state.progress.get(id)?.readRound ?? 0);",
        "const round = state.readRound;",
      ),
    ],
  },
  {
    name: "read before the term's first entry is committed",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/raft/leader.ts",
        "if (state.log.committed < state.termStart) {\n    state.earlyReads",
        "if (false) {\n    state.earlyReads",
      ),
    ],
  },
  {
    name: "reuse read contexts after a restart",
    edits: [
      // With frequent late responses and fast restarts.
      edit("src/lab/sim/profile.ts", "lateChance: rate(0.1),", "lateChance: 0.3,"),
      edit("src/lab/sim/profile.ts", "lateMs: random.pick([50, 500, 3_000]),", "lateMs: 3_000,"),
      edit("src/lab/sim/simulation.ts", "{ from: 50, to: 4_000 }", "{ from: 50, to: 200 }"),
      edit(
        "src/store/member/consensus/consensus.ts",
        "firstReadContext: Math.floor(random.float() * 2 ** 20) * 2 ** 32,",
        "firstReadContext: 1,",
      ),
    ],
  },
  {
    name: "truncate on a stale append",
    edits: [
      edit(
        "src/store/raft/log.ts",
        "if (entry.index <= this.#dropped.index || this.matches(entry)) continue;",
        "if (entry.index <= this.#committed) continue;",
      ),
    ],
  },
  {
    name: "keep a configuration that was truncated",
    edits: [
      ...restless,
      edit("src/store/raft/log.ts", "while (this.#changes.at(-1)!.index >= from) this.#changes.pop();", ""),
    ],
  },
  {
    name: "apply before it is durable",
    edits: [edit("src/store/raft/raft.ts", "Math.min(log.committed, log.stable)", "log.committed")],
  },
  {
    name: "propose under the number of a run that is not durable",
    edits: [
      ...crashing,
      edit("src/store/member/consensus/consensus.ts", "if (this.#options.wal.isRunDurable) this", "this"),
    ],
  },
  {
    name: "forget requests to members that were removed",
    edits: [...restless, edit("src/store/member/consensus/consensus.ts", "this.#proposals.resend();", "")],
  },
  {
    name: "a former leader tells members that they were removed",
    edits: [
      edit(
        "src/store/member/consensus/local-consensus.ts",
        "this.#confirmRemoval(from);",
        'this.#send(from, { type: "removed" });',
      ),
      ...restless,
    ],
  },
  {
    name: "forget which proposals were applied",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/consensus/sessions.ts",
        "if (sequence <= session.upTo || session.above.has(sequence)) return false;",
        "",
      ),
    ],
  },
  {
    name: "snapshot without sessions",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/snapshot/snapshot-format.ts",
        "...(sessions.length > 0 ? { sessions } : {})",
        "...(sessions.length < 0 ? { sessions } : {})",
      ),
    ],
  },
  {
    name: "snapshot without the configuration",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/embedded-member.ts",
        "{ ...this.#applied, configuration: this.#configuration }",
        "{ ...this.#applied, configuration: initialConfiguration(this.#opened.identity) }",
      ),
    ],
  },
  {
    name: "snapshot not synced before it gets its name",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/snapshot/snapshot.ts",
        "    await file.sync();\n  } finally {\n    await file.close();\n  }\n  await renameDurably(target, `${path}.tmp`, path);\n  await removeOlder",
        "  } finally {\n    await file.close();\n  }\n  await renameDurably(target, `${path}.tmp`, path);\n  await removeOlder",
      ),
    ],
  },
  {
    name: "the log is cut before the snapshot has its name",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/snapshot/snapshot.ts",
        "await where.disk.rename(from, to);\n  await where.disk.syncDirectory(where.directory);",
        "await where.disk.rename(from, to);",
      ),
    ],
  },
  {
    name: "a lease expires by a follower's clock",
    isFoundEarly: true,
    edits: [
      edit("src/store/member/embedded-member.ts", "this.#replica.setPrimary(false);", ""),
      edit("src/store/member/embedded-member.ts", "this.#replica.setPrimary(isLeader);", ""),
      edit(
        "src/store/member/embedded-member.ts",
        "return this.#propose(command, true);",
        "return this.#propose(command);",
      ),
    ],
  },
  {
    name: "a new leader does not renew leases",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/mvcc/replica.ts",
        "if (this.#isPrimary === isPrimary) return;",
        "if (this.#isPrimary === isPrimary || isPrimary) return;",
      ),
    ],
  },
  {
    name: "a lease is kept alive while it is being revoked",
    isFoundEarly: true,
    edits: [edit("src/store/mvcc/replica.ts", "await this.#revoking.get(id);", "")],
  },
  {
    name: "a watch misses events that are compacted at once",
    edits: [edit("src/store/mvcc/replica.ts", 'if (command.type === "compact") this.#hub.publish();', "")],
  },
  {
    name: "a watch skips the revisions that a snapshot replaced",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/mvcc/watch-hub.ts",
        "if (watch.next > source.revision) continue;",
        "watch.next = source.revision + 1;\n      continue;",
      ),
    ],
  },
  {
    name: "forget that a member has joined",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/log/wal.ts",
        "joined === undefined ? { clusterId, memberId } : { clusterId, memberId, joined }",
        "{ clusterId, memberId }",
      ),
    ],
  },
  {
    name: "a member votes although its disk may have lost votes and entries",
    edits: [edit("src/store/raft/raft.ts", "if (durable.mayLack === true) beginRecovery", "if (false) beginRecovery")],
  },
  {
    name: "a member with a lost end of its log votes as if it had none",
    edits: [edit("src/store/raft/election.ts", "&& mayVoteFor(state, end);", ";")],
  },
  {
    name: "a member that has forgotten its votes votes again",
    edits: [edit("src/store/raft/recovery.ts", "if (state.vote === noMemberId) state.vote = options.id;", "")],
  },
  {
    name: "a member commits what it had confirmed in an earlier run",
    edits: [
      edit(
        "src/store/raft/follower.ts",
        "state.log.commitTo(Math.min(commit, agreed));",
        "state.log.commitTo(Math.min(commit, state.log.lastIndex));",
      ),
    ],
  },
  {
    name: "a crash ends the recovery",
    edits: [
      edit(
        "src/store/member/consensus/consensus.ts",
        "!this.#isNotedComplete && !this.#raft.isRecovering",
        "!this.#isNotedComplete",
      ),
    ],
  },
  {
    name: "a run has the number of one that is lost",
    edits: [
      edit(
        "src/store/member/log/wal.ts",
        "this.#run = Math.max(this.#run, known) + 1 + this.#options.randomSeed();",
        "",
      ),
    ],
  },
  {
    name: "an unfinished write is accepted",
    isFoundEarly: true,
    edits: [
      edit(
        "src/store/member/log/frame.ts",
        "if (checksum(bytes, offset, header.length, id.seed) !== header.crc) return undefined;",
        "",
      ),
    ],
  },
  {
    name: "half of a joint configuration decides",
    edits: [
      ...restless,
      edit(
        "src/store/raft/quorum.ts",
        "for (const list of voters) reached =",
        "for (const list of voters.slice(0, 1)) reached =",
      ),
      edit(
        "src/store/raft/quorum.ts",
        "for (const list of voters) {\n    const granted",
        "for (const list of voters.slice(0, 1)) {\n    const granted",
      ),
    ],
  },
];

/** Returns the new text of each file that the mutation changes. Throws unless each edit matches exactly once. */
export function mutate({ name, edits }: Mutation, root = "."): ReadonlyMap<string, string> {
  const files = new Map<string, string>();
  for (const { file, from, to } of edits) {
    const text = files.get(file) ?? readFileSync(join(root, file), "utf8");
    if (text.split(from).length !== 2) throw new Error(`${name}: ${file} does not have ${JSON.stringify(from)} once`);
    files.set(
      file,
      text.replace(from, () => to),
    );
  }
  return files;
}
