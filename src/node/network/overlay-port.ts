/**
 * The tunnel between nodes uses this UDP port, so no pod and no Service may take it. flannel and Cilium use it, too, so many
 * firewalls of clusters allow it already.
 */
export const overlayPort = 8_472;
