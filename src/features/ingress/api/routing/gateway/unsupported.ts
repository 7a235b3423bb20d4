/** A route uses a feature that the proxy does not support. The message completes "not supported: ". */
export class UnsupportedRouteError extends Error {
  override readonly name = "Unsupported";
  readonly reason: "UnsupportedValue" | "IncompatibleFilters";

  constructor(reason: UnsupportedRouteError["reason"], message: string) {
    super(message);
    this.reason = reason;
  }
}
