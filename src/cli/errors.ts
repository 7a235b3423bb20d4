/** Command errors, and how they are printed. */

/** An error that the user can fix. It is printed without a stack trace, and its message says what to do. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** The user asked for something that kubectl may support, but `agent` does not. Throw it before changing anything. */
export class UnsupportedError extends UsageError {}

/** A server is unreachable, has stopped responding, or rejects the credentials. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
}

export class PathNotFoundError extends UsageError {
  constructor(path: string) {
    super(`the path ${JSON.stringify(path)} does not exist; check its spelling`);
  }
}

/** The command failed for several objects. It may have succeeded for others. */
export class AggregateCommandError extends Error {
  override readonly name = "AggregateCommandError";
  readonly errors: readonly unknown[];
  constructor(errors: readonly unknown[]) {
    super(errors.map((error) => describeError(error)).join("\n"));
    this.errors = errors;
  }
}

/** Throws the collected errors, if there are any. */
export function throwIfAnyErrors(errors: readonly unknown[]): void {
  if (errors.length === 1) throw errors[0];
  if (errors.length > 1) throw new AggregateCommandError(errors);
}

/** Runs `action` for each item in order, continues past failures, and throws all errors at the end. */
export async function tryEach<T>(items: Iterable<T>, action: (item: T) => Promise<unknown>): Promise<void> {
  const errors: unknown[] = [];
  for (const item of items) await action(item).catch((error: unknown) => errors.push(error));
  throwIfAnyErrors(errors);
}

/** The user's timeout expired. `object` is a name such as `pods/web-1`. */
export class TimeoutError extends UsageError {
  constructor(object: string) {
    super(`timed out waiting for the condition on ${object}; "agent describe ${object}" shows its state`);
  }
}

/**
 * Formats errors as kubectl does. Only bugs are printed with a stack trace. `ApiError` is recognized by name, so that
 * `agent version` does not load the API.
 */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return `error: ${String(error)}`;
  const { name, message } = error;
  if (name === "ApiError") {
    const { reason } = error as Error & { readonly reason?: string };
    return `Error from server${reason ? ` (${reason})` : ""}: ${message}`;
  }
  if (error instanceof AggregateCommandError) return message;
  if (isBug(error)) {
    return `error: ${error.stack ?? message}\nThis is a bug in kubun; please report it with the lines above.`;
  }
  return `error: ${message}`;
}

function isBug(error: Error): boolean {
  if ("code" in error) return false; // a system call error, whose message is self-explanatory
  return ["TypeError", "ReferenceError", "RangeError", "SyntaxError", "AssertionError"].includes(error.name);
}
