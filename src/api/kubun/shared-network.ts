/** Pod annotations that let pods use another pod's network, as Docker's `network_mode: service:NAME` does. */

/** Offers the pod's network namespace under this name, to the pods of its namespace and node. */
export const sharedNetworkAnnotation = "kubun.dev/shared-network";

/** The pod has no address of its own, and uses the network that is offered under this name. */
export const joinNetworkAnnotation = "kubun.dev/join-network";
