/**
 * Authenticates JWTs of the configured issuers, such as the id tokens of OpenID Connect.
 *
 * @see k8s.io/apiserver/plugin/pkg/authenticator/token/oidc
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { unverifiedClaims, type World } from "#lib/base/index.ts";
import { LoadingCache } from "#lib/cache/index.ts";
import type { Transport } from "../../outbound/http-transport.ts";
import type { UserInfo } from "../../types.ts";
import {
  type AuthenticationResult,
  type TokenAuthenticator,
  TokenError,
  sanitizeExternalGroups,
} from "../token-authenticator.ts";
import { checkClaims, isGoogleIssuer, type ClaimMapper, createClaimMapper } from "./claims.ts";
import type { JwtIssuer } from "./issuer.ts";
import { IssuerKeys } from "./issuer-keys.ts";

export interface JwtSettings {
  readonly issuers: readonly JwtIssuer[];
  readonly algorithms: readonly string[];
  /**
   * This API server's audiences. A JWT counts as valid for these audiences if it contains an audience that is
   * configured for its issuer.
   */
  readonly audiences: readonly string[];
}

interface Issuer {
  readonly of: JwtIssuer;
  readonly keys: IssuerKeys;
  readonly readUser: ClaimMapper;
}

interface Verified {
  readonly user: UserInfo;
  readonly expiresMs: number;
}

/** Token cache TTL, as upstream. */
const rememberMs = 10_000;
const cacheOptions = { name: "jwt-tokens", bytesMax: 16 * 1024 * 1024 };

export class JwtAuthenticator implements TokenAuthenticator {
  readonly #world: World;
  readonly #settings: JwtSettings;
  readonly #issuers: readonly Issuer[];
  readonly #verified: LoadingCache<Verified>;

  /** Reuses the keys of issuers that `before` also has. `before` must not be used afterward. */
  constructor(world: World, transport: Transport, settings: JwtSettings, before?: JwtAuthenticator) {
    this.#world = world;
    this.#settings = settings;
    this.#verified = new LoadingCache(world.clock, cacheOptions);
    const earlier = before === undefined ? [] : before.#issuers;
    const known = new Map(earlier.map(({ of, keys }) => [connectionOf(of), keys]));
    this.#issuers = settings.issuers.map((of) => {
      const connection = connectionOf(of);
      const keys = known.get(connection) ?? new IssuerKeys(world, transport, of.issuer);
      known.delete(connection);
      return { of, keys, readUser: createClaimMapper(of) };
    });
    for (const keys of known.values()) keys.close();
  }

  async authenticate(token: string, audiences: readonly string[]): Promise<AuthenticationResult | undefined> {
    const iss = unverifiedClaims(token)?.["iss"];
    const issuer = this.#issuers.find(({ of }) => of.issuer.url === iss || isGoogleIssuer(iss, of.issuer.url));
    if (issuer === undefined) return undefined;
    const accepted = audiences.filter((each) => this.#settings.audiences.includes(each));
    if (accepted.length === 0) throw new TokenError("the token is for other audiences");
    const { user, expiresMs } = await this.#verified.get(
      token,
      () => this.#verify(issuer, token),
      () => rememberMs,
    );
    if (expiresMs <= this.#world.clock.now()) throw new TokenError("token is expired");
    return { user, audiences: accepted };
  }

  problems(): readonly ComponentProblem[] {
    return this.#issuers.flatMap(({ of, keys: { problem } }) =>
      problem === undefined
        ? []
        : { code: "AuthProviderUnavailable", detail: `The tokens of ${of.issuer.url} are refused: ${problem}` },
    );
  }

  close(): void {
    for (const { keys } of this.#issuers) keys.close();
  }

  async #verify({ of, keys, readUser }: Issuer, token: string): Promise<Verified> {
    const claims = await keys.verify(token, this.#settings.algorithms);
    checkClaims(of, claims, this.#world.clock.now());
    const user = readUser(claims);
    return { user: { ...user, groups: sanitizeExternalGroups(user.groups) }, expiresMs: Number(claims["exp"]) * 1000 };
  }
}

/** Returns a key that identifies where the issuer's signing keys come from. */
const connectionOf = ({ issuer: { url, discoveryURL, certificateAuthority } }: JwtIssuer): string =>
  JSON.stringify([url, discoveryURL, certificateAuthority]);
