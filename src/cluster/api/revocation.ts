/** Which client certificates of nodes are accepted. */
import { type CertificateUser, workerOf } from "#apiserver/index.ts";
import { readNode } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

/**
 * A certificate of a worker is accepted as long as the record of the node has its key. So it ends at once when the node
 * is removed, or joins again with other keys. Returns undefined for all other certificates: the API server knows the
 * keys of kubelets that have not joined, but asked for a certificate. Such a kubelet cannot have the name of a node
 * that joined.
 */
export function isAccepted(
  storage: Storage,
  { username, groups, publicKey }: CertificateUser,
): Promise<boolean | undefined> | undefined {
  const worker = workerOf(groups);
  const name = worker ?? (groups.includes("system:nodes") ? /^system:node:(.+)$/.exec(username)?.[1] : undefined);
  if (name === undefined || publicKey === undefined) return undefined;
  const hasKey = async (serializable: boolean): Promise<boolean | undefined> => {
    const record = await readNode(storage, name, { serializable });
    if (record === undefined) return worker === undefined ? undefined : false;
    return Object.values(record.keys ?? {}).includes(publicKey);
  };
  // This replica may not know yet that the worker has joined.
  return hasKey(true).then((isKnown) => (isKnown === false ? hasKey(false) : isKnown));
}
