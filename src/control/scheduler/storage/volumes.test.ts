/** How volumes limit the nodes of a pod. Each case also compares the engine with the plain plan. */
import { expect, test } from "bun:test";
import type { PersistentVolume, PersistentVolumeClaim, Pod, Volume } from "#api/types/core.v1.ts";
import type { CSINode, CSIStorageCapacity, StorageClass } from "#api/types/storage.v1.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import { annSelectedNode, type StorageLister } from "./claims.ts";
import { noStorage, testNode, testState, testPod } from "../test-objects.ts";
import { planScheduling } from "../plain/plan.ts";

const zone = "topology.kubernetes.io/zone";
const nodes = ["a", "b"].map((name) => testNode(name, { labels: { [zone]: `z-${name}` } }));

interface Storage {
  readonly claims?: readonly PersistentVolumeClaim[];
  readonly volumes?: readonly PersistentVolume[];
  readonly csiNodes?: readonly CSINode[];
  /** The free storage that the driver publishes, if it does. */
  readonly capacities?: readonly CSIStorageCapacity[];
}

const classes: readonly StorageClass[] = [
  { metadata: liveMeta({ name: "late" }), provisioner: "example.test/disk", volumeBindingMode: "WaitForFirstConsumer" },
  {
    metadata: liveMeta({ name: "local" }),
    provisioner: "kubernetes.io/no-provisioner",
    volumeBindingMode: "WaitForFirstConsumer",
  },
  { metadata: liveMeta({ name: "now" }), provisioner: "example.test/disk", volumeBindingMode: "Immediate" },
  {
    metadata: liveMeta({ name: "only-b" }),
    provisioner: "example.test/disk",
    volumeBindingMode: "WaitForFirstConsumer",
    allowedTopologies: [{ matchLabelExpressions: [{ key: zone, values: ["z-b"] }] }],
  },
];

function lister({ claims = [], volumes = [], csiNodes = [], capacities }: Storage): StorageLister {
  return {
    ...noStorage,
    attachableMin: () => 0,
    claim: (key) => claims.find((each) => `default/${each.metadata.name}` === key),
    volume: (name) => volumes.find((each) => each.metadata.name === name),
    freeVolumes: (wanted) => volumes.filter((each) => !each.spec?.claimRef && each.spec?.storageClassName === wanted),
    storageClass: (name) => classes.find((each) => each.metadata.name === name),
    csiNode: (name) => csiNodes.find((each) => each.metadata.name === name),
    csiDriver: (name) => ({ metadata: liveMeta({ name }), spec: { storageCapacity: capacities !== undefined } }),
    capacities: (wanted) => (capacities ?? []).filter((each) => each.storageClassName === wanted),
  };
}

function claim(
  name: string,
  storageClassName: string,
  input: Partial<PersistentVolumeClaim["spec"]> = {},
  annotations = {},
) {
  const spec = {
    storageClassName,
    accessModes: ["ReadWriteOnce" as const],
    resources: { requests: { storage: "1Gi" } },
    ...input,
  };
  return { metadata: namespacedMeta({ name, namespace: "default", annotations }), spec };
}

const boundClaim = (
  name: string,
  volumeName: string,
  accessModes: ["ReadWriteOnce"] | ["ReadWriteOncePod"] = ["ReadWriteOnce"],
) => claim(name, "late", { volumeName, accessModes }, { "pv.kubernetes.io/bind-completed": "yes" });

function volume(
  name: string,
  on: string,
  input: Partial<PersistentVolume["spec"]> = {},
  labels = {},
): PersistentVolume {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In" as const, values: [on] }];
  return {
    metadata: liveMeta({ name, labels }),
    spec: {
      capacity: { storage: "2Gi" },
      accessModes: ["ReadWriteOnce"],
      storageClassName: "local",
      ...(on ? { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } } : {}),
      ...input,
    },
  };
}

const using = (name: string, volumes: readonly Volume[], on?: string): Pod =>
  testPod(name, { spec: { volumes: [...volumes] }, ...(on ? { on } : {}) });
const claimed = (...names: readonly string[]): Volume[] =>
  names.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));

function outcome(storage: Storage, wanted: Pod, others: readonly Pod[] = []): string {
  const { cluster, snapshot, engine } = testState(nodes, others, { listers: { storage: lister(storage) } });
  const info = cluster.podInfo(wanted);
  const planned = planScheduling(info, snapshot, { seed: 3 });
  expect(planned).toMatchObject(engine.decide(info, { seed: 3 }));
  return planned.type === "bind" ? planned.nodeName : planned.message.split(" no new claims")[0];
}

test("a missing or unbound Immediate PVC makes a pod unschedulable", () => {
  expect(outcome({}, using("p", claimed("data")))).toBe(
    '0/2 nodes are available: persistentvolumeclaim "data" not found.',
  );
  expect(outcome({ claims: [claim("data", "now")] }, using("p", claimed("data")))).toBe(
    "0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims.",
  );
  expect(outcome({}, using("p", [{ name: "scratch", ephemeral: {} }]))).toBe(
    '0/2 nodes are available: waiting for ephemeral volume controller to create the persistentvolumeclaim "p-scratch".',
  );
});

test("a pod is scheduled to a node that can reach its volume", () => {
  const storage = { claims: [boundClaim("data", "v")], volumes: [volume("v", "b")] };
  expect(outcome(storage, using("p", claimed("data")))).toBe("b");
  expect(outcome({ ...storage, volumes: [volume("v", "c")] }, using("p", claimed("data")))).toBe(
    "0/2 nodes are available: 2 node(s) didn't match PersistentVolume's node affinity.",
  );
  const labelled = volume("v", "", {}, { [zone]: "z-a__z-c" });
  expect(outcome({ ...storage, volumes: [labelled] }, using("p", claimed("data")))).toBe("a");
});

test("an unbound PVC is matched to an available PV or dynamically provisioned", () => {
  const local = {
    claims: [claim("data", "local")],
    volumes: [volume("small", "a", { capacity: { storage: "1Mi" } }), volume("v", "b")],
  };
  expect(outcome(local, using("p", claimed("data")))).toBe("b");
  const both = { ...local, claims: [claim("data", "local"), claim("log", "local")] };
  expect(outcome(both, using("p", claimed("data", "log")))).toBe(
    "0/2 nodes are available: 2 node(s) didn't find available persistent volumes to bind.",
  );
  expect(outcome({ claims: [claim("data", "only-b")] }, using("p", claimed("data")))).toBe("b");
  const heading = claim("data", "late", {}, { [annSelectedNode]: "a" });
  expect(outcome({ claims: [heading] }, using("p", claimed("data")))).toBe("a");
});

test("provisioning respects CSIStorageCapacity", () => {
  const available = (
    location: string,
    capacity: string,
    more: Partial<CSIStorageCapacity> = {},
  ): CSIStorageCapacity => ({
    metadata: namespacedMeta({ name: location }),
    storageClassName: "late",
    capacity,
    nodeTopology: { matchLabels: { [zone]: `z-${location}` } },
    ...more,
  });
  const outcomeWith = (...capacities: readonly CSIStorageCapacity[]) =>
    outcome({ claims: [claim("data", "late")], capacities }, using("p", claimed("data")));
  expect(outcomeWith(available("a", "1Mi"), available("b", "1Gi"))).toBe("b");
  expect(outcomeWith(available("a", "9Gi"), available("b", "9Gi", { maximumVolumeSize: "1Mi" }))).toBe("a");
  expect(outcomeWith(available("a", "9Gi", { storageClassName: "other" }))).toBe(
    "0/2 nodes are available: 2 node(s) did not have enough free storage.",
  );
});

test("a pod is placed where its new volumes leave the most free capacity", () => {
  const available = (location: string, capacity: string): CSIStorageCapacity => ({
    metadata: namespacedMeta({ name: location }),
    storageClassName: "late",
    capacity,
    nodeTopology: { matchLabels: { [zone]: `z-${location}` } },
  });
  const sized = (location: string, storage: string) => volume(location, location, { capacity: { storage } });
  const wanted = using("p", claimed("data"));
  for (const [large, small] of [
    ["a", "b"],
    ["b", "a"],
  ] as const) {
    const capacities = [available(large, "9Gi"), available(small, "2Gi")];
    expect(outcome({ claims: [claim("data", "late")], capacities }, wanted)).toBe(large);
    const volumes = [sized(large, "9Gi"), sized(small, "2Gi")];
    expect(outcome({ claims: [claim("data", "local")], volumes }, wanted)).toBe(large);
  }
});

test("ReadWriteOncePod PVCs and exclusive disks refuse a second pod", () => {
  const exclusive = { claims: [boundClaim("data", "v", ["ReadWriteOncePod"])], volumes: [volume("v", "")] };
  expect(outcome(exclusive, using("p", claimed("data")), [using("o", claimed("data"), "a")])).toBe(
    "0/2 nodes are available: 2 node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode.",
  );
  const disk: Volume[] = [{ name: "d", awsElasticBlockStore: { volumeID: "vol-1" } }];
  expect(outcome({}, using("p", disk), [using("o", disk, "a")])).toBe("b");
});

test("the volume attach limit counts each volume once", () => {
  const csi = (name: string) => volume(name, "", { csi: { driver: "example.test/disk", volumeHandle: name } });
  const storage = {
    claims: ["one", "two"].map((name) => boundClaim(name, name)),
    volumes: [csi("one"), csi("two")],
    csiNodes: nodes.map(({ metadata }) => ({
      metadata,
      spec: { drivers: [{ name: "example.test/disk", nodeID: metadata.name, allocatable: { count: 1 } }] },
    })),
  };
  const others = [using("o", claimed("one"), "a")];
  expect(outcome(storage, using("p", claimed("two")), others)).toBe("b");
  const everywhere = [...others, using("o2", claimed("one"), "b")];
  expect(outcome(storage, using("p", claimed("two")), everywhere)).toBe(
    "0/2 nodes are available: 2 node(s) exceed max volume count.",
  );
  expect(["a", "b"]).toContain(outcome(storage, using("p", claimed("one")), everywhere));
});

test("in-tree volumes count toward the attach limit on nodes with CSI migration", () => {
  const disk = (name: string) => volume(name, "", { awsElasticBlockStore: { volumeID: name } });
  const drivers = [{ name: "ebs.csi.aws.com", nodeID: "", allocatable: { count: 1 } }];
  const annotations = { "storage.alpha.kubernetes.io/migrated-plugins": "kubernetes.io/gce-pd,kubernetes.io/aws-ebs" };
  const storage = {
    claims: ["one", "two", "three"].map((name) => boundClaim(name, name)),
    volumes: [disk("one"), disk("two"), disk("three")],
    csiNodes: [
      { metadata: liveMeta({ name: "a", annotations }), spec: { drivers } },
      { metadata: liveMeta({ name: "b" }), spec: { drivers } },
    ],
  };
  const others = [using("o", claimed("one"), "a"), using("o2", claimed("two"), "b")];
  expect(outcome(storage, using("p", claimed("three")), others)).toBe("b");
});
