/** The encryption of the store, with its keys on the disk of this server. See src/apiserver/encryption. */
import { closeSync, existsSync, fsyncSync, openSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { resources } from "#api/index.ts";
import { Encryption, EncryptionConfigurationError, type KeyFile } from "#apiserver/encryption/index.ts";
import { readNodes } from "#store/cluster/index.ts";
import type { LiveCertificates } from "../certificates/live-certificates.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/config-error.ts";
import { writePrivate } from "../config/node-file.ts";
import { file } from "../config/read-flag.ts";
import type { StartContext } from "../node.ts";
import type { NodeStore } from "./store.ts";

export async function startEncryption(
  { config, paths, world, parts }: StartContext,
  { store, certificates }: { readonly store: NodeStore; readonly certificates: LiveCertificates },
): Promise<Encryption> {
  const { storage } = store;
  const { pki } = certificates;
  const { encryptionConfigFile: path } = config;
  const starting = Encryption.start({
    world: { ...world, log: world.log.with({ component: "encryption" }) },
    storage,
    definitions: resources,
    file: keyFile(paths.encryptionKeys),
    name: config.nodeName,
    async servers() {
      const nodes = await readNodes(storage, true);
      return nodes.filter(({ role }) => role === "server").map(({ name }) => name);
    },
    // Every server has the authority's key. The store, its backups and an external etcd do not.
    sharedSecret: pki.ca.key,
    keepKeysMs: config.historyAgeMs,
    ...(path === undefined ? {} : { configuration: configurationFile(path, config) }),
  });
  const encryption = await starting.catch((error: unknown) => {
    if (!(error instanceof EncryptionConfigurationError)) throw error;
    throw new ConfigError(`${path}: ${error.message.replaceAll("\n", `\n${path}: `)}`, { cause: error });
  });
  certificates.follow(["ca"], () => encryption.share(pki.ca.key));
  parts.add("encryption", async () => encryption.close());
  return encryption;
}

const explanation = "# Keys that encrypt the store, oldest first. Without them, Secrets are lost.\n";

const configurationFile = (path: string, { reloadsEncryptionConfig }: NodeConfig) => ({
  reloads: reloadsEncryptionConfig === "true",
  read: async () => file(path, "--encryption-provider-config"),
});

export function keyFile(path: string): KeyFile {
  return {
    read: () => (existsSync(path) ? readKeys(path) : []),
    write(keys) {
      writePrivate(path, explanation + keys.map((key) => `${key.toBase64()}\n`).join(""));
      // The store can name a new key as soon as this returns, so the new directory entry must survive a power failure.
      const folder = openSync(dirname(path), "r");
      try {
        fsyncSync(folder);
      } finally {
        closeSync(folder);
      }
    },
  };
}

/** Several such files, one after the other, are such a file, too. */
export function readKeys(path: string): readonly Uint8Array[] {
  const lines = readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));
  return lines.map((line) => {
    if (!/^[A-Za-z0-9+/]{43}=$/.test(line)) {
      throw new ConfigError(`${path} is no file with keys, or is damaged; other servers have the same file`);
    }
    return Uint8Array.fromBase64(line);
  });
}
