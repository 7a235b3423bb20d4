/** A component that runs until it is stopped. */
export interface Stoppable {
  stop(): Promise<void> | void;
}

/** Starts a component, and restarts it after an unhandled error. Rejects if the first start fails. */
export type RunSupervised = (name: string, start: () => Promise<Stoppable>) => Promise<Stoppable>;
