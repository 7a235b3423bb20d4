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

export interface NamespaceJobContext extends BackupContext, Disposable {
  /** Call it when the node reports progress. */
  readonly markStarted: () => void;
}

/**
 * Gives each namespace its own timeout, because a tenant decides how long its volumes take. A node that does not even
 * start a job within a whole timeout is stuck, so its remaining jobs fail at once.
 */
export class NamespaceDeadlines {
  readonly #context: BackupContext;
  readonly #subject: string;
  readonly #timeout: Timeout;
  readonly #usedMs = new Map<string, number>();
  readonly #stuck = new AbortController();

  constructor(context: BackupContext, target: BackupTarget, subject: string) {
    this.#context = withSignals(context, this.#stuck.signal);
    this.#subject = subject;
    this.#timeout = backupTimeoutOf(target, subject);
  }

  /** Returns a context for one job. The namespace is charged until the context is disposed. */
  start(namespace: string): NamespaceJobContext {
    const { clock } = this.#context.world;
    const { ms, message } = this.#timeout;
    const usedMs = this.#usedMs.get(namespace) ?? 0;
    const startMs = clock.monotonicMs();
    const limited = usedMs < ms ? this.#context : withSignals(this.#context, AbortSignal.abort(new Error(message)));
    const context = withDeadline(limited, { ms: Math.max(0, ms - usedMs), message });
    let hasStarted = false;
    const finish = () => {
      context[Symbol.dispose]();
      this.#usedMs.set(namespace, usedMs + clock.monotonicMs() - startMs);
      if (context.signal.aborted && usedMs === 0 && !hasStarted)
        this.#stuck.abort(
          new Error(`${this.#subject} has started no job for ${ms / 1000} s; check its disks and mounts`),
        );
    };
    const markStarted = () => {
      hasStarted = true;
    };
    return { ...context, markStarted, [Symbol.dispose]: finish };
  }
}
