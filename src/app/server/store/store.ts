/** A server's store: its own Raft member, or an external etcd cluster. Both provide leader election. */
import { totalmem } from "node:os";
import { errorMessage, joinHostPort, splitHostPort, type World } from "#lib/base/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import {
  type Election,
  type LeaderCallbacks,
  LeaseElection,
  readNodes,
  type ServerAddress,
  TermElection,
} from "#store/cluster/index.ts";
import { createEtcdStorage } from "#store/etcd/index.ts";
import { type Member, openMember, type PeerTraffic, type SyncTimes } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { nodeIdentity } from "../../common/node.ts";
import { defineComponent, started } from "../../components/component.ts";
import { onHost } from "../../components/on-host.ts";
import { ConfigError } from "../../config/config-error.ts";
import type { DatastoreConfig, NodeConfig } from "../../config/node-config.ts";
import { certificates } from "../certificates/certificates.ts";
import { openReplicaIo, type ReplicaIo, type ReplicaOptions } from "./replica-io.ts";

export interface NodeStore {
  readonly storage: Storage;
  /** Absent with an external etcd, as are `syncTimes` and `peerTraffic`. */
  readonly member?: Member;
  readonly syncTimes?: SyncTimes;
  readonly peerTraffic?: () => Promise<PeerTraffic | undefined>;
  /** Makes the member also try these addresses for the other servers, if they differ from those in the log. */
  useServers(servers: readonly ServerAddress[]): Promise<void>;
  /** Call this before leaving the cluster; otherwise the member's removal exits the process. */
  expectRemoval(): void;
  elect(callbacks: LeaderCallbacks): Election;
  /** New connections to other members use these certificates. */
  reload(pki: ClusterPki): void;
  close(): Promise<void>;
}

export const store = defineComponent({
  name: "store",
  runsIn: "agent",
  needs: { identity: nodeIdentity, certificates, openReplicaIo },
  async start({ world, config, paths, print, identity, certificates, openReplicaIo }, { waitsFor }) {
    if (config.datastore) waitsFor(describeEtcd(config.datastore), "Check --datastore-endpoint and its certificates.");
    else waitsFor(`the store to load from ${paths.member}`, "A large store on a slow disk takes a while.");
    const { pki } = certificates;
    const replica = { world, config, paths, cluster: identity.cluster, pki };
    const opened = config.datastore
      ? await openEtcd(world, config.nodeName, config.datastore)
      : await openEmbedded(replica, await openReplicaIo(replica));
    if (config.datastore) print("store", describeEtcd(config.datastore));
    certificates.follow(["peer", "peerCa"], () => opened.reload(pki));
    return started(opened, () => opened.close());
  },
  health: ({ member }) => (member?.status().isOutOfSpace ? { code: "StoreDiskFull" } : undefined),
});

/**
 * Defaults to one eighth of the memory. With its copies in caches and controllers, an object takes about four times its
 * size.
 */
export const storeBytesMax = ({ storeMebibytes }: NodeConfig): number =>
  (storeMebibytes ?? Math.round(totalmem() / 2 ** 20 / 8)) * 2 ** 20;

async function openEmbedded({ world, config, paths, cluster }: ReplicaOptions, io: ReplicaIo): Promise<NodeStore> {
  const { clusterId, memberId } = cluster;
  let isLeaving = false;
  const election = new TermElection(world);
  const member = await openMember({
    ...io.memberOptions,
    world,
    directory: paths.member,
    onLeadership: (term) => election.setTerm(term),
    onRemoved() {
      if (!isLeaving) io.exitAsRemoved();
    },
  });
  const found = member.status();
  if (found.clusterId !== clusterId || found.memberId !== memberId) {
    await member.close();
    throw new ConfigError(
      `the log in ${paths.root} belongs to a different node than ${paths.node}; if "agent recover" was interrupted, repeat it. ` +
        'Otherwise run "agent member remove NODE" on another server, then "agent join SERVER --token-file FILE" here',
    );
  }
  return {
    storage: member.storage,
    member,
    syncTimes: io.syncTimes,
    peerTraffic: io.peerTraffic,
    async useServers(servers) {
      const moved = (await readNodes(member.storage, true)).flatMap(({ name, memberId: id, peerAddress }) => {
        const server = servers.find((each) => each.name === name);
        // A server that is waiting for a quorum serves no API, so its reachable address cannot be probed.
        const address = server?.advertised ? server.address : (server?.externalAddresses?.[0] ?? server?.address);
        return address ? [[id, joinHostPort(address, Number(splitHostPort(peerAddress).port))] as const] : [];
      });
      io.setAlternatives(new Map(moved));
    },
    expectRemoval() {
      isLeaving = true;
    },
    elect(callbacks) {
      election.start(member.storage, config.nodeName, callbacks);
      return election;
    },
    reload: io.reload,
    close: () => member.close(),
  };
}

const describeEtcd = ({ endpoints }: DatastoreConfig): string => `etcd at ${endpoints.join(", ")}`;

const openEtcd = onHost(async (world: World, nodeName: string, datastore: DatastoreConfig): Promise<NodeStore> => {
  const { endpoints, tls } = datastore;
  const storage = await createEtcdStorage({ world, endpoints, ...(tls ? { tls } : {}) }).catch((error: unknown) => {
    const why = errorMessage(error);
    const advice = "check --datastore-endpoint and its certificates";
    throw new ConfigError(`the ${describeEtcd(datastore)} does not answer (${why}); ${advice}`, { cause: error });
  });
  return {
    storage,
    useServers: async () => undefined,
    expectRemoval: () => undefined,
    elect: (callbacks) => new LeaseElection({ world, storage, name: nodeName, callbacks }),
    reload: () => undefined,
    close: () => storage.close(),
  };
});
