/** Configuration and dependencies of the kubelet. */
import type { Client } from "#api/client/index.ts";
import type { ServerListOfferResponse } from "#api/kubelet/index.ts";
import type { Pod, Taint } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { RevocationList } from "#lib/pki/io.ts";
import type { OfflineCache } from "#node/offline-mode/index.ts";
import type { Runtime } from "#node/runtime/index.ts";
import type { SharedImages } from "./containers/images.ts";
import type { NamedDirectory } from "./eviction/disk-consumers.ts";
import type { EvictionPolicy } from "./eviction/eviction-manager.ts";
import type { Reservations } from "./eviction/reserved.ts";
import type { ImageGcPolicy } from "./eviction/unused-images.ts";
import type { KubeletExtension } from "./extension.ts";
import type { KubeletHost } from "./host.ts";
import type { HeartbeatInstance } from "./node/node-heartbeats.ts";
import type { NodeStatusInput } from "./node/node-status.ts";
import type { PluginCall, PluginWatch } from "./plugins/plugin-call.ts";
import type { ResolvePeer } from "./storage/storage-host.ts";
import type { IsQuarantined } from "./server/access/kubelet-auth.ts";

export interface KubeletOptions extends Reservations {
  readonly world: World;
  readonly client: Client;
  /** The client's offline cache, which lets the kubelet start pods without the API server. */
  readonly offlineCache?: OfflineCache | undefined;
  /** If omitted, only the API server knows which user certificates were revoked. */
  readonly revocations?: RevocationList;
  readonly isQuarantined?: IsQuarantined;
  readonly runtime: Runtime;
  readonly host: KubeletHost;
  readonly nodeName: string;
  /** Distinguishes this machine from a clone of it. If omitted, clones are not detected. */
  readonly instance?: HeartbeatInstance;
  /** The kubelet's state directory, which holds pod directories and volumes. */
  readonly directory: string;
  /** Root of the container logs (`pod-logs.ts`). Defaults to `<directory>/logs`. */
  readonly logDirectory?: string;
  readonly addresses: NodeStatusInput["addresses"];
  /** Defaults to the machine's full resources. */
  readonly capacity?: Readonly<Record<string, string>>;
  /** Defaults to the capacity minus the reservations and the hard eviction thresholds. */
  readonly allocatable?: Readonly<Record<string, string>>;
  readonly maxPods?: number;
  /** Whether containers without a seccomp profile get `RuntimeDefault`. Defaults to true. */
  readonly seccompDefault?: boolean;
  /** Maximum processes and threads per pod. Defaults to half of the host's limit. */
  readonly podPidsLimit?: number | undefined;
  /** Maximum container restart backoff. Defaults to 5 minutes. */
  readonly restartDelayMsMax?: number | undefined;
  /** Defaults to `defaultEvictionPolicy`. */
  readonly eviction?: EvictionPolicy;
  readonly imageGarbageCollection?: ImageGcPolicy;
  /** The directories of other components, which the kubelet measures when it names what fills the disk. */
  readonly otherDirectories?: readonly NamedDirectory[];
  readonly labels?: Readonly<Record<string, string>>;
  /** Applied only when the Node is created. */
  readonly taints?: readonly Taint[];
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  /** False if Service names on this node never resolve to virtual IPs. Defaults to true. */
  readonly hasVirtualIps?: boolean;
  /** For example, `v1.36.0+kubun`. */
  readonly version: string;
  /** The kubelet's port, as published in the Node status. */
  readonly port: number;
  /** If omitted, every pod may use the network immediately. */
  readonly admitToNetwork?: AdmitToNetwork;
  readonly cni?:
    | {
        /** Keeps the node not ready until its CNI plugin is installed. Pods in the host network run regardless. */
        readonly notReady: string | undefined;
        /** The plugins that new sandboxes get. */
        readonly pluginTypes: readonly string[];
        onInstalled(listener: () => void): void;
      }
    | undefined;
  /** Returns the metrics of the node's other components, in the Prometheus text format. */
  readonly moreMetrics?: () => Promise<string>;
  /**
   * Handles the server list that a restored cluster posts to `/servers`, and returns the response. Only set on worker
   * nodes.
   */
  readonly offerServers?: ((servers: unknown) => Promise<ServerListOfferResponse>) | undefined;
  /** The images that were loaded on nodes of the cluster. */
  readonly sharedImages?: SharedImages | undefined;
  /** Connects to another node, to fetch volumes from it. */
  readonly reachPeer?: ResolvePeer;
  readonly extensions?: readonly KubeletExtension[];
  /** Where device and CSI drivers register and mount. Defaults to `directory`. */
  readonly driverDirectory?: string;
  /** `callPlugin` and `watchPlugin` call drivers. Both default to gRPC over the driver's socket. */
  readonly callPlugin?: PluginCall;
  readonly watchPlugin?: PluginWatch;
  /** Directory of the static pod manifests. */
  readonly manifestDirectory?: string | undefined;
  /**
   * Saves bandwidth and the servers' CPU time: unless it has fenced pods, the node sends no heartbeats and only renews its
   * lease, four times per lease duration.
   */
  readonly isLeaseOnly?: boolean;
  /**
   * While this returns true, the node renews its lease and reports its unchanged status at fixed wall-clock times, so
   * that the writes of several nodes share the servers' file system journal commits.
   */
  readonly alignsWrites?: () => boolean;
  readonly leasePeriodMs?: number;
  readonly leaseDurationSeconds?: number;
}

/**
 * Resolves to undefined once the containers of a new sandbox may use the network, or to the reason why they must not
 * start yet. Never rejects.
 */
export type AdmitToNetwork = (pod: Pod, addresses: readonly string[]) => Promise<string | undefined>;
