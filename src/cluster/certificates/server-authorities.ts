/** Keeps a server's CAs in sync with its cluster, during a rotation and after the server was offline. */
import * as v from "valibot";
import { getKey, joinHostPort, type World } from "#lib/base/index.ts";
import { decodeJson, dictionary } from "#lib/base/schema/index.ts";
import { keyProof, type PkiDirectory, rotateCaFiles, unseal, writeCaFiles } from "#lib/pki/index.ts";
import { type CaRecord, readCaRecords, readNodes, type RenewalRequest, renewalText } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { CertificateSource } from "./certificate-source.ts";
import { describeNode } from "./node-certificates.ts";

export interface ServerIdentity {
  readonly world: Pick<World, "log">;
  readonly storage: Storage;
  readonly nodeName: string;
  readonly folder: PkiDirectory;
  /** PEM. */
  readonly nodeKey: string;
  /** Returns a source that queries the server at a URL. */
  readonly sourceAt: (url: string) => CertificateSource;
}

/** Updates the CA files to match the cluster's records. Returns the CAs that are no longer trusted, in PEM. */
export async function updateAuthorities(server: ServerIdentity): Promise<readonly string[]> {
  const records = await readCaRecords(server.storage, true);
  if (records.length === 0) return [];
  const { authorities } = describeNode(server.folder, server.nodeName);
  const lacking = records.filter((record) => {
    if (record.replacement !== undefined) return !takeStep(server, record);
    return !authorities.some(({ name, fingerprint }) => name === record.name && fingerprint === record.newest);
  });
  if (lacking.length > 0) await receiveAuthorities(server);
  return records
    .filter(({ replacement }) => replacement === undefined || replacement.step === "remove")
    .flatMap(({ successions }) => successions.map(({ before }) => before));
}

/** Returns false if the record has no copy of the new CA key for this server. */
function takeStep({ folder, nodeName, nodeKey }: ServerIdentity, { name, replacement }: CaRecord): boolean {
  const { certificate, keys, step } = replacement!;
  const next = { certificate };
  if (rotateCaFiles(folder, name, { next, step })) return true;
  const sealed = getKey(keys, nodeName);
  return sealed !== undefined && rotateCaFiles(folder, name, { next: { ...next, key: unseal(nodeKey, sealed) }, step });
}

/**
 * Fetches all CAs from another server, authenticating with the node key. The server list comes from the local replica,
 * so this works without a quorum. Returns whether any server responded.
 */
export async function receiveAuthorities(server: ServerIdentity): Promise<boolean> {
  const { storage, nodeName, folder, nodeKey, world } = server;
  const others = (await readNodes(storage, true)).filter(({ name, role }) => role === "server" && name !== nodeName);
  const ways = others.flatMap((each) =>
    [each.address, ...(each.externalAddresses ?? [])].map((address) => ({ ...each, address })),
  );
  const request: RenewalRequest = { name: nodeName, proof: keyProof.create(nodeKey, renewalText(nodeName)) };
  for (const { name, address, apiPort } of ways) {
    try {
      const trusted = folder.read("ca.crt");
      const { sealed } = await server.sourceAt(`https://${joinHostPort(address, apiPort)}`).renew(request, trusted);
      if (sealed === undefined) continue;
      writeCaFiles(folder, decodeJson(dictionary(v.string()), unseal(nodeKey, sealed), `the response from ${name}`));
      world.log.info("received the cluster's CAs", { from: name });
      return true;
    } catch (error) {
      world.log.info("failed to fetch the cluster's CAs", { server: name, error });
    }
  }
  return false;
}
