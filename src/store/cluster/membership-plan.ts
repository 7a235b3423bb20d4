/**
 * Decides from the server records which servers are Raft voters and which are learners, one change at a time. Pure.
 *
 * - 1 server: 1 voter
 * - 2 servers: 1 voter and 1 learner, because two voters lose quorum when either fails
 * - 3 or 4 servers: 3 voters
 * - 5 or more: 5 voters, or `maxVoters`
 *
 * Dead servers still count, so that restarts do not change the number of voters. A dead voter is replaced when a
 * learner is available. It is never just removed, because the cluster may still need its vote. No step changes the
 * voters unless a majority of the new voters is alive, like etcd's `--strict-reconfig-check`.
 */

export interface ServerState {
  readonly memberId: number;
  readonly address: string;
  readonly zone: string;
  readonly requestedRole: "auto" | "voter" | "promoted" | "learner";
  /** Time since the server last responded, or 0 while it is responsive. */
  readonly silentMs: number;
  /** Whether the server has replicated nearly all of the log. */
  readonly isCaughtUp: boolean;
}

export interface MembershipInput {
  /** One entry per server record. */
  readonly servers: readonly ServerState[];
  /** Voters in the current configuration, which must not be joint. */
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  readonly addresses: Readonly<Record<number, string>>;
  /** Member ID of the leader, which runs the planner. */
  readonly self: number;
  readonly maxVoters: number;
  /** A voter that is unresponsive for longer is replaced if a learner is available. */
  readonly replaceAfterMs: number;
}

export interface MembershipStep {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  readonly addresses: Readonly<Record<number, string>>;
  /** Reason for the change, for logging. */
  readonly why: string;
}

/** A server that is unresponsive for longer is not promoted, because its process may be paused. */
const aliveMs = 3_000;

/** A member that lags by fewer log entries than this counts as caught up. */
export const replicationLagEntriesMax = 1_000;

/** Returns how many of the servers should vote. The number is always odd. */
export function desiredVoterCount(servers: number, maxVoters: number): number {
  const most = Math.min(servers, maxVoters);
  return most % 2 === 0 ? Math.max(1, most - 1) : most;
}

/** The voters and learners after a step. Omitted fields are unchanged. */
type Change = Partial<Pick<MembershipStep, "voters" | "learners">> & Pick<MembershipStep, "why">;
type Rule = (input: MembershipInput) => Change | undefined;

/** In priority order: the first rule that returns a change wins. */
const rules: readonly Rule[] = [
  updateAddress,
  removeFormerLearner,
  removeFormerVoters,
  addLearner,
  replaceSilentVoter,
  demoteUnwillingVoters,
  addVoters,
  removeSurplusVoters,
  preferPromoted,
  preferVolunteer,
];

/** Returns the next step, or undefined if the membership is already correct or cannot be improved safely. */
export function planMembership(input: MembershipInput): MembershipStep | undefined {
  for (const rule of rules) {
    const change = rule(input);
    if (change === undefined || (change.voters && !hasLiveQuorum(input, change.voters))) continue;
    const { voters = input.voters, learners = input.learners, why } = change;
    const members = input.servers.filter(({ memberId: id }) => voters.includes(id) || learners.includes(id));
    const addresses = Object.fromEntries(members.map(({ memberId, address }) => [memberId, address]));
    return { voters, learners, addresses, why };
  }
  return undefined;
}

function updateAddress({ servers, voters, learners, addresses }: MembershipInput): Change | undefined {
  const moved = servers.find(({ memberId: id, address }) => {
    const isMember = voters.includes(id) || learners.includes(id);
    return isMember && address !== "" && addresses[id] !== address;
  });
  return moved && { why: `member ${moved.memberId} is at ${moved.address}` };
}

function removeFormerLearner({ servers, learners }: MembershipInput): Change | undefined {
  const former = learners.find((id) => stateOf(servers, id) === undefined);
  if (former === undefined) return undefined;
  return { learners: without(learners, former), why: `member ${former} has left` };
}

function removeFormerVoters(input: MembershipInput): Change | undefined {
  const former = input.voters.filter((id) => stateOf(input.servers, id) === undefined);
  const voters = votersWithout(input, former);
  if (voters === undefined) return undefined;
  const successors = voters.filter((id) => !input.voters.includes(id));
  const succession = successors.length > 0 ? `, member ${successors.join(", ")} replaces it as a voter` : "";
  return withVoters(input, voters, `member ${former.join(", ")} has left${succession}`);
}

function addLearner({ servers, voters, learners }: MembershipInput): Change | undefined {
  const added = servers.find(({ memberId: id }) => !voters.includes(id) && !learners.includes(id))?.memberId;
  return added === undefined
    ? undefined
    : { learners: [...learners, added], why: `adding member ${added} as a learner` };
}

/** Demotes the unresponsive voter to learner, so that it catches up if it returns. */
function replaceSilentVoter(input: MembershipInput): Change | undefined {
  const { servers, voters, self, replaceAfterMs } = input;
  const silentMs = (id: number): number => stateOf(servers, id)?.silentMs ?? 0;
  const [dead] = voters
    .filter((id) => id !== self && silentMs(id) >= replaceAfterMs)
    .sort((left, right) => silentMs(right) - silentMs(left));
  if (dead === undefined) return undefined;
  const successor = bestCandidate(input, without(voters, dead));
  if (successor === undefined) return undefined;
  return withVoters(
    input,
    [...without(voters, dead), successor],
    `member ${dead} has been unreachable for ${Math.round(silentMs(dead) / 1000)} s, member ${successor} replaces it as a voter`,
  );
}

/** A server whose record says `learner` must not vote. */
function demoteUnwillingVoters(input: MembershipInput): Change | undefined {
  const unwilling = input.voters.filter((id) => stateOf(input.servers, id)?.requestedRole === "learner");
  const voters = votersWithout(input, unwilling);
  return voters && withVoters(input, voters, `member ${unwilling.join(", ")} is configured as a learner`);
}

/** All missing voters are added in one step where possible, so that their number stays odd. */
function addVoters(input: MembershipInput): Change | undefined {
  const voters = filledUp(input, input.voters, votersNeeded(input));
  const promoted = voters.slice(input.voters.length, voters.length % 2 === 0 ? -1 : undefined);
  if (promoted.length === 0) return undefined;
  const why = `promoting ${promoted.length === 1 ? "member" : "members"} ${promoted.join(", ")} to voter`;
  return withVoters(input, [...input.voters, ...promoted], why);
}

function removeSurplusVoters(input: MembershipInput): Change | undefined {
  const needed = votersNeeded(input);
  // A retiring voter that is still here is needed for the quorum.
  const isRetiring = (id: number): boolean => (stateOf(input.servers, id)?.requestedRole ?? "learner") === "learner";
  if (input.voters.length <= needed || input.voters.some(isRetiring)) return undefined;
  const voters = sortByDemotionOrder(input, input.voters).slice(-needed);
  return withVoters(input, voters, `${needed} ${needed === 1 ? "voter is" : "voters are"} enough`);
}

/** A learner that an administrator promoted replaces any other voter, even the only one. */
function preferPromoted(input: MembershipInput): Change | undefined {
  return swapVoter(input, "promoted", ({ requestedRole }) => requestedRole !== "promoted");
}

/** A learner that asked to vote replaces a follower that did not. A join never moves the leadership. */
function preferVolunteer(input: MembershipInput): Change | undefined {
  return swapVoter(
    input,
    "voter",
    ({ memberId, requestedRole }) => requestedRole === "auto" && memberId !== input.self,
  );
}

function swapVoter(
  input: MembershipInput,
  wanted: ServerState["requestedRole"],
  mayYield: (voter: ServerState) => boolean,
): Change | undefined {
  const { servers, voters } = input;
  if (voters.length !== votersNeeded(input)) return undefined;
  const volunteer = candidates(input).find(({ requestedRole }) => requestedRole === wanted)?.memberId;
  const replaced = sortByDemotionOrder(input, voters).find((id) => stateOf(servers.filter(mayYield), id));
  if (volunteer === undefined || replaced === undefined) return undefined;
  return withVoters(input, [...without(voters, replaced), volunteer], `member ${volunteer} asked to vote`);
}

/**
 * Returns the voters that remain when `retiring` stop voting and learners take their place. Surplus voters are demoted
 * in the same step, because the two voters between three and one would both have to stay alive.
 *
 * @returns undefined if no voter retires, or if the live quorum needs the retiring voters
 */
function votersWithout(input: MembershipInput, retiring: readonly number[]): readonly number[] | undefined {
  if (retiring.length === 0) return undefined;
  const needed = votersNeeded(input);
  const rest = input.voters.filter((id) => !retiring.includes(id));
  const voters = filledUp(input, rest, Math.min(needed, input.voters.length));
  return hasLiveQuorum(input, voters) ? sortByDemotionOrder(input, voters).slice(-needed) : undefined;
}

/** Appends the best learners to `voters`, until there are `count` voters or no candidates. */
function filledUp(input: MembershipInput, voters: readonly number[], count: number): readonly number[] {
  const next = voters.length < count ? bestCandidate(input, voters) : undefined;
  return next === undefined ? voters : filledUp(input, [...voters, next], count);
}

/** Sorts unresponsive voters first, then those that did not ask to vote, and the leader last. */
export function sortByDemotionOrder({ servers, self }: MembershipInput, voters: readonly number[]): readonly number[] {
  const silentMs = (id: number): number => stateOf(servers, id)?.silentMs ?? Number.MAX_VALUE;
  const rank = (id: number): number => {
    if (silentMs(id) > aliveMs) return 0;
    if (id === self) return 3;
    return isVolunteer(stateOf(servers, id)!) ? 2 : 1;
  };
  return voters.toSorted((left, right) => rank(left) - rank(right) || silentMs(right) - silentMs(left));
}

/** All other members that still have a record become learners. */
function withVoters(input: MembershipInput, voters: readonly number[], why: string): Change {
  const isLearner = (id: number): boolean => !voters.includes(id) && stateOf(input.servers, id) !== undefined;
  return { voters, learners: [...input.learners, ...input.voters].filter(isLearner), why };
}

function hasLiveQuorum({ servers }: MembershipInput, voters: readonly number[]): boolean {
  return (
    servers.filter((server) => voters.includes(server.memberId) && isServerAlive(server)).length > voters.length / 2
  );
}

const isVolunteer = ({ requestedRole }: ServerState): boolean =>
  requestedRole === "voter" || requestedRole === "promoted";

export const isServerAlive = ({ silentMs }: ServerState): boolean => silentMs <= aliveMs;

function votersNeeded({ servers, maxVoters }: MembershipInput): number {
  const mayVote = servers.filter(({ requestedRole }) => requestedRole !== "learner").length;
  return desiredVoterCount(Math.max(1, mayVote), maxVoters);
}

/** Returns the learners that are ready for promotion. */
function candidates({ servers, learners }: MembershipInput): readonly ServerState[] {
  return servers
    .filter(isServerAlive)
    .filter(
      ({ memberId, isCaughtUp, requestedRole }) =>
        learners.includes(memberId) && isCaughtUp && requestedRole !== "learner",
    );
}

/**
 * Picks the learner to add to `voters`. Prefers one that requested to vote, then the zone with the fewest voters, then
 * the lowest ID.
 */
function bestCandidate(input: MembershipInput, voters: readonly number[]): number | undefined {
  const votersIn = (zone: string): number =>
    input.servers.filter((server) => server.zone === zone && voters.includes(server.memberId)).length;
  const cost = (server: ServerState): number => (isVolunteer(server) ? 0 : 1000) + votersIn(server.zone);
  return candidates(input)
    .filter(({ memberId }) => !voters.includes(memberId))
    .toSorted((left, right) => cost(left) - cost(right) || left.memberId - right.memberId)[0]?.memberId;
}

function stateOf(servers: readonly ServerState[], id: number): ServerState | undefined {
  return servers.find(({ memberId }) => memberId === id);
}

function without(ids: readonly number[], id: number): readonly number[] {
  return ids.filter((each) => each !== id);
}
