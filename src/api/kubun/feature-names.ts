/** Names that a feature owns, but that the core or another feature must recognize. */

/** Node label whose value is the name of the node's NodePool. */
export const nodePoolLabel = "kubun.dev/node-pool";

/** Names the restore that created an object, or that moved the directory of a PersistentVolume to another node. */
export const restoredByAnnotation = "kubun.dev/restored-by";

export const gatewayGroup = "gateway.networking.k8s.io";

/** Name of the built-in IngressClass. */
export const builtInIngressClassName = "kubun";
