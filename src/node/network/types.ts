/** The interface between container runtimes and the pod network: CNI's ADD, DEL and CHECK in TypeScript. */
export interface PodNetwork {
  /** Prepares the node's forwarding and addresses. Rejects with an actionable message. Idempotent. */
  start(): Promise<void>;
  /** Connects a network namespace, and allocates one address per IP family. Idempotent for the same sandbox. */
  attach(request: AttachRequest): Promise<{ readonly ips: readonly string[] }>;
  /** Releases the sandbox's addresses and interfaces. Succeeds if the sandbox has none. */
  detach(sandboxId: string): Promise<void>;
  /** Releases the addresses of all sandboxes that are not in the set, as needed after a crash. */
  retain(sandboxIds: ReadonlySet<string>): Promise<void>;
  /** Returns the name of the host end of the sandbox's veth pair, or undefined if the sandbox has no veth pair. */
  deviceOf(sandboxId: string): string | undefined;
  /**
   * Restores the rules, and tracks the host's MTU. Calls `rewire`, which should call `attach`, for each sandbox whose
   * interface is missing, is down, lacks a route or has the wrong MTU. Never rejects: failures are reported as node
   * problems.
   */
  repair(rewire: (sandboxId: string) => Promise<void>): Promise<void>;
  /** Removes all of this network's interfaces, routes, rules and files. */
  destroy(): Promise<void>;
}

export interface AttachRequest {
  readonly sandboxId: string;
  readonly pod: { readonly namespace: string; readonly name: string; readonly uid: string };
  /** Such as `/var/run/netns/<name>` or `/proc/<pid>/ns/net`. */
  readonly netnsPath: string;
  /** The sandbox gets this address if it is free. */
  readonly preferredIp?: string | undefined;
  /** If set, 127.0.0.11 in the sandbox leads to the DNS server at `address`, which resolves short names in `namespace`. */
  readonly dockerDns?: { readonly address: string; readonly namespace: string } | undefined;
  /** Only CNI plugins enforce it. */
  readonly bandwidth?: Bandwidth | undefined;
  readonly portMappings: readonly {
    readonly protocol: "TCP" | "UDP";
    readonly containerPort: number;
    readonly hostPort: number;
    readonly hostIp: string;
  }[];
}

/** In bits per second, from the pod's point of view. */
export interface Bandwidth {
  readonly ingress?: number | undefined;
  readonly egress?: number | undefined;
}

/**
 * How pod traffic reaches another node. `blocked` means that encryption is required but impossible, so no packets are
 * sent or accepted.
 */
export type Encapsulation = "routes" | "vxlan" | "wireguard" | "blocked";

/** The route to one pod CIDR of another node. The next hop is that node or a relay. */
export interface PeerRoute {
  readonly podCidr: string;
  readonly encapsulation: Encapsulation;
  /** Address of the next hop, or of its NAT router. */
  readonly address: string;
  /** Maximum pod packet size. Defaults to the interface's MTU. */
  readonly mtu?: number | undefined;
  /** An address of the node itself, which pods reach over the same route. */
  readonly nodeAddress?: string;
  /** The address by which the next hop knows this node. Defaults to the kernel's choice. */
  readonly source?: string | undefined;

  // The remaining fields apply only to VXLAN.
  /** The next hop's first pod CIDR. Defaults to `podCidr`. */
  readonly firstPodCidr?: string;
  /** If set, all packets form a single UDP flow between this remote port and the local tunnel port. */
  readonly port?: number | undefined;
  /** Addresses from which the next hop may send, on any port. Defaults to `address`. */
  readonly senders?: readonly string[];
}

/** The kernel configuration that the path probes need. */
export interface PathProbeConfig {
  /** Routes probes for each pod network `address` directly to the host `gateway`. */
  readonly routeProbes: readonly { readonly address: string; readonly gateway: string }[];
  readonly probesTunnels: boolean;
}
