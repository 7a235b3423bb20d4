/**
 * Manages the cluster's own keys on one server: persists them on disk, exchanges them with other servers through the
 * store, and keeps the ring up to date. `key-plan.ts` plans each step.
 *
 * ```
 * starting ──start──► watching ──the watch ends──► disconnected
 *                        ▲                              │
 *                        └───────── after retryMs ──────┘
 * ```
 *
 * `close` moves from any state to `closed`. A failed run is retried after `retryMs` and does not change the state.
 */
import { type Cancel, formatVersions, type World } from "#lib/base/index.ts";
import { type LeaderKey, type Op, type Storage, txnAsLeader, type WatchHandle } from "#store/mvcc/index.ts";
import { keyFingerprint, generateEncryptionKey } from "./ciphers.ts";
import { KeyExchange } from "./key-exchange.ts";
import {
  type KeyRotationStep,
  planKeyRotation,
  planServerKeySteps,
  withImportedKeys,
  type ServerKeySteps,
  type ServerKeyState,
} from "./key-plan.ts";
import {
  decodeEncryptionRecords,
  encodeEncryptionRecord,
  encryptionPrefix,
  type EncryptionRecords,
  keyTransferId,
  keyTransferStoreKey,
  type KeyTransferRecord,
  keyRingStoreKey,
  type KeyRingRecord,
  serverKeyRecordStoreKey,
} from "./key-records.ts";
import { type DataKey, KeyRing } from "./key-ring.ts";
import { coalesceRuns } from "./coalesce-runs.ts";

/** The keys on this server's disk, oldest first. `write` is durable when it returns. */
export interface KeyFile {
  read(): readonly Uint8Array[];
  write(keys: readonly Uint8Array[]): void;
}

export interface ClusterKeysOptions {
  readonly world: World;
  /** The underlying store, not the encrypted view. */
  readonly storage: Storage;
  readonly file: KeyFile;
  readonly name: string;
  /** Returns the names of all servers in the cluster. */
  readonly servers: () => Promise<readonly string[]>;
  /** A secret that all servers have and that is not in the store. */
  readonly sharedSecret: string;
}

const clusterPrefix = "/kubun/";
const clusterPrefixEnd = "/kubun0";
const retryMs = 1_000;
const writeTriesMax = 10;
const contention = "other servers are changing the keys concurrently; try again";

type State =
  | { readonly type: "starting" }
  | { readonly type: "watching"; readonly watch: WatchHandle }
  | { readonly type: "disconnected" }
  | { readonly type: "closed" };

export class ClusterKeys {
  readonly ring = new KeyRing(() => this.refresh());
  readonly #options: ClusterKeysOptions;
  readonly #writeConfiguration: () => string;
  #exchange: KeyExchange;
  #keys: readonly DataKey[];
  #records: EncryptionRecords = { ring: undefined, ringRevision: 0, servers: new Map(), handovers: new Map() };
  /** Store revision at which `#records` was read. */
  #revision = 0;
  /** Keys being imported. They stay on disk even if the ring still lists them as retired. */
  readonly #imports = new Set<readonly string[]>();
  #state: State = { type: "starting" };
  readonly #request = coalesceRuns(() => this.#run());
  #cancelRetry: Cancel | undefined;
  readonly #listeners = new Set<() => void>();

  /**
   * `writeConfiguration` returns how this server stores new values. Call `announce` when it changes for a reason other
   * than a key change.
   */
  constructor(options: ClusterKeysOptions, writeConfiguration: () => string) {
    this.#options = options;
    this.#writeConfiguration = writeConfiguration;
    this.#exchange = new KeyExchange(options.sharedSecret);
    this.#keys = options.file.read().map(named);
  }

  /**
   * Resolves when this server can encrypt, or when it can get no further without the other servers. In a single-server
   * cluster, the first key is generated here, so that no Secret is ever written unencrypted.
   */
  async start(): Promise<void> {
    await this.refresh();
    const others = (await this.#options.servers()).filter((name) => name !== this.#options.name);
    if (others.length === 0) {
      for (let tries = 0; tries < writeTriesMax; tries++) {
        await this.#reconcile();
        const view = await this.view();
        const step = planKeyRotation({ ...view, nowMs: this.#now(), writeConfiguration: "", keepMs: 0 });
        if (step.type === "rewrite" || step.type === "wait") break;
        await this.take(step, view.records, undefined);
      }
    }
    this.#follow();
    await this.#reconcile();
  }

  /** Replaces `sharedSecret`. Other servers resend any handovers in flight. */
  share(secret: string): void {
    this.#exchange = new KeyExchange(secret);
    this.#request();
  }

  /** Publishes this server's write configuration to the other servers. Does nothing before `start`. */
  announce(): void {
    if (this.#state.type === "watching") this.#request();
  }

  close(): void {
    const state = this.#state;
    this.#state = { type: "closed" };
    if (state.type === "watching") state.watch.cancel();
    this.#cancelRetry?.();
  }

  /** The records as last read. */
  get records(): EncryptionRecords {
    return this.#records;
  }

  /** Saves the keys again if the file is corrupt or lacks a key, and reports whether it did. */
  repairFile(): boolean {
    let saved: readonly string[] = [];
    try {
      saved = this.#options.file.read().map((seed) => keyFingerprint(seed));
    } catch (error) {
      this.#options.world.log.warn("failed to read the key file", { error });
    }
    if (this.#keys.every(({ name }) => saved.includes(name))) return false;
    this.#save(this.#keys);
    return true;
  }

  /** Calls `listener` after each change of the records. */
  onChange(listener: () => void): Cancel {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async view(): Promise<ServerKeyState> {
    await this.refresh();
    return this.#view(await this.#options.servers());
  }

  /** Reads the records and updates the ring with this server's keys. */
  async refresh(): Promise<void> {
    const { storage } = this.#options;
    const { kvs, revision } = await storage.range({ key: encryptionPrefix, rangeEnd: "/kubun/encryption0" });
    // Ignore an out-of-order response, which would restore a previous write key.
    if (revision < this.#revision) return;
    this.#revision = revision;
    this.#records = decodeEncryptionRecords(kvs);
    this.#updateRing();
  }

  /** Generates a key and returns its name. It becomes the write key once all servers have it. */
  async add(): Promise<string> {
    const { name } = this.#make();
    for (let tries = 0; tries < writeTriesMax; tries++) {
      await this.refresh();
      const records = this.#records;
      const ring = records.ring ?? { format: formatVersions.keyRing.writes, keys: [] };
      // The leader may have added this key to the ring already, because a leader that needs a new key takes any unused
      // key from its own disk.
      if (ring.keys.some((key) => key.name === name)) return name;
      const keys = [...ring.keys, { name, createdMs: this.#now() }];
      if (await this.change({ ...ring, keys }, records, undefined)) return name;
    }
    throw new Error(contention);
  }

  /**
   * Adds keys that the cluster has lost, or has retired since a backup was taken, and returns their names. Idempotent,
   * so it can be repeated after a crash.
   */
  async import(seeds: readonly Uint8Array[]): Promise<readonly string[]> {
    // Copies of the file from different times share keys, so deduplicate.
    const imported = new Map(seeds.map(named).map((key) => [key.name, key]));
    const names = [...imported.keys()];
    const missing = [...imported.values()].filter(({ name }) => !this.#keys.some((key) => key.name === name));
    this.#imports.add(names);
    try {
      this.#save([...missing, ...this.#keys]);
      for (let tries = 0; tries < writeTriesMax; tries++) {
        await this.refresh();
        const records = this.#records;
        const ring = withImportedKeys(records.ring, names, this.#now());
        if (ring === undefined || (await this.change(ring, records, undefined))) return names;
      }
      throw new Error(contention);
    } finally {
      this.#imports.delete(names);
    }
  }

  /**
   * Executes a leader step other than `rewrite` and `wait`. `basis` holds the records that the step was planned from.
   */
  async take(step: KeyRotationStep, basis: EncryptionRecords, leaderKey: LeaderKey | undefined): Promise<void> {
    if (step.type === "makeKey") this.#make();
    if (step.type === "change") await this.change(step.ring, basis, leaderKey);
    if (step.type === "forgetHandovers") {
      await this.#write(
        step.ids.map((id) => ({ type: "delete", key: keyTransferStoreKey(id) })),
        leaderKey,
      );
    }
    await this.refresh();
  }

  /**
   * Writes the key ring, or returns false if the ring has changed since `basis` was read. This server's record, which
   * lists the keys that it has, is written in the same transaction. Otherwise a new key could briefly appear to be on
   * no server, and be mistaken for a lost key.
   */
  async change(ring: KeyRingRecord, basis: EncryptionRecords, leaderKey: LeaderKey | undefined): Promise<boolean> {
    const compare = [{ key: keyRingStoreKey, target: "modRevision", result: "=", value: basis.ringRevision } as const];
    const success: Op[] = [
      { type: "put", key: keyRingStoreKey, value: encodeEncryptionRecord(ring) },
      recordOf(this.#own()),
    ];
    const request = { compare, success, failure: [] };
    const { storage } = this.#options;
    const { succeeded } = await (leaderKey === undefined
      ? storage.txn(request)
      : txnAsLeader(storage, request, leaderKey));
    await this.refresh();
    return succeeded;
  }

  get #isClosed(): boolean {
    return this.#state.type === "closed";
  }

  #now(): number {
    return this.#options.world.clock.now();
  }

  #view(servers: readonly string[]): ServerKeyState {
    return { records: this.#records, servers, own: this.#own() };
  }

  #own(): ServerKeyState["own"] {
    const { publicKey, secretName } = this.#exchange;
    return {
      name: this.#options.name,
      keys: this.#keys.map(({ name }) => name),
      publicKey,
      secretName,
      writeConfiguration: this.#writeConfiguration(),
    };
  }

  /** Generates a key and persists it before anything can depend on it. */
  #make(): DataKey {
    const made = named(generateEncryptionKey());
    this.#save([...this.#keys, made]);
    return made;
  }

  #save(keys: readonly DataKey[]): void {
    this.#options.file.write(keys.map(({ seed }) => seed));
    this.#keys = keys;
    this.#updateRing();
  }

  #updateRing(): void {
    this.ring.set({ keys: this.#keys, writeKey: this.#records.ring?.writeKey });
  }

  // --- Steps that run on every server

  #follow(): void {
    if (this.#isClosed) return;
    const watch = this.#options.storage.watch(
      { key: clusterPrefix, rangeEnd: clusterPrefixEnd },
      {
        onEvents: () => this.#request(),
        onClosed: () => {
          if (this.#isClosed) return;
          this.#state = { type: "disconnected" };
          this.#retry();
        },
      },
    );
    this.#state = { type: "watching", watch };
    this.#request();
  }

  async #run(): Promise<void> {
    if (this.#isClosed) return;
    try {
      await this.refresh();
      await this.#reconcile();
      for (const listener of this.#listeners) listener();
    } catch (error) {
      if (this.#isClosed) return;
      this.#options.world.log.warn("failed to exchange encryption keys with other servers", { error });
      this.#retry();
    }
  }

  #retry(): void {
    if (this.#isClosed) return;
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.world.clock.after(retryMs, () => {
      if (this.#state.type === "watching") this.#request();
      else this.#follow();
    });
  }

  async #reconcile(): Promise<void> {
    const view = this.#view(await this.#options.servers());
    const { accept, offer, drop: retired } = planServerKeySteps(view);
    const drop = retired.filter((name) => !this.#imports.values().some((names) => names.includes(name)));
    const accepted = accept.flatMap((name) => this.#open(name, view) ?? []);
    if (accepted.length > 0 || drop.length > 0) {
      this.#save([...this.#keys.filter(({ name }) => !drop.includes(name)), ...accepted]);
    }
    const writes = offer.map((each) => this.#offer(each));
    const own = this.#own();
    if (planServerKeySteps({ ...view, own }).isRecordStale) writes.push(recordOf(own));
    if (writes.length > 0) await this.#write(writes, undefined);
  }

  #offer({ key, server, to }: ServerKeySteps["offer"][number]): Op {
    const { seed } = this.#keys.find(({ name }) => name === key)!;
    const from = this.#exchange.publicKey;
    const record: KeyTransferRecord = { from, to, sealed: this.#exchange.seal(seed, to, key) };
    return { type: "put", key: keyTransferStoreKey(keyTransferId(server, key)), value: encodeEncryptionRecord(record) };
  }

  #open(name: string, { records, own }: ServerKeyState): DataKey | undefined {
    const { sealed, from } = records.handovers.get(keyTransferId(own.name, name))!;
    try {
      const key = named(this.#exchange.open(sealed, from, name));
      if (key.name === name) return key;
    } catch (error) {
      this.#options.world.log.warn("failed to decrypt an encryption key received from another server", { name, error });
    }
    return undefined;
  }

  async #write(success: readonly Op[], leaderKey: LeaderKey | undefined): Promise<void> {
    const { storage } = this.#options;
    const request = { compare: [], success, failure: [] };
    await (leaderKey === undefined ? storage.txn(request) : txnAsLeader(storage, request, leaderKey));
  }
}

const recordOf = ({ name, ...record }: ServerKeyState["own"]): Op => ({
  type: "put",
  key: serverKeyRecordStoreKey(name),
  value: encodeEncryptionRecord(record),
});

const named = (seed: Uint8Array): DataKey => ({ name: keyFingerprint(seed), seed: new Uint8Array(seed) });
