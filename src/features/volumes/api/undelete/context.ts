import type { RestoreObjectsContext } from "#features/backup/api/restore/restore-objects.ts";

/** What the command line and the dashboard each supply to an undelete. */
export interface UndeleteContext extends RestoreObjectsContext {
  /** Polls until `pendingOf` returns undefined. Rejects if its answer stays the same for `stallMsMax`. */
  readonly awaitResult: <State>(awaited: {
    readonly activity: string;
    readonly read: () => Promise<State>;
    readonly pendingOf: (state: State) => string | undefined;
    readonly stallMsMax: number;
    /** For the command line. */
    readonly advice: string;
  }) => Promise<State>;
}
