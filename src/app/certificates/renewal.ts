/** Renews the certificates of a running server: each minute, when a node joins, and when an authority is replaced. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { restoreAuthorityFiles } from "#lib/pki/index.ts";
import { certificatesKey, encodeRecord, type NodeRecord, readNodes } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { Addresses } from "../config/addresses.ts";
import { loadPki } from "../config/server-certificates.ts";
import type { StartContext } from "../node.ts";
import { certificateSource } from "./certificate-source.ts";
import { putCertificates } from "./certificate-list.ts";
import type { LiveCertificates } from "./live-certificates.ts";
import { describeNode } from "./node-certificates.ts";
import { purposes } from "./purposes.ts";
import { receiveAuthorities, type ServerIdentity, updateAuthorities } from "./server-authorities.ts";

export interface RenewingServer extends StartContext {
  readonly certificates: LiveCertificates;
  readonly store: { readonly storage: Storage };
}

export function renewCertificates(
  server: RenewingServer,
  addresses: Addresses,
  nodes: readonly NodeRecord[],
): Promise<void> {
  return server.certificates.exclusively(() => renew(server, addresses, nodes));
}

/** `agent certs rotate`. */
export function renewAllCertificates(server: RenewingServer, addresses: Addresses): Promise<void> {
  return server.certificates.exclusively(async () => {
    for (const name of Object.keys(purposes)) rmSync(join(server.paths.pki, `${name}.crt`), { force: true });
    await renew(server, addresses, await readNodes(server.store.storage, true));
  });
}

async function renew(server: RenewingServer, addresses: Addresses, nodes: readonly NodeRecord[]): Promise<void> {
  const { certificates, config, paths, store } = server;
  const problem = await attempt(server, async () => {
    if (restoreAuthorityFiles(paths.pki, certificates.pki)) {
      server.world.log.warn("files of authorities were gone, and were written again", { directory: paths.pki });
    }
    const replaced = await updateAuthorities(identityOf(server));
    for (const authority of replaced) certificates.replaced.add(authority);
    certificates.replace(await loadPki(server, addresses, nodes));
  });
  // The parts use the certificates now, so the cluster may rely on it.
  const report = { ...describeNode(paths.pki, config.nodeName), ...(problem === undefined ? {} : { problem }) };
  const { kvs } = await store.storage.range({ key: certificatesKey(report.node), serializable: true });
  const isKnown = kvs[0] !== undefined && Buffer.from(kvs[0].value).equals(encodeRecord(report));
  if (!isKnown) await putCertificates(store.storage, report);
}

/**
 * For a server that reaches no quorum: the authorities may have been replaced while it was off. The peers get the new
 * certificates.
 */
export async function catchUpWithAuthorities(server: RenewingServer, addresses: Addresses): Promise<void> {
  const { certificates } = server;
  await attempt(server, () =>
    certificates.exclusively(async () => {
      if (await receiveAuthorities(identityOf(server))) certificates.replace(await loadPki(server, addresses));
    }),
  );
}

function identityOf({ world, store, config, paths, certificates }: RenewingServer): ServerIdentity {
  const { nodeKey } = certificates.pki;
  const { storage } = store;
  return { world, storage, nodeName: config.nodeName, directory: paths.pki, nodeKey, sourceAt: certificateSource };
}

/** Resolves with the message of an error. */
async function attempt({ world }: RenewingServer, work: () => Promise<void>): Promise<string | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    world.log.error("the certificates of this server could not be renewed", { error });
    return error instanceof Error ? error.message : String(error);
  }
}
