/**
 * Fetches one issuer's signing keys through its discovery document. Retries in the background until it has keys, and
 * refetches when a token is signed with an unknown key, or when the keys are an hour old.
 *
 * Only requests with this issuer's tokens ever wait, and never for longer than `waitMsMax`.
 */
import { type Cancel, errorMessage, sleep, type World } from "#lib/base/index.ts";
import type { Transport } from "../../outbound/http-transport.ts";
import { sendBuffered } from "../../outbound/send-buffered.ts";
import { urlRequestFields } from "../../outbound/target.ts";
import { parseWebhookResponse } from "../../outbound/webhook-client.ts";
import { TokenError } from "../token-authenticator.ts";
import type { JwtClaims } from "./claims.ts";
import type { JwtIssuer } from "./issuer.ts";
import type { KeySet } from "./signature.ts";

const answerWithinMs = 10_000;
const waitMsMax = 5_000;
const retryMs = 10_000;
/** An issuer may withdraw a stolen key without signing with a new one. */
const keyAgeMsMax = 3_600_000;
/** Minimum interval between fetches, because an attacker can send tokens with unknown keys at no cost. */
const pauseMs = 1_000;

export class IssuerKeys {
  readonly #world: World;
  readonly #transport: Transport;
  readonly #issuer: JwtIssuer["issuer"];
  #keys: KeySet | undefined;
  #problem = "its keys were not fetched yet";
  #fetching: Promise<void> | undefined;
  #fetchedMs = -Infinity;
  #cancelRetry: Cancel = () => {};
  #isClosed = false;

  constructor(world: World, transport: Transport, issuer: JwtIssuer["issuer"]) {
    this.#world = world;
    this.#transport = transport;
    this.#issuer = issuer;
    void this.#refresh();
  }

  /** Returns undefined once keys have been fetched. */
  get problem(): string | undefined {
    return this.#keys === undefined ? this.#problem : undefined;
  }

  /** Rejects with TokenError. */
  async verify(token: string, algorithms: readonly string[]): Promise<JwtClaims> {
    const isFresh = this.#world.clock.monotonicMs() - this.#fetchedMs < keyAgeMsMax;
    const known = isFresh ? await this.#keys?.verify(token, algorithms) : undefined;
    if (known !== undefined) return known;
    await this.#waitForKeys();
    if (this.#keys === undefined)
      throw new TokenError(`issuer ${this.#issuer.url} cannot be asked: ${this.#problem}`, "unchecked");
    const claims = await this.#keys.verify(token, algorithms);
    if (claims === undefined) throw new TokenError("failed to verify signature: the issuer has no such key");
    return claims;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelRetry();
  }

  async #waitForKeys(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#world.clock.after(waitMsMax, resolve);
    await Promise.race([this.#refresh(), promise]);
    cancel();
  }

  /** Never rejects. Concurrent callers share one fetch. */
  #refresh(): Promise<void> {
    this.#fetching ??= this.#fetch().finally(() => (this.#fetching = undefined));
    return this.#fetching;
  }

  async #fetch(): Promise<void> {
    const { clock, log } = this.#world;
    const waitMs = this.#fetchedMs + pauseMs - clock.monotonicMs();
    if (waitMs > 0) await sleep(clock, waitMs);
    this.#cancelRetry();
    try {
      // Import lazily, so that clusters without an issuer never load jose.
      const { readKeySet } = await import("./signature.ts");
      this.#keys = readKeySet(await this.#get(await this.#keysUrl()));
    } catch (error) {
      this.#problem = errorMessage(error);
      log.warn("failed to fetch a JWT issuer's keys", { issuer: this.#issuer.url, error: this.#problem });
    }
    this.#fetchedMs = clock.monotonicMs();
    if (this.#keys === undefined && !this.#isClosed) {
      this.#cancelRetry = clock.after(retryMs, () => void this.#refresh());
    }
  }

  async #keysUrl(): Promise<string> {
    const { url, discoveryURL } = this.#issuer;
    const discoveryEndpoint = discoveryURL || `${url.replace(/\/$/, "")}/.well-known/openid-configuration`;
    const found = (await this.#get(discoveryEndpoint)) as {
      readonly issuer?: unknown;
      readonly jwks_uri?: unknown;
    } | null;
    const { issuer, jwks_uri: keys } = found ?? {};
    if (issuer !== url) {
      const expected = `expected ${JSON.stringify(url)} got ${JSON.stringify(issuer)}`;
      throw new Error(`issuer URL provided to client did not match the issuer URL returned by provider, ${expected}`);
    }
    if (typeof keys === "string" && URL.canParse(keys) && new URL(keys).protocol === "https:") return keys;
    throw new Error(`${discoveryEndpoint} has no jwks_uri that begins with https://`);
  }

  async #get(url: string): Promise<unknown> {
    const { certificateAuthority } = this.#issuer;
    const answer = await sendBuffered(this.#world, this.#transport, {
      ...urlRequestFields(url),
      method: "GET",
      headers: [["accept", "application/json"]],
      body: undefined,
      trust: certificateAuthority ? { caBundle: new TextEncoder().encode(certificateAuthority).toBase64() } : {},
      timeoutMs: answerWithinMs,
    });
    return parseWebhookResponse(answer);
  }
}
