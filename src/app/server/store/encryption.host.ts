/** Encryption at rest, with the keys on this server's disk. See src/apiserver/encryption. */
import { resources } from "#api/index.ts";
import { Encryption, EncryptionConfigurationError } from "#apiserver/encryption/index.ts";
import { readNodeRecords } from "#store/cluster/index.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { ConfigError } from "../../config/config-error.ts";
import { keyFile } from "../../config/data-directory/key-file.ts";
import { file } from "../../config/flags/read-flag.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { quorum } from "./quorum.ts";
import { store } from "./store.ts";

export const encryption = defineHostComponent({
  name: "encryption",
  runsIn: "agent",
  needs: { store, certificates, quorum },
  async start({ world, config, paths, store, certificates }) {
    const { storage } = store;
    const { pki } = certificates;
    const { encryptionConfigFile: path } = config;
    const starting = Encryption.start({
      world,
      storage,
      definitions: resources,
      file: keyFile(paths.encryptionKeys, paths.retiredEncryptionKeys),
      name: config.nodeName,
      async servers() {
        const nodes = await readNodeRecords(storage, true);
        return nodes.filter(({ role }) => role === "server").map(({ name }) => name);
      },
      // Every server has the CA key, but it is never written to the store or an external etcd.
      sharedSecret: pki.ca.key,
      keepKeysMs: config.historyAgeMs,
      ...(path === undefined ? {} : { configuration: configurationFile(path, config) }),
    });
    const running = await starting.catch((error: unknown) => {
      if (!(error instanceof EncryptionConfigurationError)) throw error;
      throw new ConfigError(`${path}: ${error.message.replaceAll("\n", `\n${path}: `)}`, { cause: error });
    });
    certificates.follow(["ca"], () => running.share(pki.ca.key));
    return startedComponent(running, () => running.close());
  },
});

const configurationFile = (path: string, { reloadsEncryptionConfig }: NodeConfig) => ({
  reloads: reloadsEncryptionConfig === "true",
  read: async () => file(path, "--encryption-provider-config"),
});
