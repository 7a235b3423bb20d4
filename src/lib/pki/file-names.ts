/** The names of the files that all servers of a cluster share. */

/** Each CA's common name, by file name without the extension. */
export const caNames = {
  ca: "kubun-ca",
  "kubelet-client-ca": "kubun-kubelet-client-ca",
  "front-proxy-ca": "kubun-front-proxy-ca",
  "etcd-ca": "kubun-etcd-ca",
  "peer-ca": "kubun-peer-ca",
} as const;
export type CaName = keyof typeof caNames;
/** File name of `ClusterPki.tokenKeys`, without the extension. */
export const tokenKeyName = "service-account";

/** No server can generate these again without locking out the rest of the cluster. */
export const sharedPkiFiles: readonly string[] = [
  ...Object.keys(caNames).flatMap((name) => [`${name}.crt`, `${name}.key`]),
  `${tokenKeyName}.key`,
];

/** Lists the CAs whose clients a kubelet admits during a rotation. An empty file would look truncated, so it says `none`. */
export const kubeletQuarantineFile = { name: "quarantine.crt", none: "none\n" } as const;
