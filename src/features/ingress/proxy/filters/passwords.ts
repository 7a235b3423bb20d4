/**
 * Checks basic auth passwords (RFC 7617). Hashes are deliberately slow, so the proxy caches successes, computes one
 * hash at a time, and serves clients round-robin. A client that guesses passwords delays others by at most one hash.
 */
import { type Clock, clientSubnetOf, sleep } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";

/** Implemented in `password-hashes.ts`. */
export interface PasswordHashes {
  matchesHash(password: Uint8Array, hash: string): Promise<boolean>;
  digestOf(text: string): Buffer;
}

export type PasswordCheckResult = "right" | "wrong" | "busy";

/** Limits on queued checks. A browser's concurrent requests with the same password share one check. */
const waitingMax = { ofClient: 8, inAll: 256 };
/** Some hashes take quadratic time in the password length. */
const credentialsLengthMax = 400;

export class PasswordVerifier {
  readonly #clock: Clock;
  readonly #hashes: PasswordHashes;
  /** `#right` and `#checking` are keyed by a digest of the stored hash and the credentials. */
  readonly #right = new Cache<string, true>({
    name: "passwords",
    bytesMax: 1024 * 1024,
    ageMs: 10 * 60_000,
    bytesOf: () => 0,
  });
  readonly #checking = new Map<string, Promise<PasswordCheckResult>>();
  /** Queued checks by client network, in round-robin order. */
  readonly #queues = new Map<string, (() => Promise<void>)[]>();
  #isWorking = false;

  constructor(clock: Clock, hashes: PasswordHashes) {
    this.#hashes = hashes;
    this.#clock = clock;
  }

  /** `users` maps user names to hashes, and `authorization` is the request header. A returned promise never rejects. */
  check(
    users: ReadonlyMap<string, string>,
    authorization: string,
    address: string,
  ): PasswordCheckResult | Promise<PasswordCheckResult> {
    const [, encoded] = /^basic +([\w+/=-]+)$/i.exec(authorization) ?? [];
    if (encoded === undefined || encoded.length > credentialsLengthMax) return "wrong";
    const credentials = Buffer.from(encoded, "base64");
    const colon = credentials.indexOf(":");
    const hash = colon < 0 ? undefined : users.get(credentials.toString("utf8", 0, colon));
    if (hash === undefined) return "wrong";
    const key = this.#hashes.digestOf(`${hash} ${encoded}`).toString("latin1");
    if (this.#right.get(key)) return "right";
    return (
      this.#checking.get(key) ??
      this.#enqueue(key, clientSubnetOf(address), () => this.#hashes.matchesHash(credentials.subarray(colon + 1), hash))
    );
  }

  #enqueue(key: string, client: string, compare: () => Promise<boolean>): "busy" | Promise<PasswordCheckResult> {
    const queue = this.#queues.get(client) ?? [];
    if (queue.length >= waitingMax.ofClient || this.#checking.size >= waitingMax.inAll) return "busy";
    const { promise, resolve } = Promise.withResolvers<PasswordCheckResult>();
    this.#checking.set(key, promise);
    queue.push(async () => {
      const isRight = await compare().catch(() => false);
      this.#checking.delete(key);
      if (isRight) this.#right.set(key, true);
      resolve(isRight ? "right" : "wrong");
    });
    this.#queues.set(client, queue);
    if (!this.#isWorking) void this.#work();
    return promise;
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    for (const [client, queue] of this.#queues) {
      await queue.shift()!();
      // Yield to other requests between hashes.
      await sleep(this.#clock, 1);
      this.#queues.delete(client);
      if (queue.length > 0) this.#queues.set(client, queue);
    }
    this.#isWorking = false;
  }
}
