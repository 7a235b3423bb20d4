/** The parts of ACME that the proxy and the controllers need, without the client and its dependencies. */

/** The server rejected a request or could not validate a host. The message is the server's problem detail. */
export class AcmeError extends Error {
  override readonly name = "AcmeError";
  /** ACME error type without the URN prefix, such as `rateLimited`. */
  readonly type: string;

  constructor(type: string, message: string) {
    super(message);
    this.type = type;
  }
}

/** Path prefix of HTTP-01 requests. The token follows it. */
export const challengePath = "/.well-known/acme-challenge/";
