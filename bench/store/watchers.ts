/**
 * Measures watch event throughput and latency. The watches share one Watch stream, and the client only counts events,
 * so that the server is the bottleneck.
 */
import { connectGrpc } from "#lib/grpc/index.ts";
import type { ClientMethod, MessageType } from "#lib/grpc/index.ts";
import { WireWatchRequest } from "#store/etcd/messages.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { world } from "./clusters.ts";
import { percentile } from "./results.ts";
import type { StoreBenchResults } from "./results.ts";
import { putBenchKey, repeatConcurrently } from "./load.ts";

/** Target number of events per run. `putsMax` caps the puts that produce them. */
const deliveries = 3_000_000;
const putsMax = 20_000;
const writers = 64;
const lagPuts = 1_000;

export async function measureWatches(
  storage: Storage,
  { endpoint, watchers }: { readonly endpoint: string; readonly watchers: readonly number[] },
): Promise<StoreBenchResults> {
  const results: Record<string, number> = {};
  for (const count of watchers) {
    results[`watch${count}DeliveriesPerSecond`] = Math.round(await fanOut(storage, endpoint, count));
  }
  return watchers.length === 0 ? results : { ...results, ...(await measureLag(storage)) };
}

async function fanOut(storage: Storage, endpoint: string, count: number): Promise<number> {
  const puts = Math.min(putsMax, Math.ceil(deliveries / count));
  const watchers = await startWatchers(endpoint, count);
  const delivered = watchers.delivered(puts * count);
  let next = 0;
  const start = performance.now();
  await repeatConcurrently(writers, () => (next < puts ? putBenchKey(storage, next++) : undefined));
  await delivered;
  const seconds = (performance.now() - start) / 1_000;
  watchers.close();
  return (puts * count) / seconds;
}

/** Time from a put to its event, without other load. */
async function measureLag(storage: Storage): Promise<StoreBenchResults> {
  const lags: number[] = [];
  let onEvent: () => void = () => {};
  const handle = storage.watch(
    { key: "bench/", rangeEnd: "bench0" },
    { onEvents: () => onEvent(), onClosed: () => {} },
  );
  await storage.range({ key: "bench/" });
  for (let i = 0; i < lagPuts; i++) {
    const arrived = new Promise<number>((resolve) => (onEvent = () => resolve(performance.now())));
    const sent = performance.now();
    await putBenchKey(storage, i);
    lags.push((await arrived) - sent);
  }
  handle.cancel();
  return { putToEventP50Ms: percentile(lags, 0.5), putToEventP99Ms: percentile(lags, 0.99) };
}

/** Decodes a response as its event count, or -1 for the empty response that confirms a watch. */
const EventCount: MessageType<number> = {
  decode(bytes) {
    let count = 0;
    for (let at = 0; at < bytes.length;) {
      const tag = bytes[at++]!;
      let length = 0;
      for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
        byte = bytes[at++]!;
        length += (byte & 0x7f) * 2 ** shift;
      }
      if ((tag & 7) === 2) at += length;
      if (tag === eventsTag) count++;
    }
    return count || -1;
  },
  encode() {
    throw new Error("answers come from the server");
  },
};
const eventsTag = (11 << 3) | 2;

const watchMethod: ClientMethod<WireWatchRequest, number> = {
  path: "/etcdserverpb.Watch/Watch",
  request: WireWatchRequest,
  response: EventCount,
};

interface Watchers {
  /** Waits until all watches together have received `count` events. */
  delivered(count: number): Promise<void>;
  close(): void;
}

/** Starts `count` watches, and waits until the server has confirmed them. */
async function startWatchers(endpoint: string, count: number): Promise<Watchers> {
  const { hostname, port } = new URL(endpoint);
  const connection = await connectGrpc({ world, hostname, port: Number(port), tls: undefined, onClosed: () => {} });
  const created = Promise.withResolvers<void>();
  const all = Promise.withResolvers<void>();
  let waiting = count;
  let events = 0;
  let wanted = Number.POSITIVE_INFINITY;
  const call = connection.call(watchMethod, {
    onMessage: (delivered) => {
      if (delivered > 0) events += delivered;
      else if (--waiting === 0) created.resolve();
      if (events >= wanted) all.resolve();
    },
    onEnd: (error) => all.reject(error ?? new Error("the server ended the watches")),
  });
  for (let i = 0; i < count; i++) call.send({ create: { key: "bench/", rangeEnd: "bench0" } });
  await created.promise;
  return {
    delivered: (number) => {
      wanted = number;
      return events >= wanted ? Promise.resolve() : all.promise;
    },
    close: () => connection.close(),
  };
}
