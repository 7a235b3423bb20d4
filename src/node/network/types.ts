/** The interface between container runtimes and the pod network: CNI's ADD, DEL and CHECK in TypeScript. */
export interface PodNetwork {
  /** Prepares the node (forwarding, addresses); rejects with a message that says what to do. The call is idempotent. */
  start(): Promise<void>;
  /**
   * Connects a network namespace and allocates its address of each IP family. The call is idempotent for the same
   * sandbox.
   */
  attach(request: AttachRequest): Promise<{ readonly ips: readonly string[] }>;
  /** Releases address and devices. Succeeds when nothing is there. */
  detach(sandboxId: string): Promise<void>;
  /** Releases the addresses of sandboxes that are not in the set, as after a crash. */
  retain(sandboxIds: ReadonlySet<string>): Promise<void>;
  /** Returns the name of the node's end of the sandbox's network device, or undefined if it has none. */
  deviceOf(sandboxId: string): string | undefined;
  /**
   * Repairs the rules, and follows the MTU of the machine. Calls `rewire` for each sandbox whose device is missing or down, lacks
   * a route, or has another MTU; `attach` repairs those. Never rejects: a failure becomes a problem of the node.
   */
  repair(rewire: (sandboxId: string) => Promise<void>): Promise<void>;
  /** Removes every device, route, rule and file of this network. */
  destroy(): Promise<void>;
}

export interface AttachRequest {
  readonly sandboxId: string;
  /** `netnsPath` looks like `/run/kubun/netns/<id>`. `/proc/<pid>/ns/net` works too. */
  readonly netnsPath: string;
  /** The sandbox gets this address if it is free. */
  readonly preferredIp?: string | undefined;
  readonly portMappings: readonly {
    readonly protocol: "TCP" | "UDP";
    readonly containerPort: number;
    readonly hostPort: number;
    readonly hostIp: string;
  }[];
}

/** A `PeerNode` is one range of pod addresses of another node, and the way to it. */
export interface PeerNode {
  readonly podCidr: string;
  /** `firstPodCidr` is the first of the node's ranges. The default is `podCidr`. */
  readonly firstPodCidr?: string;
  /** `address` is the address of the other machine. If it is of another family than `podCidr`, the way is a tunnel. */
  readonly address: string;
  /** `source` is the address by which the other machine knows this one. The default is the kernel's choice. */
  readonly source?: string;
}
