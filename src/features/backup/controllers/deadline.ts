/** Timeouts for work that a node, a repository host or the storage backend could otherwise stall forever. */
import { backupLimitDefaults, type BackupTarget } from "../api/kinds/backup.ts";
import type { BackupContext } from "./engine.ts";

export interface Timeout {
  readonly ms: number;
  /** Message of the error that the signal aborts with. */
  readonly message: string;
}

/** Returns a context whose signal also aborts with any of `signals`. */
export function withSignals(context: BackupContext, ...signals: readonly AbortSignal[]): BackupContext {
  return { ...context, signal: AbortSignal.any([context.signal, ...signals]) };
}

/** Returns a context whose signal also aborts on timeout. Disposing it cancels the timer. */
export function withDeadline(context: BackupContext, { ms, message }: Timeout): BackupContext & Disposable {
  const late = new AbortController();
  const cancel = context.world.clock.after(ms, () => late.abort(new Error(message)));
  return { ...withSignals(context, late.signal), [Symbol.dispose]: cancel };
}

/** Returns the configured timeout for one node or repository. `subject` is the name to use in the error message. */
export function backupTimeoutOf(
  { timeoutSeconds = backupLimitDefaults.timeoutSeconds }: Pick<BackupTarget, "timeoutSeconds">,
  subject: string,
): Timeout {
  return {
    ms: timeoutSeconds * 1000,
    message: `${subject} did not finish within ${timeoutSeconds} s; if it needs longer, raise the backup's --timeout`,
  };
}

/**
 * Gives each namespace its own timeout, because a tenant decides how long its volumes take. Each namespace that runs out
 * halves the others' timeout, so that a hung node costs less than twice the configured time.
 */
export class NamespaceDeadlines {
  readonly #context: BackupContext;
  readonly #subject: string;
  readonly #usedMs = new Map<string, number>();
  #timeoutSeconds: number;

  constructor(context: BackupContext, { timeoutSeconds }: BackupTarget, subject: string) {
    this.#context = context;
    this.#subject = subject;
    this.#timeoutSeconds = timeoutSeconds ?? backupLimitDefaults.timeoutSeconds;
  }

  /** Returns a context for one job. The namespace is charged until the context is disposed. */
  start(namespace: string): BackupContext & Disposable {
    const { clock } = this.#context.world;
    const { ms, message } = backupTimeoutOf({ timeoutSeconds: this.#timeoutSeconds }, this.#subject);
    const usedMs = this.#usedMs.get(namespace) ?? 0;
    if (usedMs >= ms)
      return { ...withSignals(this.#context, AbortSignal.abort(new Error(message))), [Symbol.dispose]() {} };

    const startMs = clock.monotonicMs();
    const context = withDeadline(this.#context, { ms: ms - usedMs, message });
    const finish = () => {
      context[Symbol.dispose]();
      this.#usedMs.set(namespace, usedMs + clock.monotonicMs() - startMs);
      if (context.signal.aborted) this.#timeoutSeconds = Math.floor(this.#timeoutSeconds / 2);
    };
    return { ...context, [Symbol.dispose]: finish };
  }
}
