/** Offers the store of this server to etcd's tools, such as `etcdctl`. */
import { joinHostPort, type World } from "#lib/base/index.ts";
import { serveEtcd, type EtcdMember, type EtcdServer, type EtcdStatus } from "#store/etcd/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";

export interface EtcdListen {
  readonly address: string;
  readonly port: number;
}

export interface EtcdApiOptions {
  readonly world: World;
  readonly member: Member;
  readonly listen: EtcdListen;
  readonly pki: ClusterPki;
  readonly nodeName: string;
  /** The records of all nodes, with the addresses of their etcd APIs. */
  readonly nodes: () => readonly NodeRecord[];
}

/** Keys of the Kubernetes API and of the cluster. They can be read here, but only the API server changes them. */
const readOnlyPrefixes = ["/registry/", "/kubun/"];

export function serveEtcdApi({ world, member, listen, pki, nodeName, nodes }: EtcdApiOptions): Promise<EtcdServer> {
  return serveEtcd({
    world,
    storage: member.storage,
    ...listen,
    tls: etcdTls(pki),
    status: () => etcdStatus(member, { nodeName, listen }, nodes()),
    readOnlyPrefixes,
  });
}

export const etcdTls = ({ etcdServer, etcdCa }: ClusterPki) => ({
  key: etcdServer.key,
  cert: etcdServer.certificate,
  clientCa: etcdCa.trusted,
});

function etcdStatus(
  member: Member,
  own: { readonly nodeName: string; readonly listen: EtcdListen },
  nodes: readonly NodeRecord[],
): EtcdStatus {
  const status = member.status();
  const { configuration, memberId } = status;
  const voters = configuration.voters.flat();
  const isLearner = (id: number): boolean => !voters.includes(id);
  const members = [...new Set([...voters, ...configuration.learners])].map((id): EtcdMember => {
    const peer = configuration.addresses?.[id];
    const record = nodes.find(({ memberId: other }) => other === id);
    const clientAddress =
      id === memberId ? joinHostPort(own.listen.address, own.listen.port) : (record?.etcdAddress ?? "");
    return {
      id: BigInt(id),
      name: id === memberId ? own.nodeName : (record?.name ?? id.toString(16)),
      peerUrls: peer === undefined ? [] : [`https://${peer}`],
      clientUrls: clientAddress === "" ? [] : [`https://${clientAddress}`],
      isLearner: isLearner(id),
    };
  });
  const sizeBytes = status.logBytes + status.snapshotBytes;
  return {
    clusterId: BigInt(`0x${status.clusterId.replaceAll("-", "").slice(0, 16)}`),
    memberId: BigInt(memberId),
    leader: BigInt(status.leader),
    raftTerm: status.term,
    raftIndex: status.committedIndex,
    raftAppliedIndex: status.appliedIndex,
    isLearner: isLearner(memberId),
    compactRevision: status.compactRevision,
    dbSizeBytes: sizeBytes,
    dbSizeInUseBytes: sizeBytes,
    isOutOfSpace: status.isOutOfSpace,
    members,
  };
}
