/**
 * Plans how keys are distributed to all servers and when they are used:
 *
 * ```
 * generated ──added to the ring──► sent to all servers ──► encrypts new values ──► encrypts all values
 *           ──a newer key takes over──► unused ──► retired
 * ```
 *
 * Each step is derived from the state in the store, so a crash between two steps loses nothing.
 */
import { formatVersions } from "#lib/base/index.ts";
import { type EncryptionRecords, keyTransferId, type KeyRingRecord, type ServerKeyRecord } from "./key-records.ts";

export interface ServerKeyState {
  readonly records: EncryptionRecords;
  /** Names of all servers in the cluster. */
  readonly servers: readonly string[];
  /** This server. Its keys may differ from those in its stored record. */
  readonly own: ServerKeyRecord & { readonly name: string };
}

export interface ServerKeySteps {
  /** Keys to receive from the store. */
  readonly accept: readonly string[];
  /** Keys to write to the store, each addressed to one other server. */
  readonly offer: readonly { readonly key: string; readonly server: string; readonly to: string }[];
  /** Keys to delete. */
  readonly drop: readonly string[];
  /** Whether this server's stored record differs from its current keys and settings. */
  readonly isRecordStale: boolean;
}

/** Plans the steps that every server takes, whether or not it is the leader. */
export function planServerKeySteps({ records, servers, own }: ServerKeyState): ServerKeySteps {
  const { ring, handovers } = records;
  const names = ring?.keys.map(({ name }) => name) ?? [];
  const isOffered = (key: string, server: string, to: string) => handovers.get(keyTransferId(server, key))?.to === to;
  const others = servers.flatMap((server) => {
    const record = records.servers.get(server);
    return server === own.name || record?.secretName !== own.secretName ? [] : [{ server, record }];
  });
  const recorded = records.servers.get(own.name);
  return {
    accept: names.filter((key) => !own.keys.includes(key) && isOffered(key, own.name, own.publicKey)),
    offer: others.flatMap(({ server, record: { keys, publicKey: to } }) =>
      names
        .filter((key) => own.keys.includes(key) && !keys.includes(key) && !isOffered(key, server, to))
        .map((key) => ({ key, server, to })),
    ),
    drop: own.keys.filter((name) => ring?.retired?.includes(name)),
    isRecordStale:
      recorded?.publicKey !== own.publicKey ||
      recorded.secretName !== own.secretName ||
      recorded.writeConfiguration !== own.writeConfiguration ||
      recorded.keys.join() !== own.keys.join(),
  };
}

/** Returns the servers with a different write configuration, because they use the previous key or other settings. */
export function serversWithDifferentConfig(
  writeConfiguration: string,
  records: EncryptionRecords,
  servers: readonly string[],
): readonly string[] {
  return servers.filter((name) => records.servers.get(name)?.writeConfiguration !== writeConfiguration);
}

/** Returns the servers that have not reported having the key. */
export function serversMissingKey(
  records: EncryptionRecords,
  servers: readonly string[],
  key: string,
): readonly string[] {
  return servers.filter((name) => !records.servers.get(name)?.keys.includes(key));
}

export type KeyRotationStep =
  | { readonly type: "makeKey" }
  | { readonly type: "change"; readonly ring: KeyRingRecord }
  | { readonly type: "forgetHandovers"; readonly ids: readonly string[] }
  /** Re-encrypt every value that does not match the current write configuration. */
  | { readonly type: "rewrite" }
  /** Nothing is due before `untilMs`. */
  | { readonly type: "wait"; readonly untilMs: number };

export interface LeaderKeyState extends ServerKeyState {
  readonly nowMs: number;
  readonly writeConfiguration: string;
  /** How long to retain keys that only old versions of objects need. */
  readonly keepMs: number;
}

/** Plans the leader's next step. */
export function planKeyRotation(view: LeaderKeyState): KeyRotationStep {
  const { records, servers, own, nowMs, writeConfiguration, keepMs } = view;
  const { ring } = records;
  const newest = ring?.keys.at(-1)?.name;
  if (ring === undefined || newest === undefined || isLost(view, newest)) {
    const known = [...(ring?.keys.map(({ name }) => name) ?? []), ...(ring?.retired ?? [])];
    const unused = own.keys.findLast((name) => !known.includes(name));
    if (unused === undefined) return { type: "makeKey" };
    const keys = [...(ring?.keys ?? []), { name: unused, createdMs: nowMs }];
    return { type: "change", ring: { ...(ring ?? { format: formatVersions.keyRing.writes }), keys } };
  }
  const isComplete = serversMissingKey(records, servers, newest).length === 0;
  if (ring.writeKey !== newest && isComplete) return { type: "change", ring: { ...ring, writeKey: newest } };
  const done = doneHandovers(view);
  if (done.length > 0) return { type: "forgetHandovers", ids: done };
  // A server without the new key or settings could write stale values that the leader's scan would miss.
  if (serversWithDifferentConfig(writeConfiguration, records, servers).length > 0) {
    if (!ring.settled?.writeConfiguration) return { type: "wait", untilMs: Number.POSITIVE_INFINITY };
    return { type: "change", ring: { ...ring, settled: { ...ring.settled, writeConfiguration: "" } } };
  }
  // If a key was imported on another server, wait until this server has received it. Without that key, the values that
  // it encrypts would count as unreadable.
  const isAwaited = ring.keys.some(({ name }) => !own.keys.includes(name) && isOnOtherServer(view, name));
  if (isAwaited) return { type: "wait", untilMs: Number.POSITIVE_INFINITY };
  if (ring.settled?.writeConfiguration !== writeConfiguration) return { type: "rewrite" };
  const isOld = ring.keys.length > 1 && ring.writeKey === newest;
  if (!isOld) return { type: "wait", untilMs: Number.POSITIVE_INFINITY };
  const untilMs = ring.settled.timeMs + keepMs;
  return untilMs > nowMs ? { type: "wait", untilMs } : { type: "rewrite" };
}

/**
 * Reports whether no server has the key, as after a restore without keys or the loss of the only server that had it.
 */
function isLost({ records, servers, own }: ServerKeyState, key: string): boolean {
  if (own.keys.includes(key)) return false;
  return servers.every((name) => name === own.name || records.servers.get(name)?.keys.includes(key) === false);
}

function isOnOtherServer({ records, servers, own }: ServerKeyState, key: string): boolean {
  return servers.some((name) => name !== own.name && records.servers.get(name)?.keys.includes(key));
}

/**
 * Returns the handovers (store records that carry a key to one server) that are no longer needed, because the key has
 * arrived or the server has left.
 */
function doneHandovers({ records, servers }: ServerKeyState): readonly string[] {
  const awaited = new Set(
    servers.flatMap((server) => {
      const { keys = [] } = records.servers.get(server) ?? {};
      const missing = records.ring?.keys.filter(({ name }) => !keys.includes(name)) ?? [];
      return missing.map(({ name }) => keyTransferId(server, name));
    }),
  );
  return [...records.handovers.keys()].filter((id) => !awaited.has(id));
}

/**
 * Returns the ring with the imported keys `names` added for decryption only. Clears `settled`, so that all values are
 * scanned again.
 */
export function withImportedKeys(
  ring: KeyRingRecord | undefined,
  names: readonly string[],
  nowMs: number,
): KeyRingRecord | undefined {
  if (ring === undefined) return undefined;
  const { settled: _, ...others } = ring;
  const unknown = names.filter((name) => !ring.keys.some((key) => key.name === name));
  return {
    ...others,
    keys: [...unknown.map((name) => ({ name, createdMs: nowMs })), ...ring.keys],
    retired: (ring.retired ?? []).filter((name) => !names.includes(name)),
  };
}

/** Maximum number of retired key names to keep for servers that are offline. */
const retiredMax = 100;

/**
 * Returns the ring after a full scan. Keys older than the write key are retired once no value has needed them for
 * `keepMs`; until then, in-flight writes and the history may still use them. A key newer than the write key belongs to
 * a rotation that has not taken effect yet.
 */
export function keyRingAfterReencryption(
  ring: KeyRingRecord,
  found: {
    readonly writeConfiguration: string;
    readonly nowMs: number;
    readonly keepMs: number;
    /** Number of re-encrypted values. Their previous versions are now in the history. */
    readonly rewritten: number;
    readonly unreadable: readonly string[];
    readonly usedKeys: ReadonlySet<string>;
  },
): KeyRingRecord {
  const { writeConfiguration, nowMs, keepMs, rewritten, unreadable, usedKeys } = found;
  const settled = { writeConfiguration, timeMs: nowMs, unreadable };
  const isFirst = ring.settled?.writeConfiguration !== writeConfiguration;
  if (isFirst || rewritten > 0 || nowMs - ring.settled.timeMs < keepMs) return { ...ring, settled };
  const names = ring.keys.map(({ name }) => name);
  const older = ring.writeKey === undefined ? [] : names.slice(0, names.indexOf(ring.writeKey));
  const retired = older.filter((name) => !usedKeys.has(name));
  return {
    ...ring,
    settled,
    keys: ring.keys.filter(({ name }) => !retired.includes(name)),
    retired: [...(ring.retired ?? []), ...retired].slice(-retiredMax),
  };
}
