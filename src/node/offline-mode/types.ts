/** The agent sends this to its subprocesses, so that they all enter offline mode at the same time. */
export interface ConnectivityState {
  /** `refused` means that the servers reject the node's credentials. */
  readonly type: "unknown" | "connected" | "offline" | "refused";
  /** Identifies the cluster and node whose objects are cached. If undefined, nothing is cached. */
  readonly owner: string | undefined;
  /** Present in offline mode, once the kubelet has reported. */
  readonly local?: LocalNodeView | undefined;
}

/** What a node can determine without its servers. */
export interface LocalNodeView {
  readonly pods: readonly LocalPod[];
  /** The other nodes that respond. */
  readonly reachable: readonly string[];
}

export interface LocalPod {
  /** `namespace/name`. */
  readonly name: string;
  /** The status as shown by `kubectl get pods`, or the reason why the pod has not started. */
  readonly status: string;
  readonly isReady: boolean;
  readonly addresses: readonly string[];
}

export type OfflineCacheSection = "snapshot" | "ended";

/** The cache files of one process. */
export interface CacheFiles {
  /** Returns undefined if the file does not exist. Throws if the file cannot be trusted. */
  read(part: OfflineCacheSection): Promise<string | undefined>;
  /** Writes a file durably. If `text` is undefined or the write fails, the file is removed. */
  write(part: OfflineCacheSection, text: string | undefined): Promise<void>;
}

export interface OfflineStatus {
  readonly since: string;
  readonly pods: readonly LocalPod[];
}

/** The methods that a subprocess can call on the agent. */
export interface OfflineModeMethods {
  /** See `CacheFiles`. */
  readonly readCache: (part: OfflineCacheSection) => Promise<Uint8Array | undefined>;
  readonly writeCache: (part: OfflineCacheSection, content: Uint8Array | undefined) => Promise<void>;
  readonly checkLink: () => void;
  readonly reportLocalView: (view: LocalNodeView) => void;
}
