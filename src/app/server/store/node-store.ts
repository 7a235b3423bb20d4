/** The interface of a server's store. */
import type { ClusterPki } from "#lib/pki/index.ts";
import type { Election, LeaderCallbacks, ServerAddress } from "#store/cluster/index.ts";
import type { Member, PeerTraffic, FsyncDurations } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

export interface NodeStore {
  readonly storage: Storage;
  /** Absent with an external etcd, as are `syncTimes` and `peerTraffic`. */
  readonly member?: Member;
  readonly syncTimes?: FsyncDurations;
  readonly peerTraffic?: () => Promise<PeerTraffic | undefined>;
  /** Opens the peer port, which a single server binds only to loopback, to other machines. */
  readonly expectPeers?: () => void;
  /** Makes the member also try these addresses for the other servers, if they differ from those in the log. */
  useServers(servers: readonly ServerAddress[]): Promise<void>;
  /** Call this before leaving the cluster; otherwise the member's removal exits the process. */
  expectRemoval(): void;
  elect(callbacks: LeaderCallbacks): Election;
  /** New connections to other members use these certificates. */
  reload(pki: ClusterPki): void;
  close(): Promise<void>;
}
