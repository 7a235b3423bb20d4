/** A server's store: its own Raft member, or an external etcd cluster. Both provide leader election. */
import { joinHostPort, splitHostPort } from "#lib/base/index.ts";
import { readNodeRecords, RaftTermElection } from "#store/cluster/index.ts";
import { CorruptionError, DiskError, openMember } from "#store/member/index.ts";
import { hostMemoryBytes } from "#lib/base/io.ts";
import { nodeIdentity } from "../../common/node.ts";
import { defineComponent, startedComponent } from "../../components/component.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { openReplicaIo, type ReplicaIo, type ReplicaOptions } from "./replica-io.host.ts";
import type { NodeStore } from "./node-store.ts";
import { describeEtcd, openEtcd } from "./external-etcd.host.ts";

export interface StoreAttempt {
  /** Undefined if the replica could not be opened. */
  readonly store: NodeStore | undefined;
  /** Resolves with the error that has kept the replica from opening, or has stopped it. */
  readonly failed: Promise<unknown>;
}

/** Damage does not fail this component, so that the server can run its pods without a store (repair.host.ts). */
export const storeAttempt = defineComponent({
  name: "store-open",
  runsIn: "agent",
  needs: { identity: nodeIdentity, certificates, openReplicaIo },
  async start({ world, config, paths, print, identity, certificates, openReplicaIo }, { waitsFor }) {
    if (config.datastore) waitsFor(describeEtcd(config.datastore), "Check --datastore-endpoint and its certificates.");
    else waitsFor(`the store to load from ${paths.member}`, "A large store on a slow disk takes a while.");
    const { pki } = certificates;
    const replica = { world, config, paths, identity, pki };
    const { promise: failed, resolve: fail } = Promise.withResolvers<unknown>();
    try {
      const opened = config.datastore
        ? await openEtcd(world, config.nodeName, config.datastore)
        : await openEmbedded(replica, await openReplicaIo(replica), fail);
      if (config.datastore) print("store", describeEtcd(config.datastore));
      certificates.follow(["peer", "peerCa"], () => opened.reload(pki));
      return startedComponent<StoreAttempt>({ store: opened, failed }, () => opened.close());
    } catch (error) {
      if (identity.isFirstStart || !isReplicaFault(error)) throw error;
      fail(error);
      return startedComponent<StoreAttempt>({ store: undefined, failed });
    }
  },
});

function isReplicaFault(error: unknown): boolean {
  if (error instanceof DiskError) return error.type === "Failed" || error.type === "NotFound";
  return error instanceof CorruptionError || (error instanceof Error && isReplicaFault(error.cause));
}

export const store = defineComponent({
  name: "store",
  runsIn: "agent",
  needs: { attempt: storeAttempt },
  async start({ attempt }) {
    if (attempt.store === undefined) throw await attempt.failed;
    return startedComponent(attempt.store);
  },
  health: ({ member }) => (member?.status().isOutOfSpace ? { code: "StoreDiskFull" } : undefined),
});

/**
 * Defaults to one eighth of the memory. With its copies in caches and controllers, an object takes about four times its
 * size.
 */
export const storeBytesMax = ({ storeMebibytes }: NodeConfig): number =>
  (storeMebibytes ?? Math.round(hostMemoryBytes() / 2 ** 20 / 8)) * 2 ** 20;

async function openEmbedded(
  { world, config, paths, identity }: ReplicaOptions,
  io: ReplicaIo,
  onFailed: (error: unknown) => void,
): Promise<NodeStore> {
  const { clusterId, memberId } = identity.cluster;
  let isLeaving = false;
  const election = new RaftTermElection(world);
  const member = await openMember({
    ...io.memberOptions,
    world,
    directory: paths.member,
    onLeadership: (term) => election.setTerm(term),
    onFatal(error) {
      io.memberOptions.onFatal(error);
      onFailed(error);
    },
    onRemoved() {
      if (!isLeaving) io.exitAsRemoved();
    },
  });
  const found = member.status();
  if (found.clusterId !== clusterId || found.memberId !== memberId) {
    await member.close();
    throw new CorruptionError(`the log in ${paths.member} belongs to a different member than ${paths.node}`);
  }
  io.onOpened?.();
  return {
    storage: member.storage,
    member,
    syncTimes: io.syncTimes,
    peerTraffic: io.peerTraffic,
    expectPeers: io.expectPeers,
    async useServers(servers) {
      const moved = (await readNodeRecords(member.storage, true)).flatMap(({ name, memberId: id, peerAddress }) => {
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
