/** Watches a single object, for commands that wait for a condition. */
import type { ObjectName, ResourceReference } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import type { Session } from "./session.ts";

/**
 * Yields the object's current state and then each change, or undefined while it does not exist. Restarts the watch when
 * the server closes it, and returns when `signal` aborts.
 */
export async function* watchObjectState<T extends KubeObject>(
  session: Session,
  resource: ResourceReference<T>,
  name: ObjectName,
  signal: AbortSignal,
): AsyncGenerator<T | undefined> {
  const scope = name.namespace ? { namespace: name.namespace } : {};
  const fieldSelector = `metadata.name=${name.name}`;
  while (!signal.aborted) {
    const list = await session.client.list(resource, { ...scope, fieldSelector });
    yield list.items[0];
    const resourceVersion = list.metadata.resourceVersion ?? "";
    try {
      const events = session.client.watch(resource, { ...scope, fieldSelector, resourceVersion, signal });
      for await (const event of events) yield event.type === "DELETED" ? undefined : event.object;
    } catch (error) {
      if (!isReason(error, "Expired", "Gone")) throw error;
    }
  }
}

/** Adds an optional timeout to a signal. */
export function withOptionalTimeout(signal: AbortSignal, timeoutMs: number | undefined): AbortSignal {
  return timeoutMs === undefined ? signal : AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
}
