/** How a client recognizes the servers of one cluster. The CA is not enough, because a restored cluster shares it. */

/** The response header in which `/livez` and `/readyz` return the cluster's ID. */
export const clusterIdHeader = "kubun-cluster-id";

/** The name of the extension of a kubeconfig's `cluster` entry whose value is a `ClusterExtension`. */
export const clusterExtensionName = "kubun.dev/cluster";

export interface ClusterExtension {
  readonly id: string;
  /** The URL of the floating API address. */
  readonly floatingServer?: string;
}
