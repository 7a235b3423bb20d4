/**
 * Service account tokens for the projected volumes of pods, renewed before they expire.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/token
 */
import { parseTime, tokenKeyIdOf } from "#api/index.ts";
import { type Client, clientForPod, resourceReferences } from "#api/client/index.ts";
import type { TokenRequest, TokenRequestStatus } from "#api/types/authentication.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { specOf, usedVolumesOf } from "../pod/pod-spec.ts";
import { tokenKey } from "./volume-content.ts";
import { VolumeError } from "./volume-error.ts";

interface Token {
  readonly text: string;
  renewAtMs: number;
  /** Whether the pod's volume has this token. */
  isWritten?: boolean;
}

/** A token is renewed after 80% of its lifetime, or after one day if that is sooner. */
const lifeFraction = 0.8;
const ageMaxMs = 24 * 3_600_000;
/** Minimum renewal interval, because a token from the offline cache may already have expired. */
const ageMinMs = 10_000;

export class ServiceAccountTokens {
  readonly #options: { readonly world: World; readonly client: Client };
  /** Keyed by pod UID, then by `tokenKey`. */
  readonly #tokens = new Map<string, Map<string, Token>>();

  constructor(options: { readonly world: World; readonly client: Client }) {
    this.#options = options;
  }

  /**
   * Requests the pod's missing or expiring tokens. Returns the time of the next renewal, or undefined if it has no
   * tokens.
   */
  async renew(pod: Pod): Promise<number | undefined> {
    const uid = pod.metadata.uid;
    const tokens = this.#tokens.get(uid) ?? new Map<string, Token>();
    this.#tokens.set(uid, tokens);
    let failure: VolumeError | undefined;
    let renewAtMs: number | undefined;
    for (const { name: volume, projected } of usedVolumesOf(pod)) {
      for (const { serviceAccountToken: projection } of projected?.sources ?? []) {
        if (!projection) continue;
        const key = tokenKey(projection);
        try {
          let token = tokens.get(key);
          if (!token || token.renewAtMs <= this.#options.world.clock.now()) {
            token = await this.#request(pod, projection);
            tokens.set(key, token);
          }
          renewAtMs = Math.min(renewAtMs ?? Number.POSITIVE_INFINITY, token.renewAtMs);
        } catch (error) {
          // Continue, so that one rejected audience does not let the pod's other tokens expire.
          failure ??= new VolumeError(
            volume,
            new Error(`failed to fetch token: ${errorMessage(error)}`, { cause: error }),
          );
        }
      }
    }
    if (failure) throw failure;
    return renewAtMs;
  }

  /** Returns the tokens of a pod by `tokenKey`. */
  of(podUid: string): ReadonlyMap<string, string> {
    return new Map([...(this.#tokens.get(podUid) ?? [])].map(([key, { text }]) => [key, text]));
  }

  markWritten(podUid: string): void {
    for (const token of this.#tokens.get(podUid)?.values() ?? []) token.isWritten = true;
  }

  /** Makes the tokens that another key has signed due. Returns whether the pod's volumes may still have such a token. */
  expire(pod: Pod, keyId: string): boolean {
    const known = this.#tokens.get(pod.metadata.uid);
    const tokens = usedVolumesOf(pod)
      .flatMap(({ projected }) => projected?.sources ?? [])
      .flatMap(({ serviceAccountToken: projection }) => (projection ? [known?.get(tokenKey(projection))] : []));
    const outdated = tokens.filter((token) => token !== undefined).filter(({ text }) => tokenKeyIdOf(text) !== keyId);
    for (const token of outdated) token.renewAtMs = 0;
    return outdated.length > 0 || tokens.some((token) => !token?.isWritten);
  }

  forget(podUid: string): void {
    this.#tokens.delete(podUid);
  }

  async #request(pod: Pod, { audience, expirationSeconds = 3600 }: TokenWish): Promise<Token> {
    const { world, client } = this.#options;
    const beganMs = world.clock.now();
    const status = await requestToken(client, pod, { audience, expirationSeconds });
    const expiresAtMs = parseTime(status.expirationTimestamp) ?? beganMs + 3_600_000;
    return {
      text: status.token!,
      renewAtMs: beganMs + Math.max(ageMinMs, Math.min((expiresAtMs - beganMs) * lifeFraction, ageMaxMs)),
    };
  }
}

interface TokenWish {
  readonly audience?: string | undefined;
  readonly expirationSeconds?: number | undefined;
}

/** Requests a ServiceAccount token that is bound to the pod. */
export async function requestToken(
  client: Client,
  pod: Pod,
  { audience, expirationSeconds }: TokenWish,
): Promise<TokenRequestStatus> {
  const { name, namespace, uid } = pod.metadata;
  const request = {
    apiVersion: "authentication.k8s.io/v1",
    kind: "TokenRequest",
    spec: {
      audiences: audience ? [audience] : [],
      expirationSeconds,
      boundObjectRef: { kind: "Pod", apiVersion: "v1", name, uid },
    },
  };
  const account = { namespace, name: specOf(pod).serviceAccountName || "default" };
  const { serviceAccounts } = resourceReferences;
  return (await clientForPod(client, uid).createSubresource<TokenRequest>(serviceAccounts, account, "token", request))
    .status!;
}
