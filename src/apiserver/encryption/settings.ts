/**
 * Loads the transformers of an EncryptionConfiguration. With `reloads`, the file is reread every ten seconds. An
 * invalid file is logged and changes nothing.
 */
import { type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import type { KmsTransformer } from "./kms/kms-transformer.ts";
import type { TransformerRule } from "./resource-transformers.ts";

export interface ConfigurationFile {
  read(): Promise<string>;
  /** Whether changes take effect without a restart. */
  readonly reloads: boolean;
}

/** Has the same shape as the API server's health checks. */
export interface KmsHealthCheck {
  readonly name: string;
  readonly livez: true;
  check(): string | undefined;
}

export interface ConfigReloadCounts {
  success: number;
  failure: number;
}

const reloadMs = 10_000;
/** How long to keep the previous providers, which in-flight requests may still use. */
const retireMs = 60_000;

export class EncryptionSettings {
  readonly reloads: ConfigReloadCounts = { success: 0, failure: 0 };
  readonly #world: World;
  readonly #file: ConfigurationFile | undefined;
  readonly #onChange: () => void;
  #text = "";
  #problem = "";
  #rules: readonly TransformerRule[] = [];
  #kms: readonly KmsTransformer[] = [];
  #stop: Cancel = () => {};

  /** `onChange` is called when the rules or a KMS plugin's key change. */
  constructor(world: World, file: ConfigurationFile | undefined, onChange: () => void) {
    this.#world = world;
    this.#file = file;
    this.#onChange = onChange;
  }

  get rules(): readonly TransformerRule[] {
    return this.#rules;
  }

  /** Returns one check per plugin, as upstream, or a single check for all if the configuration can be reloaded. */
  get checks(): readonly KmsHealthCheck[] {
    const problemOf = (kms: readonly KmsTransformer[]) => kms.find(({ problem }) => problem !== undefined)?.problem;
    if (this.#file?.reloads) return [{ name: "kms-providers", livez: true, check: () => problemOf(this.#kms) }];
    return this.#kms.map((each, i) => ({ name: `kms-provider-${i}`, livez: true, check: () => each.problem }));
  }

  /** Rejects with EncryptionConfigurationError. */
  async start(): Promise<void> {
    if (this.#file === undefined) return;
    await this.#load(await this.#file.read());
    if (this.#file.reloads) this.#stop = repeat(this.#world.clock, reloadMs, () => this.#reload());
  }

  close(): void {
    this.#stop();
    for (const each of this.#kms) each.close();
  }

  async #reload(): Promise<void> {
    try {
      const text = await this.#file!.read();
      if (text === this.#text) return;
      await this.#load(text);
      this.#problem = "";
      this.reloads.success += 1;
      this.#world.log.info("reloaded the encryption configuration");
    } catch (error) {
      this.reloads.failure += 1;
      const problem = errorMessage(error);
      if (problem !== this.#problem) {
        this.#world.log.error("failed to reload the encryption configuration, keeping the previous one", { error });
      }
      this.#problem = problem;
    }
  }

  async #load(text: string): Promise<void> {
    // Imported lazily: most clusters have no such file and need not load the providers.
    const { createEncryptionProviders } = await import("./providers.ts");
    const { rules, kms } = createEncryptionProviders(this.#world, text, this.#onChange);
    await Promise.all(kms.map((each) => each.start()));
    const former = this.#kms;
    this.#world.clock.after(retireMs, () => former.forEach((each) => each.close()));
    this.#text = text;
    this.#rules = rules;
    this.#kms = kms;
    this.#onChange();
  }
}
