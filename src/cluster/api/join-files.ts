/**
 * The files that a joining node receives. A worker's private keys never leave it, and a server issues its own
 * certificates.
 */
import { workerGroup } from "#apiserver/index.ts";
import type { ServingCertificateSans } from "#cluster/certificates/index.ts";
import { caFiles, type ClusterPki, signCertificate } from "#lib/pki/index.ts";
import type { JoinResponse, NodeRecord, WorkerKeys } from "#store/cluster/index.ts";

const certificateDays = 365;

/** Signs certificates for the public keys in a worker's record. The result is keyed by path in the data directory. */
export async function workerPkiFiles(
  { name, keys }: Omit<NodeRecord, "keys"> & { readonly keys: WorkerKeys },
  pki: ClusterPki,
  { nowMs, names }: { readonly nowMs: number; readonly names: ServingCertificateSans },
): Promise<JoinResponse["files"]> {
  const times = { nowMs, validDays: certificateDays };
  const user = `system:node:${name}`;
  const signClient = (key: string, commonName: string, ...groups: readonly string[]) =>
    signCertificate(pki.ca, key, {
      ...times,
      commonName,
      usages: ["client"],
      organizations: [...groups, workerGroup(name)],
    });
  const [server, kubelet, proxy, dns] = await Promise.all([
    signCertificate(pki.kubeletCa, keys["kubelet-server"], {
      ...times,
      commonName: user,
      usages: ["server"],
      ...names,
    }),
    signClient(keys.kubelet, user, "system:nodes"),
    signClient(keys.proxy, "system:kube-proxy"),
    signClient(keys.dns, "system:dns"),
  ]);
  return inPkiDirectory({
    "ca.crt": pki.ca.trusted,
    "kubelet-client-ca.crt": pki.kubeletCa.trusted,
    "kubelet-server.crt": server,
    "kubelet.crt": kubelet,
    "proxy.crt": proxy,
    "dns.crt": dns,
  });
}

/**
 * Returns all CA keys, so that a server can issue any of the cluster's certificates, and the store's encryption keys.
 */
export function serverPkiFiles(pki: ClusterPki, encryptionKeys: string): JoinResponse["files"] {
  return { ...inPkiDirectory(caFiles(pki)), "encryption.keys": encryptionKeys };
}

function inPkiDirectory(files: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(files).map(([name, text]) => [`pki/${name}`, text]));
}
