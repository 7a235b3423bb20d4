/**
 * Authorization: the modes (node, RBAC, webhooks) decide in order. The first that allows or denies a request decides.
 */
import type { UserInfo } from "../types.ts";
import type { Attributes } from "./attributes.ts";

export interface Decision {
  readonly allowed: boolean;
  /** The reason may be empty. The message of a refusal ends with it. */
  readonly reason: string;
  /** `denied` is true if the modes after this one must not allow the request. */
  readonly denied?: boolean;
  /** `error` says why a mode could not decide. */
  readonly error?: string;
}

/** The result is a promise only if a webhook has to be asked. All other decisions cost no turn of the event loop. */
export type Deciding<Result = Decision> = Result | Promise<Result>;

export interface Authorizer {
  authorize(user: UserInfo, attributes: Attributes): Deciding;
  /** Returns everything that is granted to the user in a namespace, for `auth can-i --list`. */
  rulesFor(user: UserInfo, namespace: string): GrantedRules;
}

/** The results are undefined for users that the mode does not handle. */
export interface AuthorizerMode {
  authorize(user: UserInfo, attributes: Attributes): Deciding<Decision | undefined>;
  rulesFor(user: UserInfo, namespace: string): GrantedRules | undefined;
}

export interface GrantedRules {
  readonly resourceRules: readonly {
    readonly verbs: readonly string[];
    readonly apiGroups: readonly string[];
    readonly resources: readonly string[];
    readonly resourceNames?: readonly string[];
  }[];
  readonly nonResourceRules: readonly {
    readonly verbs: readonly string[];
    readonly nonResourceURLs: readonly string[];
  }[];
  /** `problems` says why the lists may be incomplete. */
  readonly problems: readonly string[];
}

/** Members may do everything, without any role or webhook: this repairs a cluster whose authorization is wrong. */
const mastersGroup = "system:masters";

/** `modesFor` returns the modes in the order in which they decide about the request. */
export function createAuthorizer(
  modesFor: (user: UserInfo, attributes?: Attributes) => readonly AuthorizerMode[],
): Authorizer {
  return {
    authorize(user, attributes) {
      if (user.groups.includes(mastersGroup)) return { allowed: true, reason: "" };
      const modes = modesFor(user, attributes);
      return ask({ modes, user, attributes, reasons: [], errors: [] }, 0);
    },
    rulesFor(user, namespace) {
      const all = modesFor(user).flatMap((mode) => mode.rulesFor(user, namespace) ?? []);
      return {
        resourceRules: all.flatMap((each) => each.resourceRules),
        nonResourceRules: all.flatMap((each) => each.nonResourceRules),
        problems: all.flatMap((each) => each.problems),
      };
    },
  };
}

interface Question {
  readonly modes: readonly AuthorizerMode[];
  readonly user: UserInfo;
  readonly attributes: Attributes;
  /** The reasons come from the modes that have not decided. */
  readonly reasons: string[];
  readonly errors: string[];
}

/** Asks the modes from `index` on. */
function ask(question: Question, index: number): Deciding {
  const { modes, user, attributes } = question;
  for (let at = index; at < modes.length; at++) {
    const answer = modes[at]!.authorize(user, attributes);
    if (answer instanceof Promise) return answer.then((later) => conclude(question, later) ?? ask(question, at + 1));
    const decision = conclude(question, answer);
    if (decision !== undefined) return decision;
  }
  return withErrors(question, { allowed: false, reason: question.reasons.join("\n") });
}

/** Returns undefined if the next mode has to be asked. */
function conclude(question: Question, answer: Decision | undefined): Decision | undefined {
  if (answer === undefined) return undefined;
  if (answer.allowed) return answer;
  if (answer.error !== undefined) question.errors.push(answer.error);
  if (answer.denied) return withErrors(question, answer);
  if (answer.reason !== "") question.reasons.push(answer.reason);
  return undefined;
}

function withErrors({ errors }: Question, decision: Decision): Decision {
  if (errors.length === 0) return decision;
  return { ...decision, error: errors.length === 1 ? errors[0]! : `[${errors.join(", ")}]` };
}
