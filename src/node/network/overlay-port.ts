/**
 * All tunnels between nodes use this UDP port, so no pod and no Service may take it. flannel and Cilium use it, too, so many
 * firewalls of clusters allow it already.
 */
export const overlayPort = 8_472;

/** WireGuard and the probes of tunnels listen on these ports. On the wire, their packets have `overlayPort`. */
export const localPorts = { wireguard: 8_474, probe: 8_475 } as const;

/** The probes of plain routes use this UDP port, between addresses of the pod network. */
export const routeProbePort = 8_476;

/** No Service may take one of these UDP ports at the address of a node. */
export const podNetworkPorts: readonly number[] = [overlayPort, ...Object.values(localPorts), routeProbePort];
