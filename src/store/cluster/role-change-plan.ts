/**
 * Decides whether a server can become a voter or a learner now. It runs the leader's own planner on the proposed
 * records, so it accepts exactly the changes that the leader will carry out. Pure.
 */
import {
  sortByDemotionOrder,
  isServerAlive,
  type MembershipInput,
  planMembership,
  type ServerState,
} from "./membership-plan.ts";

export type RaftRole = "voter" | "learner";

export interface NamedServer extends ServerState {
  readonly name: string;
}

export interface LiveMembership extends MembershipInput {
  readonly servers: readonly NamedServer[];
}

/** The new value of `requestedRole` in the servers' records, by member ID. */
type Preferences = ReadonlyMap<number, ServerState["requestedRole"]>;

/** A refusal gives its cause and its remedy. */
export type RoleChangePlan = { readonly preferences: Preferences } | { readonly refusal: string };

export function planRoleChange(live: LiveMembership, server: NamedServer, role: RaftRole): RoleChangePlan {
  return role === "voter" ? planPromotion(live, server) : planDemotion(live, server);
}

function planPromotion(live: LiveMembership, { name, memberId }: NamedServer): RoleChangePlan {
  // If every voter was promoted too, the latest promotion wins.
  const [displaced] = sortByDemotionOrder(live, live.voters);
  const attempts: readonly Preferences[] = [
    new Map([[memberId, "promoted"]]),
    new Map([
      [displaced!, "auto"],
      [memberId, "promoted"],
    ]),
  ];
  const preferences = attempts.find((each) => predictVoters(live, each).includes(memberId));
  return preferences ? { preferences } : { refusal: `${name} cannot vote now, because ${findBlocker(live.servers)}` };
}

function planDemotion(live: LiveMembership, { name, memberId }: NamedServer): RoleChangePlan {
  const others = live.servers.filter((each) => each.memberId !== memberId);
  if (others.length === 0) return { refusal: onlyServerMessage(name) };
  if (others.every(({ requestedRole }) => requestedRole === "learner")) {
    const successor = others.find(isServerAlive) ?? others[0]!;
    return { refusal: `all servers except ${name} are demoted; first run "agent member promote ${successor.name}"` };
  }
  const preferences: Preferences = new Map([[memberId, "learner"]]);
  if (!predictVoters(live, preferences).includes(memberId)) return { preferences };
  return { refusal: `the store would lose quorum without the vote of ${name}, because ${findBlocker(others)}` };
}

export const onlyServerMessage = (name: string): string =>
  `${name} is the only server; without it there would be no cluster`;

/** Returns the voters after the leader has made all changes that it can. */
function predictVoters(live: LiveMembership, preferences: Preferences): readonly number[] {
  const servers = live.servers.map((each) => ({
    ...each,
    requestedRole: preferences.get(each.memberId) ?? each.requestedRole,
  }));
  let state: MembershipInput = { ...live, servers };
  for (let step = planMembership(state); step !== undefined; step = planMembership(state)) {
    state = { ...state, ...step };
  }
  return state.voters;
}

function findBlocker(servers: readonly NamedServer[]): string {
  const down = servers.find((server) => !isServerAlive(server))?.name;
  if (down !== undefined)
    return `${down} is not responding. Start it or, if it is permanently lost, run "agent member remove ${down}"`;
  const behind = servers.find(({ isCaughtUp }) => !isCaughtUp)?.name ?? "a server";
  return `${behind} is still copying the store. Try again when "agent member list" shows that it has caught up`;
}
