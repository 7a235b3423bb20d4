/**
 * Lets a controller act as the user who created an object (docs/internals/security.md#delegation). A delegation is the
 * server's signed statement of that user and their credential. It is no bearer token: only a caller that may impersonate
 * `delegations` can use it.
 */
import { unauthorized } from "#api/index.ts";
import { delegationHeader, delegationResource } from "#api/kubun/index.ts";
import { accessDeniedError, type Attributes } from "../authz/attributes.ts";
import type { Authorizer } from "../authz/authorizer.ts";
import type { RequestContext } from "../context.ts";
import type { PresentedCertificate, UserInfo } from "../types.ts";
import type { UserCertificates } from "./client-certificates.ts";
import { bearerTokenOf } from "./index.ts";
import type { ServiceAccountTokens } from "./service-account-tokens.ts";
import type { TokenSignature } from "./token-signature.ts";

interface DelegationsOptions {
  readonly signature: TokenSignature;
  readonly authorizer: Authorizer;
  readonly tokens: ServiceAccountTokens;
  readonly userCertificates: UserCertificates | undefined;
}

interface Claims {
  readonly user: UserInfo;
  readonly issuedMs: number;
  readonly certificate?: Omit<PresentedCertificate, "isTrusted"> | undefined;
  /** A ServiceAccount token without its signature. */
  readonly token?: string | undefined;
}

/** A delegation outlives the expiry of its credential, as a session does. */
const lifetimeMs = 24 * 60 * 60_000;
const base64Url = { alphabet: "base64url", omitPadding: true } as const;
const permission: Attributes = {
  type: "resource",
  verb: "impersonate",
  ...delegationResource,
  namespace: "",
  name: "",
};

/** No JWT begins with this prefix, so neither signature can stand in for the other. */
const signedBytesOf = (claims: string, subject: string): Uint8Array =>
  new TextEncoder().encode(`delegation.${claims}.${subject}`);

export class Delegations {
  readonly #options: DelegationsOptions;

  constructor(options: DelegationsOptions) {
    this.#options = options;
  }

  /** @param subject identifies what is delegated, and must be presented with the result. It has no dot. */
  issue(context: RequestContext, subject: string): string {
    const { signature, tokens } = this.#options;
    const { user, connectionUser, nowMs } = context;
    const token = connectionUser ? undefined : tokens.withoutSignature(bearerTokenOf(context) ?? "");
    const claims: Claims = { user, issuedMs: nowMs, certificate: connectionUser?.certificate, token };
    const encoded = new TextEncoder().encode(JSON.stringify(claims)).toBase64(base64Url);
    return `${encoded}.${signature.sign(signedBytesOf(encoded, subject)).toBase64(base64Url)}`;
  }

  /** Returns the user of the request's delegation. Rejects with Unauthorized if it is invalid or revoked. */
  async assume({ request, user: caller, nowMs }: RequestContext): Promise<UserInfo> {
    const { signature, authorizer, tokens, userCertificates } = this.#options;
    const { allowed, reason } = await authorizer.authorize(caller, permission);
    if (!allowed) throw accessDeniedError(caller, permission, reason);
    const [, encoded, signed, subject] =
      /^([\w-]+)\.((?:[\w-]{4})+(?:[\w-]{2,3})?)\.(\w+)$/.exec(request.headers.get(delegationHeader)!) ?? [];
    // Only the current key counts, so that a rotation after a theft ends all delegations.
    const isSigned =
      encoded &&
      signature.verify(signedBytesOf(encoded, subject!), Uint8Array.fromBase64(signed!, base64Url), signature.keyId);
    if (!isSigned) throw unauthorized("this cluster's current key has not signed the delegation");
    const json = new TextDecoder().decode(Uint8Array.fromBase64(encoded, base64Url));
    const { user, issuedMs, certificate, token } = JSON.parse(json) as Claims;
    if (nowMs - issuedMs > lifetimeMs) throw unauthorized("the delegation has expired");
    const isRevoked = certificate
      ? userCertificates?.rejects({ ...certificate, isTrusted: () => true })
      : token !== undefined && tokens.isRevoked(token);
    if (isRevoked) throw unauthorized(`the credential of ${user.username} was revoked`);
    return user;
  }
}
