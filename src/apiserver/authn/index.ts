/**
 * Request authentication. The methods are tried in order, and the first that applies decides.
 *
 * @see k8s.io/apiserver/pkg/authentication/request
 */
import { unauthorized } from "#api/index.ts";
import { credentialIdExtra } from "#api/kubun/index.ts";
import type { Logger } from "#lib/base/index.ts";
import { anonymousUser, type RequestContext } from "../context.ts";
import type { UserInfo } from "../types.ts";
import type { AnonymousAccess } from "./configuration.ts";
import { type AuthenticationResult, TokenError, withAuthenticatedGroup } from "./token-authenticator.ts";
import type { UnionTokenAuthenticator } from "./tokens.ts";

export interface Authenticators {
  readonly tokens: UnionTokenAuthenticator;
  /** This API server's token audience. */
  readonly audience: string;
  readonly anonymous: AnonymousAccess;
  readonly log: Logger;
}

/** Throws or rejects with Unauthorized. Returns a promise only if another server must be called. */
export function authenticate(credentials: Authenticators, context: RequestContext): UserInfo | Promise<UserInfo> {
  const { connectionUser, request } = context;
  if (connectionUser !== undefined) return connected(connectionUser);
  const token = bearerTokenOf(context);
  if (token !== undefined) return ownerOf(credentials, token, context);
  // An `authorization` header that is not a bearer token is invalid.
  const isAnonymous = !request.headers.has("authorization") && mayBeAnonymous(credentials.anonymous, context.url);
  if (!isAnonymous) throw unauthorized();
  return anonymousUser;
}

/**
 * Authenticates a verified client certificate, or a component of this process. Returns the same object for each request
 * of a connection, since authorization caches by it.
 */
function connected(connectionUser: NonNullable<RequestContext["connectionUser"]>): UserInfo {
  let user = authenticated.get(connectionUser);
  if (user === undefined) {
    const { publicKey: _, certificate, ...rest } = connectionUser;
    const extra = certificate && { extra: { [credentialIdExtra]: [certificate.id] } };
    user = { ...rest, groups: withAuthenticatedGroup(rest.groups), ...extra };
    authenticated.set(connectionUser, user);
  }
  return user;
}

const authenticated = new WeakMap<UserInfo, UserInfo>();

function ownerOf(
  { tokens, audience, log }: Authenticators,
  token: string,
  context: RequestContext,
): UserInfo | Promise<UserInfo> {
  const accept = ({ user, auditAnnotation }: AuthenticationResult): UserInfo => {
    if (auditAnnotation) context.tokenAnnotation = auditAnnotation;
    return user;
  };
  const refuse = (error: unknown): never => {
    if (!(error instanceof TokenError)) throw error;
    log.info("rejected a bearer token", { why: error.message });
    throw unauthorized();
  };
  try {
    const answer = tokens.authenticate(token, [audience]);
    return answer instanceof Promise ? answer.then(accept, refuse) : accept(answer);
  } catch (error) {
    return refuse(error);
  }
}

export const bearerTokenOf = ({ request: { headers }, mountedApi }: RequestContext): string | undefined =>
  /^Bearer +(\S+)\s*$/i.exec(headers.get("authorization") ?? "")?.[1] ?? mountedApi?.tokenOf(headers);

/**
 * Joining nodes and workers that are renewing their certificates cannot authenticate yet. These handlers check other
 * proof of identity.
 */
const alwaysAnonymous: ReadonlySet<string> = new Set([
  "/kubun/v1/ca",
  "/kubun/v1/join",
  "/kubun/v1/membership",
  "/kubun/v1/certificates",
]);

export const isAnonymousPath = (path: string): boolean => alwaysAnonymous.has(path);

function mayBeAnonymous({ enabled, conditions = [] }: AnonymousAccess, { pathname }: URL): boolean {
  if (isAnonymousPath(pathname)) return true;
  return enabled && (conditions.length === 0 || conditions.some(({ path }) => path === pathname));
}
