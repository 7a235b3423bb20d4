/** Bugs that the simulation of membership changes must find. `finding` names the rule that detects each. */
import { edit, type Mutation } from "./mutations.ts";

const planner = "src/store/cluster/membership-plan.ts";
const changer = "src/store/cluster/role-changer.ts";

export const membershipMutations: readonly (Mutation & { readonly finding: RegExp })[] = [
  {
    name: "a server leaves before it has handed over its vote",
    finding: /lost its quorum/,
    edits: [
      edit(changer, 'await this.assign(server, "learner");', 'await this.check(server, "learner");'),
      edit(changer, 'record.requestedRole !== "learner"', "false"),
      edit(changer, "(voters) => !voters.includes(memberId)", "() => true"),
    ],
  },
  {
    name: "the only voter cannot hand over its vote",
    finding: /was refused on a healthy cluster/,
    edits: [edit(planner, "retiring.length === 0", "retiring.length === 0 || input.voters.length === 1")],
  },
  {
    name: "concurrent role changes are not serialized",
    finding: /do not match the records|lost its quorum/,
    edits: [edit(changer, "return { compare: unchanged,", "return { compare: [],")],
  },
  {
    name: "a server with a new replica returns under its old member ID",
    finding: /a voter that has forgotten its log/,
    edits: [edit("src/store/cluster/replacement-plan.ts", "memberId = unusedMemberId", "memberId = failed.memberId")],
  },
  {
    name: "concurrent replacements are not serialized",
    finding: /two replicas are replaced/,
    edits: [edit("src/store/cluster/replacement.ts", "compare: unchanged", "compare: []")],
  },
];
