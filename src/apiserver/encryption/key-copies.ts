/**
 * Tracks the keys that cluster snapshots need, and that exist only on the servers. A snapshot never contains a key.
 * Each key has a record under its name, whose value is a `KeyState`.
 */
import type { Op, Storage } from "#store/mvcc/index.ts";
import { keyFingerprint } from "./ciphers.ts";
import { encryptionPrefix } from "./key-records.ts";
import { KeyRing } from "./key-ring.ts";

type KeyState = "needed" | "copied";

const prefix = `${encryptionPrefix}copies/`;
const prefixEnd = `${encryptionPrefix}copies0`;
const pageKeys = 500;
/** The limit of an external etcd is 128. */
const operationsMax = 100;

const putState = (name: string, state: KeyState): Op => ({
  type: "put",
  key: prefix + name,
  value: new TextEncoder().encode(state),
});

/** Records that a snapshot needs the keys that now encrypt Secrets. */
export async function recordKeysNeeded(storage: Storage): Promise<void> {
  const names = new Set<string | undefined>();
  for (let key = "/registry/secrets/", more = true; more;) {
    const page = await storage.range({ key, rangeEnd: "/registry/secrets0", limit: pageKeys, serializable: true });
    for (const { value } of page.kvs) names.add(KeyRing.keyOf(value));
    key = `${page.kvs.at(-1)?.key}\0`;
    ({ more } = page);
  }
  const known = await readStates(storage);
  for (const name of names) {
    if (name === undefined || known.has(name)) continue;
    const compare = [{ key: prefix + name, target: "modRevision", result: "=", value: 0 } as const];
    await storage.txn({ compare, success: [putState(name, "needed")], failure: [] });
  }
}

/** Records that the keys exist outside the servers' data directories. */
export const recordKeysCopied = (storage: Storage, seeds: readonly Uint8Array[]): Promise<void> =>
  markCopied(
    storage,
    seeds.map((seed) => keyFingerprint(seed)),
  );

/**
 * Like `recordKeysCopied`, for all the keys of a server. Returns the names of the needed keys that it lacks, which are
 * then no longer reported, because they may be lost for good.
 */
export async function recordKeysExported(storage: Storage, seeds: readonly Uint8Array[]): Promise<readonly string[]> {
  await recordKeysCopied(storage, seeds);
  const lacking = await keysWithoutCopy(storage);
  await markCopied(storage, lacking);
  return lacking;
}

/** Returns the names of the keys that a snapshot needs, and that have no copy. Does not require a quorum. */
export async function keysWithoutCopy(storage: Storage): Promise<readonly string[]> {
  return [...(await readStates(storage))].flatMap(([name, state]) => (state === "needed" ? name : []));
}

async function markCopied(storage: Storage, names: readonly string[]): Promise<void> {
  const known = await readStates(storage);
  const puts = [...new Set(names)].flatMap((name) => (known.get(name) === "copied" ? [] : putState(name, "copied")));
  while (puts.length > 0) await storage.txn({ compare: [], success: puts.splice(0, operationsMax), failure: [] });
}

async function readStates(storage: Storage): Promise<ReadonlyMap<string, string>> {
  const { kvs } = await storage.range({ key: prefix, rangeEnd: prefixEnd, serializable: true });
  return new Map(kvs.map(({ key, value }) => [key.slice(prefix.length), new TextDecoder().decode(value)]));
}
