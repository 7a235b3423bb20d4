/**
 * The store of a server: its own Raft member, or an external etcd cluster. Both have a way to elect the server that
 * runs the leader tasks.
 */
import type { World } from "#lib/base/index.ts";
import { type LeaderCallbacks, type Election, LeaseElection, TermElection } from "#store/cluster/index.ts";
import { createEtcdStorage } from "#store/etcd/index.ts";
import { createFileDisk, type Member, openMember, startConsensusThread } from "#store/member/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { bindAddress } from "../config/addresses.ts";
import type { DatastoreConfig, NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/config-error.ts";
import type { NodeFile } from "../config/node-file.ts";
import type { DataPaths } from "../config/paths.ts";
import { exitCodes } from "../supervision/exit-codes.ts";

export interface NodeStore {
  readonly storage: Storage;
  /** Absent with an external etcd. */
  readonly member?: Member;
  /** Printed by `agent up`. */
  readonly description: string;
  elect(callbacks: LeaderCallbacks): Election;
  /** Connections to other members that are opened from now on use these certificates. */
  reload(pki: ClusterPki): void;
  close(): Promise<void>;
}

export interface NodeStoreOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly node: NodeFile;
  readonly pki: ClusterPki;
  /** Called when the cluster has removed this member. Returns true if `agent leave` requested it. */
  readonly onRemoved: () => boolean;
}

export function openNodeStore(options: NodeStoreOptions): Promise<NodeStore> {
  const { datastore } = options.config;
  return datastore === undefined ? openEmbedded(options) : openEtcd(options, datastore);
}

/** Enough to remove thousands of pods while the disk is full. */
const diskReserveBytes = 8 * 1024 * 1024;

async function openEmbedded({ world, config, paths, node, pki, onRemoved }: NodeStoreOptions): Promise<NodeStore> {
  const { clusterId, memberId, isFounder } = node.cluster;
  const election = new TermElection(world);
  const consensus = await startConsensusThread({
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
  const member = await openMember({
    world,
    consensus,
    disk: createFileDisk(),
    directory: paths.member,
    origin: { clusterId, memberId, ...(isFounder ? { isFounder } : {}) },
    onLeadership: (term) => election.setTerm(term),
    onRemoved: () => {
      if (onRemoved()) return;
      world.log.error('this server was removed from the cluster; run "agent reset", then let it join anew');
      process.exit(exitCodes.removed);
    },
    onFatal: (error) => {
      // It is unknown which entries are durable, so no request may be answered any more.
      world.log.error("the log cannot be written; ending the process", { error });
      process.exit(exitCodes.failed);
    },
  });
  const found = member.status();
  if (found.clusterId !== clusterId || found.memberId !== memberId) {
    await member.close();
    throw new ConfigError(
      `${paths.root} holds the log of another node than ${paths.node} says; restore one of them, or run "agent reset"`,
    );
  }
  return {
    storage: member.storage,
    member,
    description: "embedded",
    elect(callbacks) {
      election.start(member.storage, config.nodeName, callbacks);
      return election;
    },
    reload: (next) => consensus.reload(peerTls(next)),
    close: () => member.close(),
  };
}

function peerTls({ peer, peerCa }: ClusterPki) {
  if (peer === undefined) throw new TypeError("a server with a Raft member needs a certificate for its peers");
  return { ca: peerCa.trusted, cert: peer.certificate, key: peer.key };
}

async function openEtcd({ world, config }: NodeStoreOptions, datastore: DatastoreConfig): Promise<NodeStore> {
  const { endpoints, tls } = datastore;
  const description = `etcd at ${endpoints.join(", ")}`;
  const storage = await createEtcdStorage({ world, endpoints, ...(tls ? { tls } : {}) }).catch((error: unknown) => {
    const why = error instanceof Error ? error.message : String(error);
    const advice = "check --datastore-endpoint and its certificates";
    throw new ConfigError(`the ${description} does not answer (${why}); ${advice}`, { cause: error });
  });
  return {
    storage,
    description,
    elect: (callbacks) => new LeaseElection({ world, storage, name: config.nodeName, callbacks }),
    reload: () => undefined,
    close: () => storage.close(),
  };
}
