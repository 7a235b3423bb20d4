import type { World } from "#lib/base/index.ts";
import type { ApplyResult, StoreCommand } from "./command.ts";
import { Replica } from "./replica.ts";
import type { Storage } from "./storage.ts";
import { Store } from "./store.ts";

export interface MemoryStorage extends Storage {
  /** Ends all watches and timers. Idempotent. */
  close(): void;
}

/**
 * Creates an in-memory store without a log, for tests. Writes behave as in a member: they are applied in batches, in
 * call order, in a later microtask.
 */
export function createMemoryStorage(world: Pick<World, "clock" | "random" | "log">): MemoryStorage {
  const queue: { readonly command: StoreCommand; readonly resolve: (result: ApplyResult) => void }[] = [];
  const replica = new Replica(world, new Store(), {
    propose: (command) =>
      new Promise((resolve) => {
        // Apply asynchronously, because a watch sink may write and must not be reentered.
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
