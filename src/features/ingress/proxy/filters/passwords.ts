/**
 * Checks basic auth passwords (RFC 7617). Hashes are deliberately slow, so the proxy caches successes, computes one
 * hash at a time, and serves namespaces round-robin, and the clients of each too. A client that guesses passwords delays
 * others by at most one hash, and so does a tenant that floods its own route from many pods.
 */
import { type Clock, clientSubnetOf, SharedSlots, sleep } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";

/** Implemented in `password-hashes.ts`. */
export interface PasswordHashes {
  matchesHash(password: Uint8Array, hash: string): Promise<boolean>;
  digestOf(text: string): Buffer;
}

export type PasswordCheckResult = "right" | "wrong" | "busy";

export interface PasswordRequester {
  /** The route's namespace. */
  readonly namespace: string;
  readonly address: string;
}

type QueuedCheck = () => Promise<void>;

/** Limits on queued checks. A browser's concurrent requests with the same password share one check. */
const waitingMax = { ofClient: 8, inAll: 512 };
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
  /** Queued checks by namespace and client network, both in round-robin order. */
  readonly #queues = new Map<string, Map<string, QueuedCheck[]>>();
  readonly #slots = new SharedSlots(waitingMax.inAll);
  #isWorking = false;

  constructor(clock: Clock, hashes: PasswordHashes) {
    this.#hashes = hashes;
    this.#clock = clock;
  }

  /** `users` maps user names to hashes, and `authorization` is the request header. A returned promise never rejects. */
  check(
    users: ReadonlyMap<string, string>,
    authorization: string,
    requester: PasswordRequester,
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
      this.#enqueue(key, requester, () => this.#hashes.matchesHash(credentials.subarray(colon + 1), hash))
    );
  }

  #enqueue(
    key: string,
    { namespace, address }: PasswordRequester,
    compare: () => Promise<boolean>,
  ): "busy" | Promise<PasswordCheckResult> {
    const client = clientSubnetOf(address);
    const clients = this.#queues.get(namespace) ?? new Map<string, QueuedCheck[]>();
    const queue = clients.get(client) ?? [];
    if (queue.length >= waitingMax.ofClient || !this.#slots.take(namespace)) return "busy";
    const { promise, resolve } = Promise.withResolvers<PasswordCheckResult>();
    this.#checking.set(key, promise);
    queue.push(async () => {
      const isRight = await compare().catch(() => false);
      this.#checking.delete(key);
      this.#slots.giveBack(namespace);
      if (isRight) this.#right.set(key, true);
      resolve(isRight ? "right" : "wrong");
    });
    this.#queues.set(namespace, clients.set(client, queue));
    if (!this.#isWorking) void this.#work();
    return promise;
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    for (const [namespace, clients] of this.#queues) {
      const [client, queue] = clients.entries().next().value!;
      await queue.shift()!();
      // Yield to other requests between hashes.
      await sleep(this.#clock, 1);
      clients.delete(client);
      if (queue.length > 0) clients.set(client, queue);
      this.#queues.delete(namespace);
      if (clients.size > 0) this.#queues.set(namespace, clients);
    }
    this.#isWorking = false;
  }
}
