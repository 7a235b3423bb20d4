/** Turns the providers of an EncryptionConfiguration into transformers. */
import type { World } from "#lib/base/index.ts";
import { aesCbc, aesGcm } from "./ciphers.ts";
import { groupResourceOf, parseEncryptionConfiguration, type ProviderConfiguration } from "./configuration.ts";
import { kmsService } from "./kms/kms-service.ts";
import { KmsTransformer } from "./kms/kms-transformer.ts";
import type { TransformerRule } from "./resource-transformers.ts";
import { secretbox } from "./secretbox.ts";
import { identityTransformer, keyedTransformer, type Transformer } from "./transformer.ts";

export interface EncryptionProviders {
  readonly rules: readonly TransformerRule[];
  /** The transformers in `rules` that call a KMS plugin. The caller must start and close them. */
  readonly kms: readonly KmsTransformer[];
}

const ciphers = { aesgcm: aesGcm, aescbc: aesCbc, secretbox } as const;

/** `onKeyChange` is called when a KMS plugin has a new key. Throws EncryptionConfigurationError. */
export function createEncryptionProviders(world: World, text: string, onKeyChange: () => void): EncryptionProviders {
  const transformerOf = (provider: ProviderConfiguration): Transformer => {
    if (provider.type === "identity") return identityTransformer;
    if (provider.type === "kms") {
      return new KmsTransformer(provider, { world, service: kmsService(world, provider), onKeyChange });
    }
    const cipherOf = ciphers[provider.type];
    const keys = provider.keys.map(({ name, secret }) => ({ name, cipher: cipherOf(secret) }));
    return keyedTransformer(`k8s:enc:${provider.type}:v1:`, keys);
  };
  const rules = parseEncryptionConfiguration(text).map(({ resources, providers }) => ({
    resources: resources.map(groupResourceOf),
    transformers: providers.map(transformerOf),
  }));
  const kms = rules.flatMap(({ transformers }) => transformers.filter((each) => each instanceof KmsTransformer));
  return { rules, kms };
}
