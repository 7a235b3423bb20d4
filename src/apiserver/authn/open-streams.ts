/** Keeps authenticating and authorizing the requests that stay open: watches, sessions, logs, proxies and uploads. */
import { classifyTokenError, isIdentityPreserved } from "#api/kubun/index.ts";
import type { Clock, OpenStreams, StreamCredential } from "#lib/base/index.ts";
import type { OpenExchange } from "#lib/http/index.ts";
import { type Attributes, requiredAttributes } from "../authz/attributes.ts";
import type { Authorizer } from "../authz/authorizer.ts";
import type { RequestContext } from "../context.ts";
import { httpExchangeOf } from "../remote-address.ts";
import { isLongRunning } from "../request-info.ts";
import type { CertificateUser, UserInfo } from "../types.ts";
import { certificateState, type ClientCertificateCheck, type UserCertificates } from "./client-certificates.ts";
import { impersonationAttributes } from "./impersonation.ts";
import { type Authenticators, bearerTokenOf } from "./index.ts";
import { type AuthenticatedRequest, authenticatedRequestOf, type CredentialQuarantine } from "./quarantine.ts";
import { TokenError } from "./token-authenticator.ts";

export interface StreamAuthChecks {
  readonly world: { readonly clock: Clock };
  readonly streams: OpenStreams;
  readonly credentials: Authenticators;
  readonly isAccepted: ClientCertificateCheck;
  readonly userCertificates: UserCertificates | undefined;
  readonly authorizer: Authorizer;
  readonly quarantine: CredentialQuarantine;
}

type Permission = readonly [UserInfo, Attributes];

/**
 * Registers an authorized request if it can stay open. In-process requests have no credential that could end.
 *
 * @param isAggregated whether an extension server responds, which can stream any response
 */
export function trackStream(checks: StreamAuthChecks, context: RequestContext, isAggregated: boolean): void {
  const { info, isUpgradable } = context;
  const exchange = httpExchangeOf(context.request);
  if (exchange === undefined || !(isAggregated || isUpgradable || exchange.isReceiving || isLongRunning(info))) return;
  const { connectionUser, mountedApi, request, url, user, authenticatedUser = user } = context;
  const permissions = [
    ...permissionsOf(authenticatedUser, impersonationAttributes(request.headers)),
    ...permissionsOf(user, mountedApi?.attributesOf(info.verb, info.path) ?? requiredAttributes(info, url)),
  ];
  const credential = connectionUser
    ? certificateCredential(checks, connectionUser)
    : tokenCredential(checks, bearerTokenOf(context), authenticatedUser);
  // A client can resume a watch or a log with a new credential, but not a session or an upload.
  const isResumable = info.type === "resource" && (info.verb === "watch" || info.subresource === "log");
  register(checks, exchange, {
    credential,
    permissions,
    attempt: authenticatedRequestOf(context),
    endsAtExpiry: isResumable || !(isUpgradable || mountedApi),
  });
}

const permissionsOf = (user: UserInfo, all: readonly Attributes[]): Permission[] => all.map((each) => [user, each]);

/** A separate function, so that an open stream does not retain its request through a closure. */
function register(
  { streams, authorizer, quarantine }: StreamAuthChecks,
  exchange: OpenExchange,
  of: {
    readonly credential: StreamCredential;
    readonly permissions: readonly Permission[];
    readonly attempt: AuthenticatedRequest;
    readonly endsAtExpiry: boolean;
  },
): void {
  const remove = streams.add(of.credential, {
    async isDenied() {
      if (!quarantine.allows(of.attempt)) return true;
      for (const [user, attributes] of of.permissions) {
        const { allowed, error } = await authorizer.authorize(user, attributes);
        if (!allowed && error === undefined) return true;
      }
      return false;
    },
    abort: () => exchange.abort(),
    expire: of.endsAtExpiry ? () => exchange.end() : undefined,
  });
  exchange.whenClosed(remove);
}

const certificateCredential = (
  { world, userCertificates, isAccepted }: StreamAuthChecks,
  user: CertificateUser,
): StreamCredential => ({
  key: user.certificate?.id ?? user,
  check: () => certificateState(user, userCertificates, world.clock.now()),
  isRevoked: async () => (await isAccepted(user)) === false,
});

/** Without a token, the client is anonymous. */
const tokenCredential = (
  { credentials }: StreamAuthChecks,
  token: string | undefined,
  owner: UserInfo,
): StreamCredential => ({
  key: `Bearer ${token ?? ""}`,
  async check() {
    if (token === undefined) return "valid";
    try {
      const { user } = await credentials.tokens.authenticate(token, [credentials.audience]);
      return isIdentityPreserved(owner, user) ? "valid" : "revoked";
    } catch (error) {
      if (error instanceof TokenError) return classifyTokenError(error.message);
      throw error;
    }
  },
});
