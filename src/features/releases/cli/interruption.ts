import type { Io } from "#cli/index.ts";

/** Returns a rejection handler that rethrows. After Ctrl-C, it first prints the state that the command leaves. */
export const explainInterruption =
  (io: Io, state: string) =>
  (error: unknown): never => {
    if (io.signal.aborted) io.error(`\nInterrupted. ${state}\n`);
    throw error;
  };
