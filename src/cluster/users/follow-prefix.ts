import type { Cancel, World } from "#lib/base/index.ts";
import type { Storage, StorageEvent } from "#store/mvcc/index.ts";

/** `prefix` ends with a slash. */
export const prefixRangeOf = (prefix: string) => ({ key: prefix, rangeEnd: `${prefix.slice(0, -1)}0` });

const retryMs = 500;

/**
 * Lists and watches the keys below `prefix` in the local replica. Whenever the watch breaks or `onEvents` throws, it
 * lists them again. Resolves after the first list, and rejects if that fails.
 *
 * @param onEvents receives a list as `put` events, with `isList` set
 */
export async function listAndWatchPrefix(
  { world, storage }: { readonly world: Pick<World, "clock" | "log">; readonly storage: Storage },
  prefix: string,
  onEvents: (events: readonly StorageEvent[], isList: boolean) => void,
): Promise<Cancel> {
  let isStopped = false;
  let cancel: Cancel = () => undefined;
  const retry = (error: unknown): void => {
    cancel();
    if (isStopped) return;
    world.log.debug("restarting a watch of the store", { prefix, error });
    cancel = world.clock.after(retryMs, () => void listAndWatch().catch(retry));
  };
  const deliver = (events: readonly StorageEvent[]): void => {
    try {
      onEvents(events, false);
    } catch (error) {
      retry(error);
    }
  };
  const listAndWatch = async (): Promise<void> => {
    const { kvs, revision } = await storage.range({ ...prefixRangeOf(prefix), serializable: true });
    if (isStopped) return;
    onEvents(
      kvs.map((kv) => ({ type: "put", kv })),
      true,
    );
    const watch = storage.watch(
      { ...prefixRangeOf(prefix), startRevision: revision + 1 },
      { onEvents: deliver, onClosed: retry },
    );
    cancel = () => watch.cancel();
  };
  await listAndWatch();
  return () => {
    isStopped = true;
    cancel();
  };
}
