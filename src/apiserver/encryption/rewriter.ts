/**
 * Re-encrypts every value that is not stored as the settings require, after a settings change or a key rotation. As
 * with upstream's storage migration, the object is unchanged but gets a new resourceVersion. A value that changes
 * concurrently is skipped, because its writer has encrypted it.
 */
import type { World } from "#lib/base/index.ts";
import {
  type KeyValue,
  type LeaderKey,
  type Storage,
  StorageError,
  txnAsLeader,
  type TxnRequest,
} from "#store/mvcc/index.ts";
import { KeyRing } from "./key-ring.ts";
import type { ResourceTransformers } from "./resource-transformers.ts";

export interface ReencryptionOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** The underlying store, not the encrypted view. */
  readonly storage: Storage;
  readonly transformers: () => ResourceTransformers;
  readonly leaderKey: LeaderKey;
  /** Checked between pages. */
  readonly isStopped: () => boolean;
  readonly onProgress: (progress: ReencryptionProgress) => void;
}

export interface ReencryptionProgress {
  readonly seen: number;
  readonly rewritten: number;
}

export interface ReencryptionScanResult extends ReencryptionProgress {
  /** Store keys of the first values that cannot be decrypted. */
  readonly unreadable: readonly string[];
  /** Names of the cluster's own keys that values still need. */
  readonly usedKeys: ReadonlySet<string>;
}

const prefix = "/registry/";
const prefixEnd = "/registry0";
const pageKeys = 500;
const writersMax = 8;
/** Pause after a page with writes, to limit the impact on clients. */
const pauseMs = 5;
const triesMax = 5;
/** Maximum number of unreadable values to report. */
const unreadableMax = 100;

/** Returns undefined if stopped. Rejects if the store fails or the leader has changed. */
export async function reencryptAll(options: ReencryptionOptions): Promise<ReencryptionScanResult | undefined> {
  const { world, storage, transformers } = options;
  const totals = { seen: 0, rewritten: 0, unreadable: [] as string[], usedKeys: new Set<string>() };
  let key = prefix;
  for (let more = true; more;) {
    if (options.isStopped()) return undefined;
    const page = await storage.range({ key, rangeEnd: prefixEnd, limit: pageKeys });
    const stale = page.kvs.filter((kv) => transformers().isStale(kv.value, kv.key));
    const queue = stale.values();
    const work = async (): Promise<void> => {
      for (const kv of queue) {
        const outcome = await rewrite(options, kv);
        if (outcome === "rewritten") totals.rewritten += 1;
        if (outcome === "unreadable" && totals.unreadable.length < unreadableMax) totals.unreadable.push(kv.key);
        if (outcome !== "unreadable" && outcome !== "busy") continue;
        const name = KeyRing.keyOf(kv.value);
        if (name !== undefined) totals.usedKeys.add(name);
      }
    };
    await Promise.all(Array.from({ length: Math.min(writersMax, stale.length) }, work));
    totals.seen += page.kvs.length;
    options.onProgress(totals);
    key = `${page.kvs.at(-1)?.key ?? key}\0`;
    ({ more } = page);
    await new Promise<void>((resolve) => void world.clock.after(stale.length > 0 ? pauseMs : 0, resolve));
  }
  return totals;
}

/**
 * `busy`: every attempt conflicted with another write. `gone`: the value was deleted or now matches the write
 * configuration.
 */
type Outcome = "rewritten" | "unreadable" | "busy" | "gone";

async function rewrite(options: ReencryptionOptions, found: KeyValue): Promise<Outcome> {
  const { world, storage, transformers, leaderKey } = options;
  const { key } = found;
  let kv: KeyValue | undefined = found;
  for (let tries = 0; tries < triesMax; tries++) {
    if (kv === undefined || !transformers().isStale(kv.value, key)) return "gone";
    let value: Uint8Array;
    try {
      value = await plainOf(transformers(), kv);
    } catch (error) {
      world.log.warn("failed to decrypt a stored value", { key, error });
      return "unreadable";
    }
    const [writer] = transformers().of(key) ?? [];
    const next = await replace(storage, { ...kv, value: writer?.encrypt(value, key) ?? value }, leaderKey);
    if (next === "replaced") return "rewritten";
    kv = next;
  }
  return "busy";
}

/** Replaces the value. If it has changed since it was read, returns the current value instead. */
async function replace(
  storage: Storage,
  { key, value, lease, modRevision }: KeyValue,
  leaderKey: LeaderKey,
): Promise<KeyValue | undefined | "replaced"> {
  const request: TxnRequest = {
    compare: [{ key, target: "modRevision", result: "=", value: modRevision }],
    success: [{ type: "put", key, value, lease }],
    failure: [{ type: "range", key }],
  };
  try {
    const { succeeded, responses } = await txnAsLeader(storage, request, leaderKey);
    if (succeeded) return "replaced";
    const [now] = responses;
    return now?.type === "range" ? now.kvs[0] : undefined;
  } catch (error) {
    // The lease expired, which deleted the value.
    if (error instanceof StorageError && error.type === "LeaseNotFound") return undefined;
    throw error;
  }
}

async function plainOf(transformers: ResourceTransformers, { key, value }: KeyValue): Promise<Uint8Array> {
  return transformers.isPlain(value, key) ? value : transformers.decrypt(value, key);
}
