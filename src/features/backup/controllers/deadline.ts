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
  { timeoutSeconds = backupLimitDefaults.timeoutSeconds }: BackupTarget,
  subject: string,
): Timeout {
  return {
    ms: timeoutSeconds * 1000,
    message: `${subject} did not finish within ${timeoutSeconds} s; if it needs longer, raise the backup's --timeout`,
  };
}
