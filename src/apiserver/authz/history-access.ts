/** Decides how far back a user may read the object history. */
import type { UserInfo } from "../types.ts";
import type { ResourceAttributes } from "./attributes.ts";
import type { RbacIndex } from "./rbac-index.ts";
import { matchesResource, ruleAllowsResourceName } from "./rule-match.ts";

/** A rule that names this verb opens the whole history of its resources. A wildcard does not. */
const historyVerb = "history";

/**
 * Returns the revision since which the user has provably had this access, or Infinity. Only a binding to the user's own
 * name proves that: nobody knows when a user joined a group, or began to act as a ServiceAccount.
 */
export function accessRevisionOf(index: RbacIndex, user: UserInfo, attributes: ResourceAttributes): number {
  return index.effectiveRulesOf(user, attributes.namespace).rules.reduce((earliest, { rule, grant }) => {
    const allows = (verb: string) =>
      matchesResource(rule, { ...attributes, verb }) && ruleAllowsResourceName(rule, attributes.name);
    if (rule.verbs.includes(historyVerb) && allows(historyVerb)) return 0;
    const isPersonal = grant.subject.kind === "User" && !user.username.startsWith("system:");
    return isPersonal && allows(attributes.verb) ? Math.min(earliest, index.unchangedSince(grant)) : earliest;
  }, Infinity);
}
