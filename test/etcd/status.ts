import type { EtcdStatus } from "#store/etcd/index.ts";

/** The status of a single member. */
export const etcdStatus: EtcdStatus = {
  clusterId: 0x1122334455667788n,
  memberId: 0x99aabbccddeeff00n,
  leader: 0x99aabbccddeeff00n,
  raftTerm: 2,
  raftIndex: 10,
  raftAppliedIndex: 10,
  isLearner: false,
  compactRevision: 0,
  dbSizeBytes: 8192,
  dbSizeInUseBytes: 4096,
  isOutOfSpace: false,
  members: [
    {
      id: 0x99aabbccddeeff00n,
      name: "first",
      peerUrls: ["https://127.0.0.1:2380"],
      clientUrls: ["https://127.0.0.1:2379"],
      isLearner: false,
    },
  ],
};
