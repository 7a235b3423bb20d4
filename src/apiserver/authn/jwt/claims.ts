/** Maps the claims of a JWT with a verified signature to a user. Pure. */
import { boolType, fromJson, OutOfBudgetError, SharedCostBudget, toJson, type CelVariables } from "#api/cel/index.ts";
import { type CompiledExpression, ExpressionError, evaluateExpression } from "#api/policies/index.ts";
import { getKey } from "#lib/base/index.ts";
import type { UserInfo } from "../../types.ts";
import { TokenError } from "../token-authenticator.ts";
import {
  jwtClaimsCelType,
  compileClaimsExpression,
  compileUserExpression,
  type JwtIssuer,
  userInfoCelType,
} from "./issuer.ts";

export type JwtClaims = Readonly<Record<string, unknown>>;

/** Allowed clock skew before a token counts as not yet valid, as upstream. */
const leewaySeconds = 300;

/** Throws TokenError unless the token is for this issuer and its audiences, and valid now. */
export function checkClaims({ issuer }: JwtIssuer, claims: JwtClaims, nowMs: number): void {
  const { iss, aud, exp, nbf } = claims;
  const now = nowMs / 1000;
  if (iss !== issuer.url && !isGoogleIssuer(iss, issuer.url)) {
    throw new TokenError(`id token issued by a different provider, expected ${issuer.url} got ${String(iss)}`);
  }
  const audiences = Array.isArray(aud) ? aud : [aud];
  if (!audiences.some((each) => typeof each === "string" && issuer.audiences.includes(each))) {
    throw new TokenError(`expected audience in ${JSON.stringify(issuer.audiences)} got ${JSON.stringify(audiences)}`);
  }
  if (typeof exp !== "number" || exp <= now) throw new TokenError("token is expired");
  if (nbf !== undefined && (typeof nbf !== "number" || nbf > now + leewaySeconds)) {
    throw new TokenError("token is not valid yet (nbf)");
  }
}

/** Google issues tokens without the scheme in `iss`. */
export const isGoogleIssuer = (issuer: unknown, url: string): boolean =>
  issuer === "accounts.google.com" && url === "https://accounts.google.com";

/** Throws TokenError when a claim is missing or a rule fails. */
export type ClaimMapper = (claims: JwtClaims) => UserInfo;

export function createClaimMapper(of: JwtIssuer): ClaimMapper {
  const { claimMappings, claimValidationRules = [], userValidationRules = [] } = of;
  const { username, groups, uid, extra = [] } = claimMappings;
  const mapping = (text: string | undefined) => (text ? compileClaimsExpression(text) : undefined);
  const expressions = {
    username: mapping(username.expression),
    groups: mapping(groups?.expression),
    uid: mapping(uid?.expression),
    extra: extra.map(({ key, valueExpression }) => ({ key, value: compileClaimsExpression(valueExpression) })),
  };
  const required = claimValidationRules.filter(({ claim }) => claim);
  const claimRules = claimValidationRules.flatMap(({ expression, message }) =>
    expression ? [{ rule: compileClaimsExpression(expression, boolType), message }] : [],
  );
  const userRules = userValidationRules.map(({ expression, message }) => ({
    rule: compileUserExpression(expression),
    message,
  }));

  return (claims) => {
    const evaluation = new Evaluation({ claims: fromJson(claims, jwtClaimsCelType) });
    const more = Object.fromEntries([
      ...credentialId(claims),
      ...expressions.extra.flatMap(({ key, value }) => {
        const values = texts(evaluation.of(value), `the extra field ${key}`);
        return values.length === 0 ? [] : [[key, values] as const];
      }),
    ]);
    const id = expressions.uid
      ? text(evaluation.of(expressions.uid), "uid")
      : uid?.claim
        ? text(getKey(claims, uid.claim), `the claim ${uid.claim}`)
        : "";
    const user: UserInfo = {
      username: expressions.username
        ? notEmpty(text(evaluation.of(expressions.username), "username"))
        : claimedName(claims, username),
      groups: expressions.groups
        ? texts(evaluation.of(expressions.groups), "groups")
        : claimedGroups(claims, groups ?? {}),
      ...(id === "" ? {} : { uid: id }),
      ...(Object.keys(more).length === 0 ? {} : { extra: more }),
    };
    for (const { claim = "", requiredValue = "" } of required) {
      if (!Object.hasOwn(claims, claim)) throw new TokenError(`required claim ${claim} not present in ID token`);
      if (getKey(claims, claim) !== requiredValue) throw new TokenError(`required claim ${claim} value does not match`);
    }
    evaluation.check(claimRules);
    new Evaluation({ user: fromJson({ uid: "", extra: {}, ...user }, userInfoCelType) }).check(userRules);
    return user;
  };
}

/**
 * Limits all of a token's expressions together to about 0.1 s, because the token holder may control the size of its
 * claims.
 */
const stepsMax = 1_000_000;

class Evaluation {
  readonly #variables: CelVariables;
  readonly #budget = new SharedCostBudget({ steps: stepsMax });

  constructor(variables: CelVariables) {
    this.#variables = variables;
  }

  of(expression: CompiledExpression): unknown {
    try {
      return toJson(evaluateExpression(expression, this.#variables, this.#budget));
    } catch (error) {
      if (error instanceof OutOfBudgetError) throw new TokenError("the expressions take too long for these claims");
      if (error instanceof ExpressionError) throw new TokenError(error.message);
      throw error;
    }
  }

  check(rules: readonly { readonly rule: CompiledExpression; readonly message: string | undefined }[]): void {
    for (const { rule, message = "" } of rules) {
      if (this.of(rule) !== true) throw new TokenError(`validation expression '${rule.text}' failed: ${message}`);
    }
  }
}

type Source = JwtIssuer["claimMappings"]["username"];

function claimedName(claims: JwtClaims, { claim = "", prefix = "" }: Source): string {
  const name = text(getKey(claims, claim), `the claim ${claim}`);
  if (claim === "email" && Object.hasOwn(claims, "email_verified") && claims["email_verified"] !== true) {
    throw new TokenError("email not verified");
  }
  return prefix + notEmpty(name);
}

function claimedGroups(claims: JwtClaims, { claim = "", prefix = "" }: Source): readonly string[] {
  if (claim === "" || !Object.hasOwn(claims, claim)) return [];
  return texts(getKey(claims, claim), `the claim ${claim}`).map((group) => prefix + group);
}

function text(value: unknown, what: string): string {
  if (typeof value !== "string") throw new TokenError(`${what} is not a string`);
  return value;
}

function notEmpty(username: string): string {
  if (username === "") throw new TokenError("the username is empty");
  return username;
}

/** Omits null and empty strings. */
function texts(value: unknown, what: string): readonly string[] {
  const list = Array.isArray(value) ? value : value === null || value === undefined ? [] : [value];
  if (!list.every((each) => typeof each === "string")) throw new TokenError(`${what}: not a string or list of strings`);
  return list.filter((each) => each !== "");
}

const credentialId = ({ jti }: JwtClaims): readonly (readonly [string, readonly string[]])[] =>
  typeof jti === "string" && jti !== "" ? [["authentication.kubernetes.io/credential-id", [`JTI=${jti}`]]] : [];
