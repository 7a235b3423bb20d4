/** The disk, the peer connections and the consensus thread of a server's Raft member. */
import { rejoinAdvice } from "#cluster/membership/index.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import {
  createFileDisk,
  type MemberOptions,
  type PeerTraffic,
  startConsensusThread,
  FsyncDurations,
} from "#store/member/index.ts";
import { exitCodes } from "../../components/exit-codes.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import { recordLastFailure } from "../../config/data-directory/last-failure.ts";
import type { NodeFileCluster } from "../../config/data-directory/node-file.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import { assertRaftLogExists } from "../../config/data-directory/store-record.ts";
import { bindAddress } from "../../config/network/addresses.ts";
import type { NodeConfig } from "../../config/node-config.ts";

export interface ReplicaIo {
  readonly memberOptions: Omit<MemberOptions, "world" | "directory" | "onLeadership" | "onRemoved">;
  readonly syncTimes?: FsyncDurations;
  readonly peerTraffic?: () => Promise<PeerTraffic | undefined>;
  /** Sets additional `host:port` addresses at which the member dials its peers, keyed by member ID. */
  readonly setAlternatives: (addresses: ReadonlyMap<number, string>) => void;
  /** New peer connections use these certificates. */
  readonly reload: (pki: ClusterPki) => void;
  /** Deletes the offline caches, and exits the process. */
  readonly exitAsRemoved: () => void;
}

export interface ReplicaOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly cluster: NodeFileCluster;
  readonly pki: ClusterPki;
}

/** This space is enough to remove thousands of pods while the disk is full. */
const diskReserveBytes = 8 * 1024 * 1024;

export const openReplicaIo = defineHostFunction(async (options: ReplicaOptions): Promise<ReplicaIo> => {
  const { world, config, paths, cluster, pki } = options;
  const { clusterId, memberId, clusterInit } = cluster;
  assertRaftLogExists(paths, cluster, config.nodeName);
  const syncTimes = new FsyncDurations();
  const consensus = await startConsensusThread({
    syncTimes: syncTimes.buffer,
    directory: paths.member,
    reserveBytes: diskReserveBytes,
    logLevel: config.logLevel,
    peers: {
      clusterId,
      memberId,
      listen: { hostname: bindAddress(config), port: config.peerPort },
      tls: peerTls(pki),
    },
  });
  return {
    memberOptions: {
      consensus,
      disk: createFileDisk(),
      repairs: new Quarantine(world, paths.quarantine),
      origin: { clusterId, memberId, ...(clusterInit ? { clusterInit } : {}) },
      onFatal(error) {
        // After a failed write, it is unknown which log entries are durable, so no further request may be served.
        world.log.error("failed to write the Raft log, exiting", { error });
        recordLastFailure(paths, `failed to write the store's log: ${errorMessage(error)}`);
        process.exit(exitCodes.failed);
      },
    },
    syncTimes,
    peerTraffic: () => consensus.traffic(),
    setAlternatives: (addresses) => consensus.setAlternatives(addresses),
    reload: (next) => consensus.reload(peerTls(next)),
    exitAsRemoved() {
      world.log.error(`this server was removed from the cluster; ${rejoinAdvice}`);
      for (const path of [paths.offlineKey, paths.offline]) removeTreeDurablySync(path);
      recordLastFailure(paths, `this server was removed from the cluster; ${rejoinAdvice}`);
      process.exit(exitCodes.removed);
    },
  };
});

function peerTls({ peer, peerCa }: ClusterPki) {
  if (peer === undefined) throw new TypeError("a server with a Raft member needs a certificate for its peers");
  return { ca: peerCa.trusted, cert: peer.certificate, key: peer.key };
}
