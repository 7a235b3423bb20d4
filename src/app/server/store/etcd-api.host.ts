/** Serves this server's store over the etcd API, for tools such as `etcdctl`. */
import { joinHostPort } from "#lib/base/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import type { NodeRecord } from "#store/cluster/index.ts";
import { type EtcdMember, type EtcdStatus, serveEtcd } from "#store/etcd/index.ts";
import type { Member } from "#store/member/index.ts";
import { defineHostComponent, startedWithCleanup } from "../../components/component.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { servesEtcd } from "../../preflight/preflight.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { nodeRecords } from "../membership/node-records.host.ts";
import { store } from "./store.ts";

/** Keys with these prefixes belong to the Kubernetes API and to kubun. Only the API server may change them. */
const readOnlyPrefixes = ["/registry/", "/kubun/"];

export const etcdApi = defineHostComponent({
  name: "etcd-api",
  runsIn: "agent",
  isEnabled: servesEtcd,
  needs: { store, certificates, records: nodeRecords },
  async start({ world, config, print, store, certificates, records }) {
    const { nodeName, etcdListen: listen } = config;
    const { pki } = certificates;
    const server = await serveEtcd({
      world,
      storage: store.storage,
      address: listen.address,
      port: listen.port,
      tls: etcdTls(pki),
      status: () => etcdStatus(store.member!, { nodeName, listen }, records.nodes),
      readOnlyPrefixes,
    });
    certificates.follow(["etcdServer", "etcdCa"], () => server.reload(etcdTls(pki)));
    print("etcd API", `https://${joinHostPort(listen.address, listen.port)}`);
    return startedWithCleanup(() => server.close());
  },
});

const etcdTls = ({ etcdServer, etcdCa }: ClusterPki) => ({
  key: etcdServer.key,
  cert: etcdServer.certificate,
  clientCa: etcdCa.trusted,
});

function etcdStatus(
  member: Member,
  own: { readonly nodeName: string; readonly listen: NodeConfig["etcdListen"] },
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
