/**
 * Encryption with a KMS plugin. The plugin encrypts a seed, which is stored with each value, so the plugin is called
 * once per seed rather than once per value:
 *
 * ```
 * Status every minute ──key ID changed──► new seed ──Encrypt, Decrypt──► encrypts values
 * a value with an unknown seed ──Decrypt──► the seed is cached in memory
 * ```
 *
 * Intervals and limits match upstream.
 */
import { errorMessage, repeat, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { KmsConfiguration } from "../configuration.ts";
import { aesGcm, type Cipher, generateEncryptionKey, seedDerivedAesGcm } from "../ciphers.ts";
import { utf8BytesOf, hasBytePrefix, type Transformer } from "../transformer.ts";
import { type KmsAnnotation, dekSourceTypes, EncryptedObject, type KmsStatus } from "./kms-api.ts";

/** A client of the plugin. Calls reject on timeout. */
export interface KmsService {
  status(): Promise<KmsStatus>;
  encrypt(plain: Uint8Array): Promise<EncryptedDekSeed>;
  decrypt(sealed: EncryptedDekSeed): Promise<Uint8Array>;
}

export interface EncryptedDekSeed {
  readonly ciphertext: Uint8Array;
  readonly keyId: string;
  readonly annotations: readonly KmsAnnotation[];
}

interface WriteSeed extends EncryptedDekSeed {
  readonly cipher: Cipher;
  /** Expiry on the monotonic clock. After it, nothing is encrypted until the plugin confirms the key. */
  readonly expiresMs: number;
}

const healthyPollMs = 60_000;
const failedPollMs = 10_000;
const seedMsMax = 3 * 60_000;
const keyIdBytesMax = 1024;
const sealedSeedBytesMax = 1024;
const annotationBytesMax = 32 * 1024;

export class KmsTransformer implements Transformer {
  readonly prefix: Uint8Array;
  readonly #name: string;
  readonly #world: Pick<World, "clock" | "log">;
  readonly #service: KmsService;
  /**
   * Ciphers of decrypted seeds, keyed by encrypted seed. Each server start creates one seed per KMS key ID. The maximum
   * age of an entry matches upstream. While a seed is cached, its values can be read even if the plugin is down.
   */
  readonly #ciphers = new Cache<string, Cipher>({
    name: "kms-seeds",
    bytesMax: 32 * 1024 * 1024,
    ageMs: 24 * 60 * 60_000,
    bytesOf: () => 1_000,
  });
  readonly #requests = new Map<string, Promise<Cipher>>();
  #seed: WriteSeed | undefined;
  #problem: string | undefined = "the plugin has not responded yet";
  #stop: () => void = () => {};
  readonly #onKeyChange: () => void;

  constructor(
    { name }: KmsConfiguration,
    of: {
      readonly world: Pick<World, "clock" | "log">;
      readonly service: KmsService;
      readonly onKeyChange: () => void;
    },
  ) {
    this.#name = name;
    this.prefix = utf8BytesOf(`k8s:enc:kms:v2:${name}:`);
    this.#world = of.world;
    this.#service = of.service;
    this.#onKeyChange = of.onKeyChange;
  }

  /** Resolves once the first call to the plugin has succeeded or failed. */
  async start(): Promise<void> {
    await this.#poll();
    let waitedMs = 0;
    this.#stop = repeat(this.#world.clock, failedPollMs, async () => {
      waitedMs += failedPollMs;
      if (this.#problem === undefined && waitedMs < healthyPollMs) return;
      waitedMs = 0;
      await this.#poll();
    });
  }

  close(): void {
    this.#stop();
  }

  /** Undefined while the plugin is healthy. */
  get problem(): string | undefined {
    return this.#problem;
  }

  get writeConfiguration(): string {
    return `kms:${this.#name}:${this.#seed?.keyId ?? ""}`;
  }

  encrypt(value: Uint8Array, key: string): Uint8Array {
    const seed = this.#seed;
    if (seed === undefined) throw new Error(`the KMS provider ${this.#name} has no key: ${this.#problem}`);
    if (this.#world.clock.monotonicMs() > seed.expiresMs) {
      throw new Error(`the key of the KMS provider ${this.#name} has expired: ${this.#problem}`);
    }
    const object = EncryptedObject.encode(
      {
        encryptedData: seed.cipher.seal(value, new Uint8Array(0), key),
        keyId: seed.keyId,
        encryptedDekSource: seed.ciphertext,
        annotations: seed.annotations,
        encryptedDekSourceType: dekSourceTypes.seed,
      },
      this.prefix.length,
    );
    object.set(this.prefix);
    return object;
  }

  decrypt(value: Uint8Array, key: string): Uint8Array | Promise<Uint8Array> {
    const object = EncryptedObject.decode(value.subarray(this.prefix.length));
    const name = `${object.encryptedDekSourceType} ${object.keyId} ${object.encryptedDekSource.toBase64()}`;
    const known = this.#ciphers.get(name);
    if (known !== undefined) return known.open(object.encryptedData, key);
    return this.#fetch(name, object).then((cipher) => {
      const plain = cipher.open(object.encryptedData, key);
      // Cache the seed only now that it has proven correct.
      this.#ciphers.set(name, cipher);
      return plain;
    });
  }

  isStale(value: Uint8Array): boolean {
    if (this.#seed === undefined) return false;
    if (!hasBytePrefix(value, this.prefix)) return true;
    try {
      const { keyId, encryptedDekSourceType } = EncryptedObject.decode(value.subarray(this.prefix.length));
      return keyId !== this.#seed.keyId || encryptedDekSourceType !== dekSourceTypes.seed;
    } catch {
      return true;
    }
  }

  /** Values with the same seed share one request. */
  #fetch(name: string, object: EncryptedObject): Promise<Cipher> {
    const { keyId, encryptedDekSource: ciphertext, annotations, encryptedDekSourceType: type } = object;
    if (ciphertext.length === 0 || keyId === "") throw new Error("the stored data names no key");
    let request = this.#requests.get(name);
    if (request === undefined) {
      request = this.#service
        .decrypt({ ciphertext, keyId, annotations })
        .then(
          (source) => (type === dekSourceTypes.seed ? seedDerivedAesGcm(source) : aesGcm(source)),
          (cause: unknown) => {
            throw new Error(`failed to decrypt DEK, error: ${errorMessage(cause)}`, { cause });
          },
        )
        .finally(() => this.#requests.delete(name));
      this.#requests.set(name, request);
    }
    return request;
  }

  /** Extends the seed's lifetime, or replaces the seed if the key has changed. */
  async #poll(): Promise<void> {
    const { clock, log } = this.#world;
    const before = this.#problem;
    try {
      const { version, healthz, keyId } = await this.#service.status();
      if (healthz !== "ok") throw new Error(`got unexpected healthz status: ${healthz}`);
      if (version !== "v2" && version !== "v2beta1") throw new Error(`expected KMSv2 API version v2, got ${version}`);
      if (keyId === "" || keyId.length > keyIdBytesMax) throw new Error("expected KMSv2 KeyID to be set and short");
      const expiresMs = clock.monotonicMs() + seedMsMax;
      if (this.#seed?.keyId === keyId) this.#seed = { ...this.#seed, expiresMs };
      else await this.#newSeed(expiresMs);
      this.#problem = undefined;
    } catch (error) {
      this.#problem = errorMessage(error);
    }
    if (this.#problem !== undefined && this.#problem !== before) {
      log.warn("KMS provider is unhealthy", { name: this.#name, problem: this.#problem });
    }
  }

  async #newSeed(expiresMs: number): Promise<void> {
    const source = generateEncryptionKey();
    const sealed = await this.#service.encrypt(source);
    const annotationBytes = sealed.annotations.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    if (sealed.ciphertext.length === 0 || sealed.ciphertext.length > sealedSeedBytesMax) {
      throw new Error(`encrypted DEK source is ${sealed.ciphertext.length} bytes, which is not between 1 and 1024`);
    }
    if (sealed.keyId === "" || sealed.keyId.length > keyIdBytesMax || annotationBytes > annotationBytesMax) {
      throw new Error("the plugin's response has no key ID or is too large");
    }
    // Verify the round trip. Otherwise values could become unreadable when this server restarts.
    if (!Buffer.from(await this.#service.decrypt(sealed)).equals(source)) {
      throw new Error("the plugin does not decrypt its own ciphertext correctly");
    }
    const cipher = seedDerivedAesGcm(source);
    this.#ciphers.set(`${dekSourceTypes.seed} ${sealed.keyId} ${sealed.ciphertext.toBase64()}`, cipher);
    const isChange = this.#seed?.keyId !== sealed.keyId;
    this.#seed = { ...sealed, cipher, expiresMs };
    if (isChange) this.#onKeyChange();
  }
}
