/** Decides which node client certificates the API server accepts. */
import { type CertificateUser, workerNameOf } from "#apiserver/index.ts";
import { readNodeRecord } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

/**
 * Accepts a worker's certificate only while the node's record has its key. The certificate is therefore revoked
 * immediately when the node is removed or rejoins with new keys. Returns undefined for all other certificates: the API
 * server itself tracks the keys of kubelets that used a CSR instead of joining. Those kubelets cannot use the name of a
 * joined node.
 */
export function isNodeCertificateAccepted(
  storage: Storage,
  user: CertificateUser,
): Promise<boolean | undefined> | undefined {
  const { groups, publicKey } = user;
  const worker = workerNameOf(groups);
  const name = nodeNameOfCertificate(user);
  if (name === undefined || publicKey === undefined) return undefined;
  const hasKey = async (serializable: boolean): Promise<boolean | undefined> => {
    const record = await readNodeRecord(storage, name, { serializable });
    if (record === undefined) return worker === undefined ? undefined : false;
    return [record.keys, record.formerKeys].some((keys) => Object.values(keys ?? {}).includes(publicKey));
  };
  // Retry with a linearizable read, because this replica may not have seen the join yet.
  return hasKey(true).then((isKnown) => (isKnown === false ? hasKey(false) : isKnown));
}

/** Returns the node whose kubelet or other component the certificate identifies. */
export const nodeNameOfCertificate = ({ username, groups }: CertificateUser): string | undefined =>
  workerNameOf(groups) ?? (groups.includes("system:nodes") ? /^system:node:(.+)$/.exec(username)?.[1] : undefined);
