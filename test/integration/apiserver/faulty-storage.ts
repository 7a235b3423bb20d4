/** A store with fault injection. */
import { createSystemWorld } from "#lib/base/io.ts";
import { createMemoryStorage, StorageError, type MemoryStorage, type Storage } from "#store/mvcc/index.ts";

interface OpenWatch {
  /** Ends the watch, as a store does after compaction. */
  fail(): void;
}

/** A storage whose parts a test can replace while it runs. */
export function createFaultyStorage(inner = createMemoryStorage(createSystemWorld({ level: "error" }))): {
  readonly storage: MemoryStorage;
  readonly faults: Partial<Storage>;
  readonly watches: readonly OpenWatch[];
} {
  const faults: Partial<Storage> = {};
  const watches: OpenWatch[] = [];
  const storage = new Proxy(inner, {
    get(target, property: keyof MemoryStorage) {
      if (property in faults) return faults[property as keyof Storage];
      if (property === "watch") {
        return (...[request, sink]: Parameters<Storage["watch"]>) => {
          const handle = target.watch(request, sink);
          const fail = () => {
            handle.cancel();
            sink.onClosed(new StorageError("Compacted", "planted", { compactRevision: 1 }));
          };
          watches.push({ fail });
          return handle;
        };
      }
      const value = target[property] as unknown;
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  return { storage, faults, watches };
}
