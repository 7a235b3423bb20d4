/**
 * ServiceAccount tokens: JWTs that are bound to a ServiceAccount and often to a pod.
 *
 * @see k8s.io/kubernetes/pkg/serviceaccount
 */
import { type KubeObject, parseTime } from "#api/index.ts";
import { serviceAccountGroups, serviceAccountUsername } from "#api/kubun/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { type DeepReadonly, unverifiedClaims, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { UserInfo } from "../types.ts";
import type { TokenSignature } from "./token-signature.ts";
import { type AuthenticationResult, type TokenAuthenticator, TokenError } from "./token-authenticator.ts";

export interface ServiceAccountTokensOptions {
  readonly world: World;
  readonly issuer: string;
  readonly signature: TokenSignature;
  /** Finds an object in the watch cache. A token is invalid once its account, pod, secret or node is deleted. */
  readonly find: (
    plural: "serviceaccounts" | "pods" | "secrets" | "nodes",
    key: BoundObjectKey,
  ) => DeepReadonly<KubeObject> | undefined;
}

export interface BoundObjectKey {
  readonly namespace: string;
  readonly name: string;
}

export interface TokenClaims {
  readonly namespace: string;
  readonly account: ObjectRef;
  readonly audiences: readonly string[];
  readonly expirationSeconds: number;
  readonly pod?: ObjectRef;
  readonly secret?: ObjectRef;
  readonly node?: ObjectRef;
}

export interface ObjectRef {
  readonly name: string;
  readonly uid: string;
}

interface Payload {
  readonly iss: string;
  readonly sub: string;
  readonly aud: readonly string[];
  readonly exp: number;
  readonly iat: number;
  readonly nbf: number;
  readonly jti: string;
  readonly "kubernetes.io": {
    readonly namespace: string;
    readonly serviceaccount: ObjectRef;
    readonly pod?: ObjectRef;
    readonly secret?: ObjectRef;
    readonly node?: ObjectRef;
    /** When the token would have expired, had its lifetime not been extended. */
    readonly warnafter?: number;
  };
}

/** Admission requests this odd lifetime, one hour and seven seconds, to mark automounted tokens. */
export const automountedTokenSeconds = 3607;
/** The real lifetime of automounted tokens, because many applications read theirs only once (KEP-1205). */
const extendedSeconds = 365 * 24 * 3600;
/** The longest lifetime. The tokens in `kubernetes.io/service-account-token` Secrets have it. */
export const expirationMaxSeconds = 2 ** 32;
/** How long after its object's `deletionTimestamp` a token stays valid, if a finalizer keeps the object. */
const deletionLeewayMs = 60_000;

export class ServiceAccountTokens implements TokenAuthenticator {
  readonly #options: ServiceAccountTokensOptions;
  /** Caches tokens with a valid signature, because clients send the same token with every request. */
  readonly #verified = new Cache<string, Payload>({
    name: "service-account-tokens",
    bytesMax: 16 * 1024 * 1024,
    ageMs: 10 * 60_000,
    bytesOf: (_, token) => token.length,
  });
  #verifiedBy: TokenSignature["publicJwks"] | undefined;

  constructor(options: ServiceAccountTokensOptions) {
    this.#options = options;
  }

  get issuer(): string {
    return this.#options.issuer;
  }

  get keySet(): object {
    return { keys: this.#options.signature.publicJwks };
  }

  get openIdConfiguration(): object {
    const { issuer } = this.#options;
    return {
      issuer,
      jwks_uri: `${issuer.replace(/\/$/, "")}/openid/v1/jwks`,
      response_types_supported: ["id_token"],
      subject_types_supported: ["public"],
      id_token_signing_alg_values_supported: ["ES256", "RS256"],
    };
  }

  /** `expiresMs` is the requested expiry even for an extended token, so that kubelets still refresh it hourly. */
  issue(claims: TokenClaims, nowMs: number): { readonly token: string; readonly expiresMs: number } {
    const { world, issuer, signature } = this.#options;
    const now = Math.floor(nowMs / 1000);
    const { namespace, account, audiences, expirationSeconds, pod, secret, node } = claims;
    const requestedExpiry = now + expirationSeconds;
    // Other audiences may verify a token offline, and would not notice that its pod is gone.
    const isExtended =
      pod !== undefined && expirationSeconds === automountedTokenSeconds && audiences.every((each) => each === issuer);
    const payload: Payload = {
      aud: audiences,
      exp: isExtended ? now + extendedSeconds : requestedExpiry,
      iat: now,
      iss: issuer,
      jti: world.random.uuid(),
      "kubernetes.io": {
        namespace,
        ...(node ? { node } : {}),
        ...(pod ? { pod } : {}),
        ...(secret ? { secret } : {}),
        serviceaccount: account,
        ...(isExtended ? { warnafter: requestedExpiry } : {}),
      },
      nbf: now,
      sub: serviceAccountUsername(namespace, account.name),
    };
    const header = { alg: signature.algorithm, kid: signature.keyId };
    const signed = `${encodeJson(header)}.${encodeJson(payload)}`;
    const token = `${signed}.${signature.sign(utf8(signed)).toBase64({ alphabet: "base64url", omitPadding: true })}`;
    return { token, expiresMs: requestedExpiry * 1000 };
  }

  /** Throws TokenError when the token is expired, for other audiences, or bound to a deleted object. */
  authenticate(token: string, audiences: readonly string[]): AuthenticationResult | undefined {
    const payload = this.#verifiedPayload(token);
    if (payload === undefined) {
      if (unverifiedClaims(token)?.["iss"] !== this.issuer) return undefined;
      throw new TokenError("the signature of the service account token is invalid", "own");
    }
    const now = this.#options.world.clock.now() / 1000;
    const accepted = audiences.filter((each) => payload.aud.includes(each));
    // Checked before the expiry, because a running session outlives the expiry but not a deletion.
    if (!this.#isBindingAlive(payload, token))
      throw new TokenError("service account token has been invalidated", "own");
    if (payload.exp <= now) throw new TokenError("service account token has expired", "own");
    if (payload.nbf > now + clockSkewSeconds) throw new TokenError("service account token is not valid yet", "own");
    if (accepted.length === 0) {
      const why = `token audiences ${JSON.stringify(payload.aud)} is invalid for the target audiences`;
      throw new TokenError(`${why} ${JSON.stringify(audiences)}`, "own");
    }
    return { user: userOf(payload), audiences: accepted, auditAnnotation: staleAnnotation(payload, now) };
  }

  /** Returns undefined unless this cluster has issued the token. The result authenticates nobody. */
  withoutSignature(token: string): string | undefined {
    return this.#verifiedPayload(token) && signedPartOf(token);
  }

  /** Takes a result of `withoutSignature`. */
  isRevoked(unsigned: string): boolean {
    return !this.#isBindingAlive(decodeJson(unsigned.split(".")[1]!) as Payload, unsigned);
  }

  #isBindingAlive({ "kubernetes.io": bound, iat, exp }: Payload, token: string): boolean {
    const { namespace, serviceaccount, pod, secret, node } = bound;
    const { find, world } = this.#options;
    const holder = secret && (find("secrets", { namespace, name: secret.name }) as Secret | undefined);
    const isLegacy = holder?.type === "kubernetes.io/service-account-token" && exp - iat === expirationMaxSeconds;
    if (isLegacy && !holdsToken(holder, token)) return false;
    const lives = (plural: Parameters<typeof find>[0], ref: ObjectRef | undefined) => {
      if (ref === undefined) return true;
      const metadata = find(plural, { namespace: plural === "nodes" ? "" : namespace, name: ref.name })?.metadata;
      if (metadata?.uid !== ref.uid) return false;
      const deletedMs = parseTime(metadata.deletionTimestamp);
      return deletedMs === undefined || (!isLegacy && world.clock.now() <= deletedMs + deletionLeewayMs);
    };
    const isOwnAlive = lives("serviceaccounts", serviceaccount) && lives("pods", pod) && lives("secrets", secret);
    if (pod === undefined || node === undefined) return isOwnAlive && lives("nodes", node);
    // A pod's token is bound to the pod. But when a node is removed, for example after the machine was stolen, its pod
    // objects remain for a while. So also require that the Node exists. Match the Node by name and not by UID, because
    // the object may have been recreated.
    return isOwnAlive && find("nodes", { namespace: "", name: node.name }) !== undefined;
  }

  #verifiedPayload(token: string): Payload | undefined {
    const { signature, issuer } = this.#options;
    if (signature.publicJwks !== this.#verifiedBy) {
      this.#verified.clear();
      this.#verifiedBy = signature.publicJwks;
    }
    const known = this.#verified.get(token);
    if (known !== undefined) return known;
    const [header = "", body = "", signed = "", ...rest] = token.split(".");
    if (rest.length > 0) return undefined;
    const head = decodeJson(header) as { alg?: unknown; kid?: unknown } | undefined;
    const payload = decodeJson(body) as Payload | undefined;
    if (head?.alg !== signature.algorithm || payload?.iss !== issuer || !isPayload(payload)) return undefined;
    const bytes = decodeBase64Url(signed);
    if (bytes === undefined || !signature.verify(utf8(`${header}.${body}`), bytes, head.kid)) return undefined;
    this.#verified.set(token, payload);
    return payload;
  }
}

const clockSkewSeconds = 60;

const signedPartOf = (token: string): string => token.split(".", 2).join(".");

/**
 * A legacy token is revoked by removing it from its Secret. A key rotation replaces it too, with a token that has
 * another header. In that case, clients may use the old token until the old key is dropped.
 */
function holdsToken({ metadata, data }: Secret, token: string): boolean {
  if (metadata.labels?.["kubernetes.io/legacy-token-invalid-since"]) return false;
  const stored = atob(data?.["token"] ?? "");
  const keyIdOf = (jwt: string) => (decodeJson(jwt.split(".", 1)[0]) as { kid?: unknown } | undefined)?.kid;
  return (
    signedPartOf(stored) === signedPartOf(token) ||
    (keyIdOf(stored) !== undefined && keyIdOf(stored) !== keyIdOf(token))
  );
}

function staleAnnotation(payload: Payload, nowSeconds: number): AuthenticationResult["auditAnnotation"] {
  const lateSeconds = Math.floor(nowSeconds - (payload["kubernetes.io"].warnafter ?? Infinity));
  if (lateSeconds < 0) return undefined;
  const value = `subject: ${payload.sub}, seconds after warning threshold: ${lateSeconds}`;
  return { key: "authentication.k8s.io/stale-token", value };
}

export function serviceAccountUser(of: { namespace: string; name: string; uid: string }): UserInfo {
  return {
    username: serviceAccountUsername(of.namespace, of.name),
    uid: of.uid,
    groups: serviceAccountGroups(of.namespace),
  };
}

function userOf({ jti, "kubernetes.io": bound }: Payload): UserInfo {
  const { namespace, serviceaccount, pod, node } = bound;
  const prefix = "authentication.kubernetes.io";
  return {
    ...serviceAccountUser({ namespace, ...serviceaccount }),
    extra: {
      [`${prefix}/credential-id`]: [`JTI=${jti}`],
      ...(node ? { [`${prefix}/node-name`]: [node.name], [`${prefix}/node-uid`]: [node.uid] } : {}),
      ...(pod ? { [`${prefix}/pod-name`]: [pod.name], [`${prefix}/pod-uid`]: [pod.uid] } : {}),
    },
  };
}

/** The signature is valid, so this only has to exclude other tokens that the same key has signed. */
function isPayload(payload: Payload): boolean {
  const bound = payload["kubernetes.io"];
  return (
    Array.isArray(payload.aud) && typeof payload.exp === "number" && typeof bound?.serviceaccount?.name === "string"
  );
}

const encoder = new TextEncoder();
const utf8 = (text: string): Uint8Array => encoder.encode(text);

function encodeJson(value: unknown): string {
  return utf8(JSON.stringify(value)).toBase64({ alphabet: "base64url", omitPadding: true });
}

function decodeJson(text: string): unknown {
  const bytes = decodeBase64Url(text);
  if (bytes === undefined) return undefined;
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

function decodeBase64Url(text: string): Uint8Array | undefined {
  try {
    return Uint8Array.fromBase64(text, { alphabet: "base64url" });
  } catch {
    return undefined;
  }
}
