/** A minimal ACME client (RFC 8555) for a single account. */
import { calculateJwkThumbprint } from "jose/jwk/thumbprint";
import { FlattenedSign } from "jose/jws/flattened/sign";
import { type Clock, sleep } from "#lib/base/index.ts";
import { AcmeError } from "./protocol.ts";

export interface AcmeOptions {
  /** Directory URL, such as `https://acme-v02.api.letsencrypt.org/directory`. */
  readonly directory: string;
  readonly email: string;
  /** A key from `createAccountKey`. */
  readonly accountKey: AccountKey;
  readonly externalAccount?: ExternalAccount | undefined;
  readonly send: (request: Request) => Promise<Response>;
  readonly clock: Clock;
}

/** The credentials with which some CAs bind an ACME account to a customer (RFC 8555 §7.3.4). */
export interface ExternalAccount {
  readonly keyId: string;
  /** In base64url, as CAs provide it. */
  readonly hmacKey: string;
}

/** A P-256 key in JWK format (RFC 7517). */
export interface AccountKey {
  readonly kty?: string;
  readonly crv?: string;
  readonly x?: string;
  readonly y?: string;
  /** The private part of the key. */
  readonly d?: string;
}

/** How the server validates a host. */
export type AcmeChallenge =
  /** The server requests `challengePath` on port 80. */
  | { readonly type: "http-01" }
  /**
   * The server performs a TLS handshake on port 443 (RFC 8737). `prepare` resolves once that handshake would succeed.
   */
  | { readonly type: "tls-alpn-01"; readonly prepare: (host: string, token: string) => Promise<void> }
  /**
   * The server looks up TXT records. `publish` resolves once the records are visible. Disposing the result of `publish`
   * deletes the records.
   */
  | { readonly type: "dns-01"; readonly publish: (records: readonly TxtRecord[]) => Promise<AsyncDisposable> };

export interface TxtRecord {
  /** Without a trailing dot. */
  readonly name: string;
  readonly value: string;
}

const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const pollMs = 2_000;
const validationMsMax = 120_000;
/** ZeroSSL can take eleven minutes to sign. */
const signingMsMax = 15 * 60_000;
/** A wrong `Retry-After` must not delay a renewal until the certificate expires. */
const retryAfterMsMax = 24 * 3_600_000;
const attemptsMax = 4;
/** The reason code from RFC 5280 §5.3.1. */
const keyCompromise = 1;

export async function createAccountKey(): Promise<AccountKey> {
  const { privateKey } = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  return crypto.subtle.exportKey("jwk", privateKey);
}

/** Returns the thumbprint of the public key (RFC 7638). */
export const thumbprintOf = (key: AccountKey): Promise<string> => calculateJwkThumbprint(key);

const publicKeyOf = ({ crv, kty, x, y }: AccountKey): AccountKey => ({ crv, kty, x, y });

const digestOf = async (text: string): Promise<string> =>
  base64url(new Uint8Array(await crypto.subtle.digest("SHA-256", encode(text))));

interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  readonly revokeCert: string;
}

interface Answer<T> {
  readonly body: T;
  readonly location: string;
  readonly retryAfterMs: number;
}

type Status = "pending" | "processing" | "ready" | "valid" | "invalid" | "deactivated" | "expired" | "revoked";

interface Problem {
  readonly type?: string;
  readonly detail?: string;
}

interface Order {
  readonly status: Status;
  readonly authorizations: readonly string[];
  readonly finalize: string;
  readonly certificate?: string;
  readonly error?: Problem;
}

interface Authorization {
  readonly status: Status;
  readonly identifier: { readonly value: string };
  readonly challenges: readonly {
    readonly type: string;
    readonly url: string;
    readonly token: string;
    readonly error?: Problem;
  }[];
}

/** An authorization whose host has not been validated yet. */
interface Pending {
  readonly url: string;
  readonly host: string;
  readonly challenge: Authorization["challenges"][number];
}

export class AcmeClient {
  readonly #options: AcmeOptions;
  #nonce: string | undefined;
  #directory: Directory | undefined;
  /** The account URL, once registered. */
  #account: string | undefined;

  constructor(options: AcmeOptions) {
    this.#options = options;
  }

  /**
   * Orders a certificate and returns it with its chain in PEM. Rejects with AcmeError.
   *
   * @param request the certificate signing request (PKCS #10, DER)
   */
  async order(hosts: readonly string[], request: Uint8Array, challenge: AcmeChallenge): Promise<string> {
    await this.#register();
    const { newOrder } = await this.#directoryOnce();
    const identifiers = hosts.map((value) => ({ type: "dns", value }));
    const created = await this.#post<Order>(newOrder, { identifiers });
    await this.#authorizeAll(created.body.authorizations, challenge);
    await this.#post<Order>(created.body.finalize, { csr: base64url(request) });
    const order = await this.#poll<Order>(
      created.location,
      signingMsMax,
      ({ status }) => status === "valid" || status === "invalid",
    );
    if (order.certificate === undefined) throw problem(order.error, "the order failed");
    return (await this.#postText(order.certificate, undefined)).body;
  }

  /** Revokes a certificate of this account, given in DER, because its key is compromised (RFC 8555 §7.6). Idempotent. */
  async revoke(certificate: Uint8Array): Promise<void> {
    await this.#register();
    const { revokeCert } = await this.#directoryOnce();
    try {
      await this.#postText(revokeCert, { certificate: base64url(certificate), reason: keyCompromise });
    } catch (error) {
      if (!(error instanceof AcmeError && error.type === "alreadyRevoked")) throw error;
    }
  }

  /** Makes the server reject all further requests with the account's key (RFC 8555 §7.3.6). */
  async deactivate(): Promise<void> {
    await this.#register();
    await this.#post(this.#account!, { status: "deactivated" });
  }

  async #register(): Promise<void> {
    if (this.#account !== undefined) return;
    const { newAccount } = await this.#directoryOnce();
    const { email, accountKey, externalAccount } = this.#options;
    const externalAccountBinding =
      externalAccount &&
      (await new FlattenedSign(encode(JSON.stringify(publicKeyOf(accountKey))))
        .setProtectedHeader({ alg: "HS256", kid: externalAccount.keyId, url: newAccount })
        .sign(Buffer.from(externalAccount.hmacKey, "base64url")));
    const account = { termsOfServiceAgreed: true, contact: [`mailto:${email}`], externalAccountBinding };
    const { location } = await this.#post<unknown>(newAccount, account);
    this.#account = location;
  }

  async #authorizeAll(urls: readonly string[], chosen: AcmeChallenge): Promise<void> {
    const pending: Pending[] = [];
    for (const url of urls) {
      const { status, identifier, challenges } = (await this.#post<Authorization>(url, undefined)).body;
      if (status === "valid") continue;
      const challenge = challenges.find(({ type }) => type === chosen.type);
      if (challenge === undefined) throw new AcmeError("unsupported", `the server does not offer ${chosen.type}`);
      pending.push({ url, host: identifier.value, challenge });
    }
    const thumbprint = await thumbprintOf(this.#options.accountKey);
    const recordOf = async ({ host, challenge }: Pending): Promise<TxtRecord> => ({
      name: `_acme-challenge.${host}`,
      value: await digestOf(`${challenge.token}.${thumbprint}`),
    });
    // A domain and its wildcard share one record name, which resolvers cache. So publish all records before the first
    // lookup.
    await using _records =
      chosen.type === "dns-01" ? await chosen.publish(await Promise.all(pending.map(recordOf))) : undefined;
    for (const each of pending) await this.#authorize(each, chosen);
  }

  async #authorize({ url, host, challenge }: Pending, chosen: AcmeChallenge): Promise<void> {
    if (chosen.type === "tls-alpn-01") await chosen.prepare(host, challenge.token);
    await this.#post(challenge.url, {});
    const done = await this.#poll<Authorization>(
      url,
      validationMsMax,
      ({ status }) => status !== "pending" && status !== "processing",
    );
    if (done.status === "valid") return;
    const failed = done.challenges.find(({ error }) => error !== undefined);
    throw problem(failed?.error, `${host} could not be validated`);
  }

  async #poll<T>(url: string, pollMsMax: number, isDone: (body: T) => boolean): Promise<T> {
    const { clock } = this.#options;
    for (const endMs = clock.monotonicMs() + pollMsMax; ;) {
      const { body, retryAfterMs } = await this.#post<T>(url, undefined).catch((error: unknown) =>
        error instanceof AcmeError && error.type === "serverInternal"
          ? { body: undefined, retryAfterMs: error.retryAfterMs }
          : Promise.reject(error),
      );
      if (body !== undefined && isDone(body)) return body;
      const leftMs = endMs - clock.monotonicMs();
      if (leftMs <= 0)
        throw new AcmeError("timeout", `the ACME server did not finish within ${pollMsMax / 1000} seconds`);
      await sleep(clock, Math.min(Math.max(pollMs, retryAfterMs), validationMsMax, leftMs));
    }
  }

  async #directoryOnce(): Promise<Directory> {
    if (this.#directory === undefined) {
      const response = await this.#options.send(new Request(this.#options.directory));
      if (!response.ok)
        throw new AcmeError(
          "directory",
          `${this.#options.directory}: HTTP ${response.status}`,
          this.#retryAfterMs(response),
        );
      this.#directory = (await response.json()) as Directory;
    }
    return this.#directory;
  }

  /** Without a `payload`, this is a POST-as-GET request (RFC 8555 §6.3). */
  async #post<T>(url: string, payload: object | undefined): Promise<Answer<T>> {
    const answer = await this.#postText(url, payload);
    return { ...answer, body: JSON.parse(answer.body) as T };
  }

  async #postText(url: string, payload: object | undefined): Promise<Answer<string>> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.#options.send(await this.#signed(url, payload));
      this.#nonce = response.headers.get("replay-nonce") ?? undefined;
      const body = await response.text();
      const retryAfterMs = this.#retryAfterMs(response);
      if (response.ok) return { body, location: response.headers.get("location") ?? "", retryAfterMs };
      const otherwise = response.status >= 500 ? { type: "serverInternal" } : undefined;
      const error = problem(parsed(body) ?? otherwise, `HTTP ${response.status}`, retryAfterMs);
      // Servers may expire nonces. The error response carries a fresh nonce (RFC 8555 §6.5).
      if (error.type !== "badNonce" || attempt === attemptsMax) throw error;
    }
  }

  /** Reads seconds or a date (RFC 9110 §10.2.3). Returns 0 if the header is absent or invalid. */
  #retryAfterMs({ headers }: Response): number {
    const text = headers.get("retry-after") ?? "";
    const ms = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - this.#options.clock.now();
    return ms > 0 ? Math.min(ms, retryAfterMsMax) : 0;
  }

  async #signed(url: string, payload: object | undefined): Promise<Request> {
    const { accountKey } = this.#options;
    const identity = this.#account === undefined ? { jwk: publicKeyOf(accountKey) } : { kid: this.#account };
    const signed = await new FlattenedSign(encode(payload === undefined ? "" : JSON.stringify(payload)))
      .setProtectedHeader({ alg: "ES256", nonce: await this.#nextNonce(), url, ...identity })
      .sign(accountKey);
    return new Request(url, {
      method: "POST",
      headers: { "content-type": "application/jose+json" },
      body: JSON.stringify(signed),
    });
  }

  async #nextNonce(): Promise<string> {
    const known = this.#nonce;
    this.#nonce = undefined;
    if (known !== undefined) return known;
    const { newNonce } = await this.#directoryOnce();
    const response = await this.#options.send(new Request(newNonce, { method: "HEAD" }));
    return response.headers.get("replay-nonce") ?? "";
  }
}

function problem({ type = "", detail }: Problem = {}, otherwise: string, retryAfterMs = 0): AcmeError {
  return new AcmeError(type.replace("urn:ietf:params:acme:error:", ""), detail ?? otherwise, retryAfterMs);
}

function parsed(text: string): Problem | undefined {
  try {
    return JSON.parse(text) as Problem;
  } catch {
    return undefined;
  }
}

const encode = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
