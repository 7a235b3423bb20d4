/**
 * A `Storage` that encrypts on write and decrypts on read. The API server accesses the store only through it, so its
 * components see plaintext, while the Raft log, snapshots, history, backups, the etcd API and an external etcd see only
 * ciphertext. Values of other resources pass through at the cost of checking their first byte.
 */
import { internalError } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import type {
  KeyValue,
  Op,
  OpResponse,
  History,
  RangeResponse,
  Storage,
  StorageEvent,
  TxnRequest,
  TxnResponse,
  WatchSink,
} from "#store/mvcc/index.ts";
import type { ResourceTransformers } from "./resource-transformers.ts";
import { unreadableValue } from "./unreadable.ts";

export interface EncryptedStorageOptions {
  readonly world: Pick<World, "clock">;
  readonly storage: Storage;
  /** Called for each value, because the rules can change. */
  readonly transformers: () => ResourceTransformers;
}

/** Values decrypted between yields to the event loop, which takes about 2 ms. */
const sliceValues = 256;
/** How long watch events wait for a key fetch. After that, the value counts as unreadable until it is reread. */
const fetchMsMax = 500;

type Value = Pick<KeyValue, "key" | "value">;

export function encryptedStorage({ world, storage, transformers }: EncryptedStorageOptions): Storage {
  const codec = new ValueCodec(world, transformers);
  return {
    get revision() {
      return storage.revision;
    },
    async range(request) {
      return codec.readRange(await storage.range(request));
    },
    async txn(request) {
      return codec.readTxn(await storage.txn(codec.writeTxn(request)));
    },
    watch: (request, sink) => watchDecrypted(codec, sink, (inner) => storage.watch(request, inner)),
    leaseGrant: (request) => storage.leaseGrant(request),
    leaseKeepAlive: (id) => storage.leaseKeepAlive(id),
    leaseRevoke: (id) => storage.leaseRevoke(id),
    compact: (revision) => storage.compact(revision),
  };
}

/** Decrypts the history, which records values exactly as they are stored. */
export function encryptedHistory(
  { world, transformers }: Omit<EncryptedStorageOptions, "storage">,
  history: History,
): History {
  const codec = new ValueCodec(world, transformers);
  return {
    keeps: (key) => history.keeps(key),
    resolve: (at) => history.resolve(at),
    async range(request) {
      const response = await history.range(request);
      return { ...response, kvs: await codec.readAll(response.kvs) };
    },
    async versions(request) {
      const { key } = request;
      const found = await history.versions(request);
      const values = await codec.readAll(found.map(({ value }) => ({ key, value: value ?? new Uint8Array(0) })));
      return found.map((version, i) => (version.value === undefined ? version : { ...version, ...values[i] }));
    },
  };
}

class ValueCodec {
  readonly #clock: World["clock"];
  readonly #transformers: () => ResourceTransformers;

  constructor({ clock }: Pick<World, "clock">, transformers: () => ResourceTransformers) {
    this.#clock = clock;
    this.#transformers = transformers;
  }

  writeTxn(request: TxnRequest): TxnRequest {
    const success = this.#writeOps(request.success);
    const failure = this.#writeOps(request.failure);
    return success === request.success && failure === request.failure ? request : { ...request, success, failure };
  }

  /** Returns the same array if nothing has to be encrypted. */
  #writeOps(ops: readonly Op[]): readonly Op[] {
    let written: Op[] | undefined;
    for (const [i, op] of ops.entries()) {
      const next = this.#writeOp(op);
      if (next !== op) (written ??= [...ops])[i] = next;
    }
    return written ?? ops;
  }

  #writeOp(op: Op): Op {
    if (op.type === "txn") {
      const next = this.writeTxn(op);
      return next === op ? op : { type: "txn", ...next };
    }
    if (op.type !== "put" || op.ignoreValue) return op;
    const [writer] = this.#transformers().of(op.key) ?? [];
    if (writer === undefined) return op;
    try {
      return { ...op, value: writer.encrypt(op.value, op.key) };
    } catch (error) {
      throw internalError(error);
    }
  }

  async readTxn(response: TxnResponse): Promise<TxnResponse> {
    return response.responses.some(hasValues)
      ? { ...response, responses: await Promise.all(response.responses.map((each) => this.#readOp(each))) }
      : response;
  }

  async #readOp(response: OpResponse): Promise<OpResponse> {
    switch (response.type) {
      case "range":
        return { type: "range", ...(await this.readRange(response)) };
      case "put":
        return response.prevKv ? { ...response, prevKv: await this.#read(response.prevKv) } : response;
      case "delete":
        return { ...response, prevKvs: await this.readAll(response.prevKvs) };
      case "txn":
        return { type: "txn", ...(await this.readTxn(response)) };
    }
  }

  async readRange(response: RangeResponse): Promise<RangeResponse> {
    const kvs = await this.readAll(response.kvs);
    return kvs === response.kvs ? response : { ...response, kvs };
  }

  /** Returns the same array if nothing was encrypted. Missing keys are fetched concurrently. */
  async readAll<KV extends Value>(kvs: readonly KV[]): Promise<readonly KV[]> {
    let read: KV[] | undefined;
    const fetched: Promise<void>[] = [];
    let count = 0;
    for (const [i, kv] of kvs.entries()) {
      const next = this.decrypt(kv);
      if (next === kv) continue;
      const all = (read ??= [...kvs]);
      if (next instanceof Promise)
        fetched.push(
          next.then((found) => {
            all[i] = found;
          }),
        );
      else all[i] = next;
      if (++count % sliceValues === 0) await new Promise<void>((resolve) => void this.#clock.after(0, resolve));
    }
    if (fetched.length > 0) await Promise.all(fetched);
    return read ?? kvs;
  }

  async #read<KV extends Value>(kv: KV): Promise<KV> {
    return this.decrypt(kv);
  }

  /** Never throws or rejects: see `unreadable.ts`. */
  decrypt<KV extends Value>(kv: KV): KV | Promise<KV> {
    const { key, value } = kv;
    const transformers = this.#transformers();
    if (transformers.isPlain(value, key)) return kv;
    const unreadable = (error: unknown): KV => ({ ...kv, value: unreadableValue(error) });
    try {
      const plain = transformers.decrypt(value, key);
      if (!(plain instanceof Promise)) return { ...kv, value: plain };
      return plain.then((found) => ({ ...kv, value: found }), unreadable);
    } catch (error) {
      return unreadable(error);
    }
  }

  arePlain(events: readonly StorageEvent[]): boolean {
    const transformers = this.#transformers();
    const isPlain = ({ value, key }: Value): boolean => transformers.isPlain(value, key);
    return events.every(({ kv, prevKv }) => isPlain(kv) && (prevKv === undefined || isPlain(prevKv)));
  }

  /** Like `decrypt`, with a timeout. */
  decryptSoon(event: StorageEvent): StorageEvent | Promise<StorageEvent> {
    const kv = event.type === "put" ? this.decrypt(event.kv) : event.kv;
    const prevKv = event.prevKv && this.decrypt(event.prevKv);
    if (kv === event.kv && prevKv === event.prevKv) return event;
    if (!(kv instanceof Promise) && !(prevKv instanceof Promise)) {
      return { ...event, kv, ...(prevKv ? { prevKv } : {}) };
    }
    const before = async () => (prevKv ? { prevKv: await this.#within(event.prevKv, prevKv) } : {});
    return Promise.all([this.#within(event.kv, kv), before()]).then(([now, was]) => ({ ...event, kv: now, ...was }));
  }

  async #within(kv: KeyValue, decrypted: KeyValue | Promise<KeyValue>): Promise<KeyValue> {
    const { promise, resolve } = Promise.withResolvers<KeyValue>();
    const late = new Error("its key is still being fetched; try again");
    const cancel = this.#clock.after(fetchMsMax, () => resolve({ ...kv, value: unreadableValue(late) }));
    return Promise.race([decrypted, promise]).finally(cancel);
  }
}

function hasValues(response: OpResponse): boolean {
  switch (response.type) {
    case "range":
      return response.kvs.length > 0;
    case "put":
      return response.prevKv !== undefined;
    case "delete":
      return response.prevKvs.length > 0;
    case "txn":
      return response.responses.some(hasValues);
  }
}

/**
 * Preserves event order. While a key is being fetched, its event and all later events wait. Otherwise events are
 * forwarded synchronously.
 */
function watchDecrypted(
  codec: ValueCodec,
  sink: WatchSink,
  open: (sink: WatchSink) => ReturnType<Storage["watch"]>,
): ReturnType<Storage["watch"]> {
  let isCancelled = false;
  let waiting: (() => Promise<void> | void)[] | undefined;
  const drain = async (first: Promise<void>): Promise<void> => {
    await first;
    for (let next = waiting?.shift(); next !== undefined; next = waiting?.shift()) await next();
    waiting = undefined;
  };
  const run = (step: () => Promise<void> | void): void => {
    if (waiting !== undefined) return void waiting.push(step);
    const pending = step();
    if (!(pending instanceof Promise)) return;
    waiting = [];
    void drain(pending);
  };
  const deliver = (pass: () => void): void => {
    if (!isCancelled) pass();
  };
  const handle = open({
    onEvents: (events, revision) =>
      run(() => {
        if (codec.arePlain(events)) return deliver(() => sink.onEvents(events, revision));
        const read = events.map((event) => codec.decryptSoon(event));
        if (!read.some((each) => each instanceof Promise)) {
          return deliver(() => sink.onEvents(read as StorageEvent[], revision));
        }
        return Promise.all(read).then((all) => deliver(() => sink.onEvents(all, revision)));
      }),
    ...(sink.onProgress
      ? { onProgress: (revision: number) => run(() => deliver(() => sink.onProgress!(revision))) }
      : {}),
    onClosed: (reason) => run(() => deliver(() => sink.onClosed(reason))),
  });
  return {
    cancel() {
      isCancelled = true;
      handle.cancel();
    },
  };
}
