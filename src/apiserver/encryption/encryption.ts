/** Encryption at rest for one server. Combines the keys, the settings and the encrypted view of the store. */
import type { ResourceDefinition } from "#api/index.ts";
import type { Cancel } from "#lib/base/index.ts";
import type { LeaderKey, History, Storage } from "#store/mvcc/index.ts";
import { formatLabels, Registry } from "#lib/metrics/index.ts";
import { encryptedHistory, encryptedStorage } from "./encrypted-storage.ts";
import {
  keyRingAfterReencryption,
  planKeyRotation,
  serversWithDifferentConfig,
  serversMissingKey,
} from "./key-plan.ts";
import { ClusterKeys, type ClusterKeysOptions } from "./keys.ts";
import { coalesceRuns } from "./coalesce-runs.ts";
import { ResourceTransformers, type TransformerRule } from "./resource-transformers.ts";
import { reencryptAll, type ReencryptionProgress } from "./rewriter.ts";
import { type ConfigurationFile, EncryptionSettings, type KmsHealthCheck } from "./settings.ts";
import { identityTransformer } from "./transformer.ts";
import { isUnreadable } from "./unreadable.ts";

export interface EncryptionOptions extends ClusterKeysOptions {
  readonly definitions: readonly ResourceDefinition[];
  /** How long to retain keys that only old versions of objects need. */
  readonly keepKeysMs: number;
  /** The EncryptionConfiguration file. If it does not cover Secrets, they are encrypted with the cluster's own keys. */
  readonly configuration?: ConfigurationFile;
}

export interface EncryptionStatus {
  readonly keys: readonly {
    readonly name: string;
    readonly created: number;
    readonly isWriteKey: boolean;
    /** Servers that do not have the key yet. */
    readonly missingOn: readonly string[];
  }[];
  /**
   * Servers whose write configuration (the keys and settings used to encrypt new values) differs from this server's.
   */
  readonly differing: readonly string[];
  /** Whether every value is stored as the settings require. */
  readonly isSettled: boolean;
  /** Store keys of the first 100 values that cannot be decrypted. */
  readonly unreadable: readonly string[];
  /** Progress of re-encryption. Set only on the leader. */
  readonly progress: ReencryptionProgress | undefined;
}

/** Minimum retention of old keys. A write that was encrypted before a change may still be in flight. */
const keepMsMin = 60 * 60_000;
const retryMs = 5_000;

export class Encryption {
  /** The encrypted view of the store, which the API server uses. */
  readonly storage: Storage;
  readonly #options: EncryptionOptions;
  readonly #keys: ClusterKeys;
  readonly #settings: EncryptionSettings;
  readonly #listeners = new Set<() => void>();
  #transformers: ResourceTransformers;
  #progress: ReencryptionProgress | undefined;

  private constructor(options: EncryptionOptions) {
    this.#options = options;
    this.#keys = new ClusterKeys(options, () => this.#transformers.writeConfiguration);
    this.#settings = new EncryptionSettings(options.world, options.configuration, () => this.#onSettings());
    this.#transformers = this.#transformersOf([]);
    this.storage = encryptedStorage({ ...options, transformers: () => this.#transformers });
  }

  static async start(options: EncryptionOptions): Promise<Encryption> {
    const encryption = new Encryption(options);
    await encryption.#settings.start();
    await encryption.#keys.start();
    return encryption;
  }

  readonly isEncrypted = (key: string): boolean => this.#transformers.of(key) !== undefined;

  /** Returns the health checks of KMS plugins. */
  get checks(): readonly KmsHealthCheck[] {
    return this.#settings.checks;
  }

  /** Returns the text for `/metrics`, with upstream's metric names. */
  metrics(): string {
    const registry = new Registry();
    const reloads = registry.counter(
      "apiserver_encryption_config_controller_automatic_reloads_total",
      "Number of automatic reloads of the encryption configuration, by status",
    );
    const { success, failure } = this.#settings.reloads;
    reloads.set(success, formatLabels({ status: "success" }));
    reloads.set(failure, formatLabels({ status: "failure" }));
    return registry.format();
  }

  history(history: History): History {
    return encryptedHistory({ ...this.#options, transformers: () => this.#transformers }, history);
  }

  /** Generates a new key. The leader completes the rotation; see `status`. */
  async rotate(): Promise<string> {
    return this.#keys.add();
  }

  /** Adds keys that the cluster has lost, and returns their names. */
  async import(keys: readonly Uint8Array[]): Promise<readonly string[]> {
    return this.#keys.import(keys);
  }

  async status(): Promise<EncryptionStatus> {
    const { records, servers } = await this.#keys.view();
    const { ring } = records;
    const { writeConfiguration } = this.#transformers;
    const differing = serversWithDifferentConfig(writeConfiguration, records, servers);
    return {
      keys: (ring?.keys ?? []).map(({ name, createdMs }) => ({
        name,
        created: createdMs,
        isWriteKey: ring?.writeKey === name,
        missingOn: serversMissingKey(records, servers, name),
      })),
      differing,
      isSettled:
        differing.length === 0 &&
        ring?.settled?.writeConfiguration === writeConfiguration &&
        ring.writeKey === ring.keys.at(-1)?.name,
      unreadable: await this.#stillUnreadable(ring?.settled?.unreadable ?? []),
      progress: this.#progress,
    };
  }

  /** Returns the store keys of up to 100 objects that cannot be decrypted. Does not require a quorum. */
  unreadable(): Promise<readonly string[]> {
    return this.#stillUnreadable(this.#keys.records.ring?.settled?.unreadable ?? []);
  }

  /** Rewrites the key file if it lost keys while the server was running, and reports whether it did. */
  repairKeyFile(): boolean {
    return this.#keys.repairFile();
  }

  /** Switches to a new `sharedSecret`. */
  share(secret: string): void {
    this.#keys.share(secret);
  }

  close(): void {
    this.#settings.close();
    this.#keys.close();
  }

  /**
   * Runs on the leader. Activates new keys and re-encrypts values that were stored under another write configuration.
   * Returns a function that stops it.
   */
  lead(leaderKey: LeaderKey): () => void {
    const { world } = this.#options;
    let isStopped = false;
    let cancelTimer: Cancel = () => {};
    const request = coalesceRuns(async () => {
      if (isStopped) return;
      let untilMs: number | undefined;
      try {
        while (untilMs === undefined && !isStopped) untilMs = await this.#leadOnce(leaderKey, () => isStopped);
      } catch (error) {
        if (isStopped) return;
        world.log.warn("failed to finish encrypting the store, will retry", { error });
        untilMs = world.clock.now() + retryMs;
      }
      cancelTimer();
      if (isStopped || untilMs === undefined || untilMs === Number.POSITIVE_INFINITY) return;
      cancelTimer = world.clock.after(Math.min(untilMs - world.clock.now(), timerMsMax), request);
    });
    const unfollow = this.#keys.onChange(request);
    this.#listeners.add(request);
    request();
    return () => {
      isStopped = true;
      cancelTimer();
      unfollow();
      this.#listeners.delete(request);
    };
  }

  /** Runs one step. Returns the time to wait until, or undefined if the next step is due now. */
  async #leadOnce(leaderKey: LeaderKey, isStopped: () => boolean): Promise<number | undefined> {
    const { world, storage } = this.#options;
    const keepMs = Math.max(this.#options.keepKeysMs, keepMsMin);
    const view = await this.#keys.view();
    const { writeConfiguration } = view.own;
    const step = planKeyRotation({ ...view, nowMs: world.clock.now(), writeConfiguration, keepMs });
    if (step.type === "wait") return step.untilMs;
    if (step.type !== "rewrite") {
      await this.#keys.take(step, view.records, leaderKey);
      return undefined;
    }
    const transformers = (): ResourceTransformers => this.#transformers;
    const onProgress = (progress: ReencryptionProgress) => (this.#progress = { ...progress });
    const outcome = await reencryptAll({ world, storage, transformers, leaderKey, isStopped, onProgress }).finally(
      () => (this.#progress = undefined),
    );
    // If the settings changed during the scan, some values may still use the previous write configuration.
    if (outcome === undefined || writeConfiguration !== this.#transformers.writeConfiguration) return undefined;
    if (outcome.rewritten > 0) world.log.info("re-encrypted values", { count: outcome.rewritten });
    // The scan's outcome is valid only for the key ring as it was when the scan started. If a key was rotated or
    // imported since then, another scan follows.
    const found = { ...outcome, writeConfiguration, nowMs: world.clock.now(), keepMs };
    await this.#keys.change(keyRingAfterReencryption(view.records.ring!, found), view.records, leaderKey);
    return undefined;
  }

  /** Filters out values that were deleted or became readable after the leader's scan. */
  async #stillUnreadable(keys: readonly string[]): Promise<readonly string[]> {
    const found = await Promise.all(keys.map((key) => this.storage.range({ key, serializable: true })));
    return keys.filter((_, i) => found[i]!.kvs.some(({ value }) => isUnreadable(value)));
  }

  #onSettings(): void {
    this.#transformers = this.#transformersOf(this.#settings.rules);
    this.#keys.announce();
    for (const listener of this.#listeners) listener();
  }

  #transformersOf(rules: readonly TransformerRule[]): ResourceTransformers {
    const { ring } = this.#keys;
    const secrets = { group: "", resource: "secrets" };
    const isNamed = rules.some(({ resources }) => resources.some(({ group, resource }) => covers(group, resource)));
    const own = isNamed ? [] : [{ resources: [secrets], transformers: [ring, identityTransformer] }];
    const { definitions } = this.#options;
    return new ResourceTransformers([...rules, ...own], { definitions, reader: ring });
  }
}

/** Reports whether a rule's resource name matches Secrets. */
const covers = (group: string, resource: string): boolean =>
  (group === "" && resource === "secrets") || (resource === "*" && (group === "" || group === "*"));

/** Timers cannot wait longer than 2^31 ms. */
const timerMsMax = 24 * 60 * 60_000;
