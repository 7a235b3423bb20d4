/** A worker's keys and certificates. The keys never leave its machine; servers sign certificates for them. */
import { basename } from "node:path";
import type { Client } from "#api/client/index.ts";
import { type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import {
  createKey,
  describeCertificate,
  fingerprintOf,
  isValidFor,
  type KeyPair,
  keyProof,
  type PkiDirectory,
  publicKeyOf,
  renewBeforeDays,
  splitPem,
} from "#lib/pki/index.ts";
import {
  clusterApiPaths,
  type PublicCas,
  renewalProofPayload,
  workerCertificates,
  type WorkerKeys,
} from "#store/cluster/index.ts";
import type { CertificateSource } from "./certificate-source.ts";
import { installRenewedKeys, matchesPrivateKey, nextKeysFile } from "./next-keys.ts";
import { inspectNodeCertificates } from "./node-certificates.ts";

/** The keys that a node uses for its join request. */
export interface JoiningKeys {
  /** The public keys. */
  readonly keys: WorkerKeys;
  /** True if no earlier join attempt used these keys. */
  readonly areNew: boolean;
  /** Signs a text with the kubelet key. */
  readonly prove: (text: string) => string;
}

/** Persists the keys before the node joins, so that it retries with the same keys after a crash. */
export function joiningKeys(folder: PkiDirectory): JoiningKeys {
  const areNew = !folder.has("kubelet.key");
  const entries = workerCertificates.map((name) => {
    if (!folder.has(`${name}.key`)) folder.write(`${name}.key`, createKey().key);
    return [name, publicKeyOf(folder.read(`${name}.key`))] as const;
  });
  const keys = Object.fromEntries(entries) as WorkerKeys;
  return { keys, areNew, prove: (text) => keyProof.create(folder.read("kubelet.key"), text) };
}

/**
 * Removes the keys that a server joined with, because a running server uses other keys. Call this only after the
 * server's first successful start. Until then, the cluster needs these keys to recognize a retried join.
 */
export function removeWorkerKeys(folder: PkiDirectory): void {
  for (const name of workerCertificates.filter((each) => each !== "kubelet-server")) {
    folder.remove(`${name}.key`);
    folder.remove(`${name}.crt`);
  }
  folder.remove(nextKeysFile);
}

/** Returns whether a file in `pki` is one of a worker's private keys. */
export const isWorkerKey = (file: string): boolean => workerCertificates.some((name) => file === `${name}.key`);

export function readWorkerKeyPair(folder: PkiDirectory, name: string): KeyPair {
  return { certificate: folder.read(`${name}.crt`), key: folder.read(`${name}.key`) };
}

export interface WorkerCertificates {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodeName: string;
  readonly folder: PkiDirectory;
  /** Reaches the servers through this node's API port. */
  readonly source: CertificateSource;
}

/**
 * Renews the certificates if they expire soon, are not valid yet after a clock change, or come from a replaced CA.
 * Returns whether they were renewed, or the problem that prevented it.
 */
export async function renewWorkerCertificates(
  worker: WorkerCertificates,
  { isForced = false } = {},
): Promise<boolean | { readonly problem: string }> {
  const { world, folder, source, nodeName } = worker;
  const read = (file: string): string => folder.read(file);
  const isValid = (): boolean => {
    const want = { nowMs: world.clock.now(), marginDays: renewBeforeDays };
    // A crash while adopting new keys can leave one of them with the old certificate.
    const pairs = workerCertificates.map((name) => readWorkerKeyPair(folder, name));
    return pairs.every(({ certificate, key }) => isValidFor(certificate, want) && matchesPrivateKey(certificate, key));
  };
  const isDue = isForced || !isValid();
  const present = await source.authorities().catch((error: unknown) => {
    world.log.debug("failed to fetch the cluster's CAs", { error });
    return undefined;
  });
  const isOutdated = present !== undefined && !usesAuthorities(read, present);
  if (!isDue && !isOutdated) return false;
  try {
    const proof = keyProof.create(read("kubelet.key"), renewalProofPayload(nodeName));
    const { files } = await source.renew({ name: nodeName, proof }, read("ca.crt"));
    // During a CA rotation, some servers are a step behind the others.
    const isUseful = isDue || usesAuthorities((file) => files[`pki/${file}`] ?? "", present!);
    if (!isUseful) return false;
    installRenewedKeys(folder, files);
    for (const [path, text] of Object.entries(files)) folder.write(basename(path), text);
    if (isValid()) return true;
    return report(
      world,
      "this node's clock differs from the servers' clocks, so its new certificates are not valid here",
    );
  } catch (error) {
    return report(world, `failed to renew this node's certificates: ${errorMessage(error)}`);
  }
}

/**
 * Periodically renews a running worker's certificates and reports them to the cluster. Returns a function that stops
 * it.
 */
export function startCertificateRenewal(
  worker: WorkerCertificates & { failedRenewals: number },
  {
    client,
    periodMs,
    onRenewed,
  }: { readonly client: Client; readonly periodMs: number; readonly onRenewed: () => void },
): Cancel {
  let reported = "";
  const check = async (): Promise<void> => {
    const outcome = await renewWorkerCertificates(worker);
    if (outcome === true) return onRenewed();
    if (outcome !== false) worker.failedRenewals++;
    const problem = outcome === false ? {} : outcome;
    const text = JSON.stringify({ ...inspectNodeCertificates(worker.folder, worker.nodeName), ...problem });
    if (text === reported) return;
    await client.raw(clusterApiPaths.nodeCertificates, { method: "POST", body: text });
    reported = text;
  };
  return repeat(worker.world.clock, periodMs, () =>
    check().catch((error: unknown) => worker.world.log.debug("failed to report certificates", { error })),
  );
}

function report({ log }: Pick<World, "log">, problem: string): { readonly problem: string } {
  log.warn(problem);
  return { problem };
}

/** Returns whether a worker with these files trusts the current CAs and has certificates issued by them. */
function usesAuthorities(read: (file: string) => string, { authorities }: PublicCas): boolean {
  const idsOf = (trusted: string): string => splitPem(trusted).map(fingerprintOf).toSorted().join();
  return Object.entries(authorities).every(([name, { trusted, signing }]) => {
    const own = read(`${name}.crt`);
    const certificate = read(name === "ca" ? "kubelet.crt" : "kubelet-server.crt");
    return idsOf(own) === idsOf(trusted) && describeCertificate(certificate, own).issuer === signing;
  });
}

/** The keys that a cluster may know a node by: a worker's kubelet key, and a server's node key. */
const identityKeys = ["kubelet.key", "node.key"];

/** Reports whether the holder of this file in `pki` could prove to be the node. */
export const isIdentityFile = (file: string): boolean =>
  [...identityKeys, nextKeysFile].some((name) => file.startsWith(name));

/** Signs a text with each of the node's identity keys. */
export const proveIdentity = (folder: PkiDirectory, text: string): readonly string[] =>
  identityKeys.filter((file) => folder.has(file)).map((file) => keyProof.create(folder.read(file), text));
