/** Request mirroring: sends copies of requests to another Service without affecting the client. */
import type { SharedSlots, World } from "#lib/base/index.ts";
import type { BodyEvents, BodyWriter, Header, RequestHead, UpstreamServer } from "#lib/http/index.ts";
import type { Upstream } from "../exchange.ts";

/** Timeout for a mirrored request. */
const copyMsMax = 60_000;
/**
 * Mirrored requests have their own limit, because they can outlive the original request and escape the client's limits.
 */
export const mirroredRequestsMax = 2_000;

export interface MirrorRequestOptions {
  readonly world: Pick<World, "clock">;
  readonly upstream: Pick<Upstream, "request">;
  readonly server: UpstreamServer;
  /** Shared by all copies in a proxy. */
  readonly slots: SharedSlots;
  /** The route's namespace. */
  readonly namespace: string;
}

/** Sends the request head, and discards the response. Returns undefined if too many copies are running. */
export function startMirrorRequest(
  head: RequestHead,
  { world, upstream, server, slots, namespace }: MirrorRequestOptions,
): BodyWriter | undefined {
  if (!slots.take(namespace)) return undefined;
  let isRunning = true;
  const finish = (): void => {
    if (isRunning) slots.giveBack(namespace);
    isRunning = false;
    cancel();
  };
  const abort = (): void => {
    finish();
    writer.abort();
  };
  const writer: BodyWriter = upstream.request(server, head, {
    onResponse: ({ hasBody }) => (hasBody ? undefined : finish()),
    onData: ({ length }) => writer.consume(length),
    onEnd: finish,
    onAborted: finish,
    onDrained: () => undefined,
  });
  const cancel = world.clock.after(copyMsMax, abort);
  return {
    write: (bytes) => writer.write(bytes),
    end: (trailers) => writer.end(trailers),
    consume: (bytes) => writer.consume(bytes),
    abort,
    get isFull() {
      return writer.isFull;
    },
  };
}

/** Tees the request body to the exchange and the copies. A copy that cannot keep up is aborted. */
export function teeToMirrors(exchange: BodyEvents, writers: readonly BodyWriter[]): BodyEvents {
  let copies = writers;
  return {
    onData(bytes) {
      const sound = copies.filter(({ isFull }) => !isFull);
      for (const copy of copies) if (copy.isFull) copy.abort();
      for (const copy of sound) copy.write(bytes);
      copies = sound;
      exchange.onData(bytes);
    },
    onEnd(trailers: readonly Header[]) {
      for (const copy of copies) copy.end();
      exchange.onEnd(trailers);
    },
    onDrained: () => exchange.onDrained(),
    onAborted(reason) {
      for (const copy of copies) copy.abort();
      exchange.onAborted(reason);
    },
  };
}
