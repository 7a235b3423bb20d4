/** A pod cannot start now because of its devices. `reason` is that of the Event. */
export class DevicesError extends Error {
  override readonly name = "DevicesError";
  readonly reason: string;

  constructor(reason: string, message: string, cause: unknown) {
    super(message, { cause });
    this.reason = reason;
  }
}
