/** The parts of ACME that the proxy and the controllers need, without the client and its dependencies. */

/** The server rejected a request or could not validate a host. The message is the server's problem detail. */
export class AcmeError extends Error {
  override readonly name = "AcmeError";
  /** ACME error type without the URN prefix, such as `rateLimited`. */
  readonly type: string;
  /** How long the server wants the client to wait before it tries again. */
  readonly retryAfterMs: number;

  constructor(type: string, message: string, retryAfterMs = 0) {
    super(message);
    this.type = type;
    this.retryAfterMs = retryAfterMs;
  }
}

/** Path prefix of HTTP-01 requests. The token follows it. */
export const challengePath = "/.well-known/acme-challenge/";
