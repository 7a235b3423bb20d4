/** The keys that a worker generates for a credential rotation. It adopts them when a server certifies them. */
import * as v from "valibot";
import { decodeJson } from "#lib/base/schema/index.ts";
import { createKey, type PkiDirectory, extractPublicKey, publicKeyOf } from "#lib/pki/index.ts";
import { type RenewalResponse, workerCertificates, type WorkerKeys, workerKeysSchema } from "#store/cluster/index.ts";

export const nextKeysFile = "next-keys.json";
const nextWorkerKeysSchema = v.object({ rotationId: v.string(), privateKeys: workerKeysSchema });

const read = (directory: PkiDirectory) =>
  directory.has(nextKeysFile)
    ? decodeJson(nextWorkerKeysSchema, directory.read(nextKeysFile), nextKeysFile)
    : undefined;

const mapKeys = (keyOf: (name: keyof WorkerKeys) => string): WorkerKeys =>
  Object.fromEntries(workerCertificates.map((name) => [name, keyOf(name)])) as WorkerKeys;

/** Returns the public keys for this rotation. The keys of an earlier rotation may be stolen, and are never reused. */
export function nextWorkerKeys(directory: PkiDirectory, rotationId: string): WorkerKeys {
  const saved = read(directory);
  const isSaved = saved?.rotationId === rotationId;
  const privateKeys = isSaved ? saved.privateKeys : mapKeys(() => createKey().key);
  if (!isSaved) directory.write(nextKeysFile, JSON.stringify({ rotationId, privateKeys }));
  return mapKeys((name) => publicKeyOf(privateKeys[name]));
}

export const matchesPrivateKey = (certificate: string, privateKey: string): boolean =>
  extractPublicKey(certificate) === publicKeyOf(privateKey);

/** Installs the private keys of renewed certificates. Throws if this machine does not have them. */
export function installRenewedKeys(directory: PkiDirectory, files: RenewalResponse["files"]): void {
  for (const name of workerCertificates) {
    const certificate = files[`pki/${name}.crt`]!;
    if (matchesPrivateKey(certificate, directory.read(`${name}.key`))) continue;
    const next = read(directory)?.privateKeys[name];
    if (next === undefined || !matchesPrivateKey(certificate, next))
      throw new Error("another machine has replaced its keys");
    directory.write(`${name}.key`, next);
  }
}
