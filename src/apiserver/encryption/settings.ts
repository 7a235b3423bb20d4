/**
 * The transformers that an EncryptionConfiguration asks for. With `reloads`, the file is read again every ten seconds. A
 * file with mistakes changes nothing, and the log says why.
 */
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { KmsTransformer } from "./kms/kms-transformer.ts";
import type { TransformerRule } from "./resource-transformers.ts";

export interface ConfigurationFile {
  read(): Promise<string>;
  /** `reloads` says whether changes take effect without a restart. */
  readonly reloads: boolean;
}

/** A KmsCheck has the form of the API server's health checks. */
export interface KmsCheck {
  readonly name: string;
  readonly livez: true;
  check(): string | undefined;
}

export interface ReloadCounts {
  success: number;
  failure: number;
}

const reloadMs = 10_000;
/** Requests that have begun may still use the former providers. */
const retireMs = 60_000;

export class EncryptionSettings {
  readonly reloads: ReloadCounts = { success: 0, failure: 0 };
  readonly #world: World;
  readonly #file: ConfigurationFile | undefined;
  readonly #onChange: () => void;
  #text = "";
  #problem = "";
  #rules: readonly TransformerRule[] = [];
  #kms: readonly KmsTransformer[] = [];
  #stop: Cancel = () => {};

  /** `onChange` is called when the rules have changed, or the key of a KMS plugin. */
  constructor(world: World, file: ConfigurationFile | undefined, onChange: () => void) {
    this.#world = world;
    this.#file = file;
    this.#onChange = onChange;
  }

  get rules(): readonly TransformerRule[] {
    return this.#rules;
  }

  /** Returns one check for each plugin, as upstream, or one for all if the plugins can change. */
  get checks(): readonly KmsCheck[] {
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
      this.#world.log.info("the encryption configuration was read again");
    } catch (error) {
      this.reloads.failure += 1;
      const problem = error instanceof Error ? error.message : String(error);
      if (problem !== this.#problem) {
        this.#world.log.error("the encryption configuration cannot be used; the former one stays", { error });
      }
      this.#problem = problem;
    }
  }

  async #load(text: string): Promise<void> {
    // Most clusters have no such file, and then need none of the providers in their memory.
    const { createProviders } = await import("./providers.ts");
    const { rules, kms } = createProviders(this.#world, text, this.#onChange);
    await Promise.all(kms.map((each) => each.start()));
    const former = this.#kms;
    this.#world.clock.after(retireMs, () => former.forEach((each) => each.close()));
    this.#text = text;
    this.#rules = rules;
    this.#kms = kms;
    this.#onChange();
  }
}
