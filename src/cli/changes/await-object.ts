/** Polls an object until the cluster has finished working on it, tolerating leader changes and server restarts. */
import { type Client, undefinedIfNotFound, type ResourceReference } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import { sleep } from "#lib/base/index.ts";
import { oneLine } from "../output/text.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";

export interface AwaitObjectOptions<T> {
  readonly activity: string;
  readonly isDone: (object: T) => boolean;
  readonly progressOf?: (object: T) => string | undefined;
  /** The first warning is printed, even without a terminal. */
  readonly warningOf?: (object: T) => string | undefined;
}

const pollMs = 200;
const outageMsMax = 60_000;

/** Returns the object once it is done, or undefined if it was deleted. */
export function awaitObject<T extends KubeObject>(
  io: Io,
  client: Client,
  resource: ResourceReference<T>,
  { metadata: { name = "", uid } }: T,
  { activity, isDone, progressOf, warningOf }: AwaitObjectOptions<T>,
): Promise<T | undefined> {
  return withProgress(io, activity, async ({ update, error: print }) => {
    let hasWarned = false;
    for (let answeredMs = performance.now(); ; await sleep(io.clock, pollMs)) {
      try {
        const object = await undefinedIfNotFound(client.get(resource, { name }));
        if (object === undefined || object.metadata.uid !== uid) return undefined;
        if (isDone(object)) return object;
        answeredMs = performance.now();
        const warning: string | undefined = hasWarned ? undefined : warningOf?.(object);
        if (warning) print(`Warning: ${warning}\n`);
        hasWarned ||= Boolean(warning);
        update([activity, oneLine(progressOf?.(object) ?? "")].filter(Boolean).join(": "));
      } catch (error) {
        if (io.signal.aborted || isReason(error, "Forbidden") || performance.now() - answeredMs > outageMsMax)
          throw error;
      }
    }
  });
}
