import type { World } from "#lib/base/index.ts";
import type { ApplyResult, Command } from "./command.ts";
import { Replica } from "./replica.ts";
import type { Storage } from "./storage.ts";
import { Store } from "./store.ts";

export interface MemoryStorage extends Storage {
  /** Ends all watches and timers. The call is idempotent. */
  close(): void;
}

/**
 * Creates a store without a log, for tests: everything is lost when the process ends. Writes behave as in a member:
 * they are applied together, in the order of the calls, one turn later.
 */
export function createMemoryStorage(world: Pick<World, "clock" | "random" | "log">): MemoryStorage {
  const queue: { readonly command: Command; readonly resolve: (result: ApplyResult) => void }[] = [];
  const replica = new Replica(world, new Store(), {
    propose: (command) =>
      new Promise((resolve) => {
        // The writes are not applied within the call: a watch sink may write, and must not be called again while it
        // runs.
        if (queue.push({ command, resolve }) === 1) queueMicrotask(flush);
      }),
    confirmRead: () => Promise.resolve(),
  });
  const flush = (): void => {
    const batch = queue.splice(0);
    const results = replica.apply(batch.map(({ command }) => command));
    for (const [i, { resolve }] of batch.entries()) resolve(results[i]!);
  };
  return replica;
}
