/** A worker's keys and certificates. The keys never leave its machine; servers sign certificates for them. */
import { basename } from "node:path";
import type { Client } from "#api/client/index.ts";
import { type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import {
  createKey,
  describeCertificate,
  fingerprintOf,
  isPkiFileValid,
  isValidFor,
  type KeyPair,
  proofOfPossession,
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
export interface JoinKeyPairs {
  /** The public keys. */
  readonly keys: WorkerKeys;
  /** True if no earlier join attempt used these keys. */
  readonly areNew: boolean;
  /** Signs a text with the kubelet key. */
  readonly prove: (text: string) => string;
}

/** Persists the keys before the node joins, so that it retries with the same keys after a crash. */
export function loadOrCreateJoinKeys(directory: PkiDirectory): JoinKeyPairs {
  const areNew = !directory.has("kubelet.key");
  const entries = workerCertificates.map((name) => {
    if (!directory.has(`${name}.key`)) directory.write(`${name}.key`, createKey().key);
    return [name, publicKeyOf(directory.read(`${name}.key`))] as const;
  });
  const keys = Object.fromEntries(entries) as WorkerKeys;
  return { keys, areNew, prove: (text) => proofOfPossession.create(directory.read("kubelet.key"), text) };
}

/**
 * Removes the keys that a server joined with, because a running server uses other keys. Call this only after the
 * server's first successful start. Until then, the cluster needs these keys to recognize a retried join.
 */
export function removeWorkerKeys(directory: PkiDirectory): void {
  for (const name of workerCertificates.filter((each) => each !== "kubelet-server")) {
    directory.remove(`${name}.key`);
    directory.remove(`${name}.crt`);
  }
  directory.remove(nextKeysFile);
}

/** Returns whether a file in `pki` is one of a worker's private keys. */
export const isWorkerKey = (file: string): boolean => workerCertificates.some((name) => file === `${name}.key`);

export function readWorkerKeyPair(directory: PkiDirectory, name: string): KeyPair {
  return { certificate: directory.read(`${name}.crt`), key: directory.read(`${name}.key`) };
}

export interface WorkerCertificates {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodeName: string;
  readonly directory: PkiDirectory;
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
  const { world, directory, source, nodeName } = worker;
  const read = (file: string): string => directory.read(file);
  const isValid = (): boolean => {
    const want = { nowMs: world.clock.now(), marginDays: renewBeforeDays };
    // A crash while adopting new keys can leave one of them with the old certificate.
    const pairs = workerCertificates.map((name) => readWorkerKeyPair(directory, name));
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
    const proof = proofOfPossession.create(read("kubelet.key"), renewalProofPayload(nodeName));
    const { files } = await source.renew({ name: nodeName, proof }, read("ca.crt"));
    // During a CA rotation, some servers are a step behind the others.
    const isUseful = isDue || usesAuthorities((file) => files[`pki/${file}`] ?? "", present!);
    if (!isUseful) return false;
    installRenewedKeys(directory, files);
    for (const [path, text] of Object.entries(files)) directory.write(basename(path), text);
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
    const text = JSON.stringify({ ...inspectNodeCertificates(worker.directory, worker.nodeName), ...problem });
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

/** Signs a text with each of the node's identity keys, except a damaged one. */
export const signIdentityProof = (directory: PkiDirectory, text: string): readonly string[] =>
  identityKeys
    .filter((file) => directory.has(file) && isPkiFileValid(file, directory.read(file)))
    .map((file) => proofOfPossession.create(directory.read(file), text));
