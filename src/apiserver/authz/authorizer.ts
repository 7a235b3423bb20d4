/** Runs the authorization modes (Node, RBAC, webhooks) in order. The first to allow or deny a request wins. */
import type { UserInfo } from "../types.ts";
import type { Attributes } from "./attributes.ts";

export interface AuthorizationDecision {
  readonly allowed: boolean;
  /** Appended to the Forbidden message. May be empty. */
  readonly reason: string;
  /** An explicit denial, which later modes cannot override. */
  readonly denied?: boolean;
  /** Why a mode could not decide. */
  readonly error?: string;
}

/** A promise only if a webhook must be called. All other decisions are synchronous. */
export type MaybeAsyncDecision<Result = AuthorizationDecision> = Result | Promise<Result>;

export interface Authorizer {
  authorize(user: UserInfo, attributes: Attributes): MaybeAsyncDecision;
  /** Returns everything that is granted to the user in a namespace, for `auth can-i --list`. */
  rulesFor(user: UserInfo, namespace: string): GrantedRules;
}

/** Methods return undefined for users that the mode does not handle. */
export interface AuthorizerMode {
  authorize(user: UserInfo, attributes: Attributes): MaybeAsyncDecision<AuthorizationDecision | undefined>;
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
  /** Reasons that the lists may be incomplete. */
  readonly problems: readonly string[];
}

/** Members bypass all roles and webhooks, so that a cluster with broken authorization can be repaired. */
const mastersGroup = "system:masters";

/** `modesFor` returns the modes for a request, in evaluation order. */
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

interface AccessCheck {
  readonly modes: readonly AuthorizerMode[];
  readonly user: UserInfo;
  readonly attributes: Attributes;
  /** Reasons from the modes that had no opinion. */
  readonly reasons: string[];
  readonly errors: string[];
}

/** Consults the modes from `index` on. */
function ask(accessCheck: AccessCheck, index: number): MaybeAsyncDecision {
  const { modes, user, attributes } = accessCheck;
  for (let at = index; at < modes.length; at++) {
    const answer = modes[at]!.authorize(user, attributes);
    if (answer instanceof Promise)
      return answer.then((later) => conclude(accessCheck, later) ?? ask(accessCheck, at + 1));
    const decision = conclude(accessCheck, answer);
    if (decision !== undefined) return decision;
  }
  return withErrors(accessCheck, { allowed: false, reason: accessCheck.reasons.join("\n") });
}

/** Returns undefined if the next mode must be consulted. */
function conclude(
  accessCheck: AccessCheck,
  answer: AuthorizationDecision | undefined,
): AuthorizationDecision | undefined {
  if (answer === undefined) return undefined;
  if (answer.allowed) return answer;
  if (answer.error !== undefined) accessCheck.errors.push(answer.error);
  if (answer.denied) return withErrors(accessCheck, answer);
  if (answer.reason !== "") accessCheck.reasons.push(answer.reason);
  return undefined;
}

function withErrors({ errors }: AccessCheck, decision: AuthorizationDecision): AuthorizationDecision {
  if (errors.length === 0) return decision;
  return { ...decision, error: errors.length === 1 ? errors[0]! : `[${errors.join(", ")}]` };
}
