/** The disk, the peer connections and the consensus thread of a server's Raft member. */
import { rejoinAdvice } from "#cluster/membership/index.ts";
import { anyAddress, type World } from "#lib/base/index.ts";
import { removeTreeDurablySync } from "#lib/linux/io.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import {
  CorruptionError,
  createFileDisk,
  type MemberOptions,
  type PeerTraffic,
  startConsensusThread,
  FsyncDurations,
} from "#store/member/index.ts";
import { exitCodes } from "../../components/exit-codes.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import { recordLastFailure } from "../../config/data-directory/last-failure.ts";
import type { NodeIdentity } from "../../config/data-directory/node-identity.ts";
import type { DataPaths } from "../../config/data-directory/paths.ts";
import { isRaftLogLost, listUnfinishedRecoveries, readStoreRecord } from "../../config/data-directory/store-record.ts";
import { bindAddress } from "../../config/network/addresses.ts";
import type { NodeConfig } from "../../config/node-config.ts";

export interface ReplicaIo {
  readonly memberOptions: Omit<MemberOptions, "world" | "directory" | "onLeadership" | "onRemoved">;
  readonly syncTimes?: FsyncDurations;
  readonly peerTraffic?: () => Promise<PeerTraffic | undefined>;
  readonly expectPeers?: () => void;
  /** Sets additional `host:port` addresses at which the member dials its peers, keyed by member ID. */
  readonly setAlternatives: (addresses: ReadonlyMap<number, string>) => void;
  /** New peer connections use these certificates. */
  readonly reload: (pki: ClusterPki) => void;
  /** Call this once the member has opened its own log. */
  readonly onOpened?: () => void;
  /** Deletes the offline caches, and exits the process. */
  readonly exitAsRemoved: () => void;
}

export interface ReplicaOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly identity: NodeIdentity;
  readonly pki: ClusterPki;
}

/** This space is enough to remove thousands of pods while the disk is full. */
const diskReserveBytes = 8 * 1024 * 1024;

export const openReplicaIo = defineHostFunction(async (options: ReplicaOptions): Promise<ReplicaIo> => {
  const { world, config, paths, identity, pki } = options;
  const repairs = new Quarantine(world, paths.quarantine);
  if (identity.cluster.replica === "obsolete") {
    await setReplicaAside(paths.member, identity.cluster.memberId, repairs);
    identity.changeCluster({ replica: undefined });
  }

  const { cluster } = identity;
  const { clusterId, memberId, clusterInit } = cluster;
  if (isRaftLogLost(paths, cluster)) throw new CorruptionError(`the log ${paths.member}/*.log is missing`);
  // A single server has no better copy, so it starts after its disk has dropped the last writes, and reports them.
  const hasPeers = cluster.servers.some(({ name }) => name !== config.nodeName);
  const reachedIndex = hasPeers ? (readStoreRecord(paths, cluster)?.index ?? 0) : 0;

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
      // A member that has joined must accept its leader before it knows any peer.
      startsOnLoopback: clusterInit && Object.values<string>(anyAddress).includes(bindAddress(config)),
    },
  });
  return {
    memberOptions: {
      consensus,
      disk: createFileDisk(),
      repairs,
      reachedIndex,
      origin: { clusterId, memberId, ...(clusterInit ? { clusterInit } : {}) },
      onFatal: (error) => world.log.error("the replica has stopped", { error }),
    },
    syncTimes,
    peerTraffic: () => consensus.traffic(),
    expectPeers: () => consensus.expectPeers(),
    setAlternatives: (addresses) => consensus.setAlternatives(addresses),
    reload: (next) => consensus.reload(peerTls(next)),
    // A later recovery would prefer such a log to any snapshot, however long this store has run since.
    onOpened: () => listUnfinishedRecoveries(paths).forEach((path) => removeTreeDurablySync(path)),
    exitAsRemoved: () => exitAsRemoved(world, paths),
  };
});

export function exitAsRemoved({ log }: World, paths: DataPaths): never {
  log.error(`this server was removed from the cluster; ${rejoinAdvice}`);
  for (const path of [paths.offlineKey, paths.offline]) removeTreeDurablySync(path);
  recordLastFailure(paths, `this server was removed from the cluster; ${rejoinAdvice}`);
  process.exit(exitCodes.removed);
}

/** Moves the files one by one, because the directory may be a mount point. */
async function setReplicaAside(directory: string, newMemberId: number, repairs: Quarantine): Promise<void> {
  const disk = createFileDisk();
  await disk.makeDirectory(directory);
  const paths = (await disk.list(directory)).filter(isReplicaFile).map((name) => `${directory}/${name}`);
  if (paths.length > 0) repairs.keepReplica(newMemberId, paths);
  for (const path of paths) await disk.remove(path);
  await disk.syncDirectory(directory);
}

export const isReplicaFile = (name: string): boolean => /^[0-9a-f]{16}\.(log|snapshot|incoming)$/.test(name);

function peerTls({ peer, peerCa }: ClusterPki) {
  if (peer === undefined) throw new TypeError("a server with a Raft member needs a certificate for its peers");
  return { ca: peerCa.trusted, cert: peer.certificate, key: peer.key };
}
