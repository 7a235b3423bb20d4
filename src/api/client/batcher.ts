/**
 * Sends all writes of one turn of the event loop as one request to an API server in the same process. Bodies are passed
 * as objects, and each write gets its response as soon as it is ready.
 *
 *   write ──► gathering ──end of the turn──► POST …/batch ──► each promise by itself
 */
import { ApiError } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import type { RequestMetrics } from "./metrics.ts";

/** Returns the response body. Throws ApiError if the response is a Status. */
export type SendJson = <R>(method: string, path: string, body: unknown, contentType?: string) => Promise<R>;

/** Items are passed as objects, not JSON. Do not mutate them until the response arrives. */
export type SendBatch = (path: string, body: { readonly items: readonly object[] }) => Promise<BatchResponse>;

export interface BatchResponse {
  readonly items: readonly Promise<{ readonly code: number; readonly body: unknown }>[];
}

interface Item {
  readonly method: string;
  readonly path: string;
  readonly contentType: string | undefined;
  readonly body: unknown;
}

interface Waiting {
  readonly item: Item;
  readonly resolve: (answer: never) => void;
  readonly reject: (error: unknown) => void;
}

/** The server accepts more, but a large batch would delay other clients' requests. */
const itemsMax = 250;
const path = "/apis/kubun.dev/v1alpha1/batch";

/** Calls back once, at the end of this turn of the event loop. */
export type ScheduleFlush = (callback: () => void) => void;

export function createBatchingSender(send: SendBatch, afterTurn: ScheduleFlush, metrics?: RequestMetrics): SendJson {
  let waiting: Waiting[] = [];

  function flush(): void {
    const all = waiting;
    waiting = [];
    for (let start = 0; start < all.length; start += itemsMax) void deliver(all.slice(start, start + itemsMax));
  }

  async function deliver(batch: readonly Waiting[]): Promise<void> {
    const count = metrics?.begin();
    try {
      const { items } = await send(path, { items: batch.map(({ item }) => item) });
      for (const [index, { item, resolve, reject }] of batch.entries()) {
        items[index]!.then(({ code, body }) => {
          count?.(item.method, code);
          if (body === null) reject(new Error("the write succeeded, but its batch response was too large to return"));
          else if (code < 400) resolve(body as never);
          else reject(new ApiError({ ...(body as Status), code }));
        }, reject);
      }
    } catch (error) {
      for (const { item, reject } of batch) {
        count?.(item.method, error instanceof ApiError ? error.code : 0);
        reject(error);
      }
    }
  }

  return (method, path, body, contentType) =>
    new Promise((resolve, reject) => {
      if (waiting.length === 0) afterTurn(flush);
      waiting.push({ item: { method, path, contentType, body }, resolve, reject });
    });
}
