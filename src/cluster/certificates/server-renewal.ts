/** Renews a running server's certificates: every minute, when a node joins, and when a CA is rotated. */
import { errorMessage, type World } from "#lib/base/index.ts";
import type { ClusterPki, PkiDirectory } from "#lib/pki/index.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { nodeCertificatesStoreKey, encodeRecord, type NodeRecord, readNodeRecords } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { putCertificates } from "./certificate-list.ts";
import type { DynamicCertificates } from "./dynamic-certificates.ts";
import { inspectNodeCertificates } from "./node-certificates.ts";
import { certificatePurposes } from "./purposes.ts";
import { repairCaFiles, syncCaFiles } from "./server-ca-files.ts";

export interface ServerRenewalContext {
  readonly world: Pick<World, "log">;
  readonly nodeName: string;
  readonly storage: Storage;
  readonly directory: PkiDirectory;
  readonly repairs: RepairLog;
  readonly certificates: DynamicCertificates;
  /**
   * Reads the directory, and issues each certificate that is missing, expires soon, or lacks the name of one of
   * `nodes`.
   */
  readonly load: (nodes: readonly NodeRecord[]) => Promise<ClusterPki>;
}

/** Renews what is due, and reports the certificates to the cluster. A failed renewal becomes part of that report. */
export function renewCertificates(server: ServerRenewalContext, nodes: readonly NodeRecord[]): Promise<void> {
  return server.certificates.exclusively(async () => report(server, await renew(server, nodes)));
}

/**
 * Reissues all of this server's certificates, for `agent certs rotate`. Rejects if that fails. It needs no quorum,
 * because a bad certificate may be why there is none.
 */
export function renewAllCertificates(server: ServerRenewalContext): Promise<void> {
  return server.certificates.exclusively(async () => {
    const nodes = await readNodeRecords(server.storage, true);
    for (const name of Object.keys(certificatePurposes)) server.directory.remove(`${name}.crt`);
    const problem = await renew(server, nodes);
    // The next periodic renewal repeats the report.
    await report(server, problem).catch((error: unknown) =>
      server.world.log.warn("failed to report the certificates", { error }),
    );
    if (problem !== undefined)
      throw new Error(`failed to renew the certificates: ${problem}. The old ones stay in use`);
  });
}

/** Returns why the renewal failed, if it did. */
async function renew(server: ServerRenewalContext, nodes: readonly NodeRecord[]): Promise<string | undefined> {
  const { world, directory, certificates } = server;
  const problem = await attempt(world, async () => {
    repairCaFiles(directory, certificates.pki, server.repairs);
    const replaced = await syncCaFiles(server);
    for (const authority of replaced) certificates.replaced.add(authority);
    certificates.replace(await server.load(nodes));
  });
  if (problem !== undefined) certificates.failedRenewals++;
  return problem;
}

/** Call this only once the components use the certificates, because the cluster relies on the report. */
async function report(
  { nodeName, storage, directory }: ServerRenewalContext,
  problem: string | undefined,
): Promise<void> {
  const own = { ...inspectNodeCertificates(directory, nodeName), ...(problem === undefined ? {} : { problem }) };
  const { kvs } = await storage.range({ key: nodeCertificatesStoreKey(own.node), serializable: true });
  const isKnown = kvs[0] !== undefined && Buffer.from(kvs[0].value).equals(encodeRecord(own));
  if (!isKnown) await putCertificates(storage, own);
}

/** Returns the error message if `work` fails. */
async function attempt({ log }: Pick<World, "log">, work: () => Promise<void>): Promise<string | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    log.error("failed to renew this server's certificates", { error });
    return errorMessage(error);
  }
}
