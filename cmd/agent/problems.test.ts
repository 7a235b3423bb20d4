import { describe, expect, test } from "bun:test";
import { untrustedAcmeMessage } from "#features/ingress/api/untrusted-acme.ts";
import { volumeNodeAffinityFor, localVolumeDriver, resources, snapshotCrds } from "#api/index.ts";
import { closedPortsCondition, formatClosedPorts, formatKillMessage, type KillCause } from "#api/kubun/index.ts";
import { planComponentConditions } from "#api/kubun/node-health.ts";
import { type ComponentProblemCode, componentProblemDefinitions } from "#api/problems/component-definitions.ts";
import type { ProblemDefinition } from "#api/problems/definition.ts";
import { describeEffect, type Problem } from "#api/problems/index.ts";
import { treeShakingPlugin } from "#scripts/dashboard.ts";
import { kubunCrds } from "./api-server.ts";
import { type ClusterState, problemCatalog, type ProblemCode, problemDefinitions, problemSources } from "./problems.ts";

const nowMs = Date.parse("2026-06-01T12:00:00Z");
const ago = (seconds: number) => new Date(nowMs - seconds * 1000).toISOString();
const old = ago(3600);
const meta = (name: string, more: object = {}) => ({
  metadata: { name, namespace: "shop", uid: name, creationTimestamp: old, ...more },
});
const condition = (type: string, status: string, more: object = {}) => ({
  type,
  status,
  lastTransitionTime: old,
  ...more,
});
const ofWeb = {
  labels: { app: "web", "pod-template-hash": "abc" },
  ownerReferences: [{ kind: "ReplicaSet", name: "web-abc", controller: true }],
};

function pod(name: string, container: object, { ready = false, phase = "Running", metadata = {}, spec = {} } = {}) {
  const limits = { memory: "64Mi" };
  return {
    ...meta(name, { ...ofWeb, ...metadata }),
    spec: { nodeName: "n1", containers: [{ name: "app", image: "web:1", resources: { limits } }], ...spec },
    status: {
      phase,
      conditions: [condition("Ready", ready ? "True" : "False")],
      containerStatuses: [{ name: "app", ready, ...container }],
    },
  };
}
const running = { state: { running: {} } };
const healthy = (name: string) => pod(name, running, { ready: true });
/** The node controller has marked the pod as not ready. */
const stranded = {
  ...healthy("a"),
  status: { phase: "Running", conditions: [condition("Ready", "False"), condition("ContainersReady", "True")] },
};
const waiting = (reason: string) => ({ state: { waiting: { reason } } });
const ended = (exitCode: number, reason: string, secondsAgo = 5) => ({
  lastState: { terminated: { exitCode, reason, finishedAt: ago(secondsAgo) } },
  restartCount: 4,
});
const crashing = { ...waiting("CrashLoopBackOff"), ...ended(1, "Error") };
const blocked = (reason: string, message: string, spec: object = {}) => ({
  pods: [pod("a", { state: { waiting: { reason, message } } }, { phase: "Pending", spec })],
});
const withApp = (fields: object) => ({ containers: [{ name: "app", ...fields }] });
function unscheduled(reasons: string) {
  const message = `0/2 nodes are available: ${reasons}. preemption: 0/2 nodes are available: 2 Insufficient cpu.`;
  const status = { phase: "Pending", conditions: [condition("PodScheduled", "False", { message })] };
  return { pods: [{ ...pod("a", {}, { spec: { nodeName: undefined } }), status }] };
}
const tainted = (key: string) => ({
  ...unscheduled("2 node(s) had untolerated taint(s)"),
  nodes: [{ ...node(condition("Ready", "True")), spec: { taints: [{ key, effect: "NoSchedule" }] } }],
});
/** The container ran for 30 s, and exited with 0 when the kubelet stopped it. */
function killed(cause: KillCause, secondsAgo = 5) {
  const finishedAt = ago(secondsAgo);
  const terminated = { exitCode: 0, message: formatKillMessage(cause), startedAt: ago(secondsAgo + 30), finishedAt };
  const status = { state: { running: { startedAt: finishedAt } }, lastState: { terminated }, restartCount: 1 };
  return { pods: [pod("a", status, { ready: true })], events: [event("a", "BackOff")] };
}
/** The pod declares port 80, but refuses connections there. */
function refusing(listener: string, targetPorts = [80], ...others: object[]) {
  const own = pod("a", running, { ready: true, spec: withApp({ ports: [{ containerPort: 80 }] }) });
  own.status.conditions.push(condition(closedPortsCondition, "True", { message: formatClosedPorts([80], [listener]) }));
  const ports = targetPorts.map((targetPort) => ({ targetPort }));
  return { pods: [own, ...others], services: [service({ selector: { app: "web" }, ports })] };
}
const rejected = (message: string) => ({ deployments: [deployment(condition("ReplicaFailure", "True", { message }))] });
const hpa = (type: string, reason: string, message = "") => ({
  horizontalPodAutoscalers: [
    { ...meta("web"), status: { conditions: [condition(type, "False", { reason, message })] } },
  ],
});
const node = (...conditions: object[]) => ({ metadata: { name: "n1" }, status: { conditions } });
const pool = (...conditions: object[]) => ({ metadata: { name: "small" }, status: { conditions } });
const event = (uid: string, reason: string, secondsAgo = 5, type = "Warning") => ({
  ...meta("event"),
  involvedObject: { uid },
  type,
  reason,
  message: `${reason} of ${uid}`,
  lastTimestamp: ago(secondsAgo),
});
const service = (spec: object) => ({ ...meta("web"), spec });
const ingress = (metadata: object = {}, tls: object[] = []) => ({
  ...meta("web", metadata),
  spec: {
    tls,
    rules: [{ host: "a.test", http: { paths: [{ backend: { service: { name: "web", port: { number: 80 } } } }] } }],
  },
});
const job = (name: string, type: string, secondsAgo: number) => ({
  ...meta(name, { ownerReferences: [{ kind: "CronJob", name: "nightly", uid: "nightly", controller: true }] }),
  status: { conditions: [condition(type, "True", { lastTransitionTime: ago(secondsAgo) })] },
});
const deployment = (...conditions: object[]) => ({ ...meta("web"), status: { conditions } });
const claim = (phase: string, spec: object) => ({ ...meta("data"), spec, status: { phase } });
const voter = (name: string, more: object = {}) => ({ name, role: "voter", ...more });
const leader = { name: "a", role: "leader" };
const certificates = (reason: string) => ({ certificates: { warnings: [{ node: "n1", reason, message: "m" }] } });

const snapshots = (reason: string) => ({
  snapshotSchedule: { warnings: [{ reason, node: "n1", since: old, message: "m" }] },
});
/** `reports` holds one report per node. The image was loaded on the first node. */
const imageOn = (reports: readonly object[], { loadedAt = old, sizeBytes = 1000 } = {}) => ({
  clusterImages: [
    {
      ...meta("web", { annotations: { "kubun.dev/loaded-at": loadedAt } }),
      spec: { reference: "web:1", digest: "sha256:0123456789abcdef", architecture: "amd64", nodeName: "n0", sizeBytes },
    },
  ],
  nodes: reports.map((report, index) => ({
    ...meta(`n${index}`, { annotations: { "kubun.dev/loaded-images": JSON.stringify(report) } }),
    status: { conditions: [condition("Ready", "True")], nodeInfo: { architecture: "amd64" } },
  })),
});
const holding = { stored: ["0123456789ab"] };
const localVolume = {
  metadata: { name: "pvc-1", annotations: { "local.kubun.dev/first-used-at": old } },
  spec: {
    csi: { driver: localVolumeDriver, volumeHandle: "pvc-1" },
    claimRef: { namespace: "shop", name: "data" },
    nodeAffinity: volumeNodeAffinityFor("n1"),
  },
  status: { phase: "Bound" },
};
/** A Deployment's pod with a ReadWriteOnce claim is being evicted from the unreachable node n1. */
const writerOnSilentNode = (annotations: object, csi: object = {}) => ({
  nodes: [node(condition("Ready", "Unknown"))],
  pods: [
    pod("a", running, {
      metadata: { deletionTimestamp: ago(1), annotations },
      spec: { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
    }),
  ],
  persistentVolumeClaims: [claim("Bound", { accessModes: ["ReadWriteOnce"], volumeName: "pv" })],
  persistentVolumes: [{ metadata: { name: "pv" }, spec: { csi: { driver: "d", volumeHandle: "h", ...csi } } }],
});
const fence = { "kubun.dev/fence-after": "10s" };
/** The node n1 is ready and has these volume directories. */
const withAnnotations = (annotations: object) => ({
  ...localVolume,
  metadata: { ...localVolume.metadata, annotations: { ...localVolume.metadata.annotations, ...annotations } },
});
const disks = (directories: object[], more: object = {}) => ({
  nodes: [node(condition("Ready", "True"))],
  localVolumeInventories: [{ metadata: { name: "n1" }, spec: { directories } }],
  persistentVolumes: [],
  volumeMoves: [],
  volumeSnapshotContents: [],
  ...more,
});
const conflict = disks(
  ["pvc-0", "pvc-1"].map((name) => ({ kind: "localVolumes", name })),
  {
    persistentVolumes: [
      withAnnotations({
        "local.kubun.dev/active-move": "kubun.dev/conflict",
        "local.kubun.dev/newer-directories": "n1/pvc-0",
        "local.kubun.dev/history": JSON.stringify({
          epochs: [],
          former: { "n1/pvc-0": { cause: "found", dataTime: old } },
        }),
      }),
    ],
  },
);
const replicated = (status: object) => {
  const annotations = { ...localVolume.metadata.annotations, "local.kubun.dev/directory": "replicated.pvc-1" };
  const spec = { namespace: "shop", nodeName: "n1" };
  return {
    persistentVolumes: [{ ...localVolume, metadata: { ...localVolume.metadata, annotations } }],
    volumeReplications: [{ metadata: { name: "shop.n1" }, spec, status: { ...status, lastTransitionTime: old } }],
  };
};
const rewound = (causeAndBackupTime: string) => {
  const annotations = { "local.kubun.dev/rewinds": `forged text\n2026-01-01T21:00:00Z ${causeAndBackupTime} n1/pvc-1` };
  return { persistentVolumeClaims: [{ ...claim("Bound", {}), ...meta("data", { annotations }) }] };
};
const volumeMove = (phase: string) => ({
  metadata: { name: "pvc-1" },
  spec: { volumeName: "pvc-1", sourceNodeName: "n1" },
  status: {
    phase,
    targetNodeName: "n2",
    volumes: [{ name: "pvc-1", sourceDirectory: "pvc-1", targetDirectory: "pvc-1.2" }],
  },
});

const target = { location: "sftp:nas:/backups", secretName: "password" };
const copy = { location: "node:n2", snapshotId: "1f0c" };
const backup = (status: object, spec: object = {}, secondsAgo = 600) => ({
  metadata: { name: `b-${secondsAgo}` },
  spec: { target, ...spec },
  status: { phase: "Completed", startTime: ago(secondsAgo), volumes: [{ name: "pvc-1", copies: [copy] }], ...status },
});
const verified = { verification: { time: ago(60) } };
const backupsOf = (...backups: object[]) => ({ backups, backupSchedules: [] });
const damagedRepository = (damage: object) => ({
  ...backupsOf(),
  damagedRepositories: [
    { metadata: { name: "r" }, spec: { target, location: target.location, name: "m1", ...damage } },
  ],
});
const schedule = (status: object, spec: object = {}, annotations: object = {}) => ({
  backups: [],
  backupSchedules: [{ metadata: { name: "default", annotations }, spec: { target, ...spec }, status }],
});
const restore = (status: object) => ({
  ...backupsOf(),
  restores: [{ metadata: { name: "r" }, spec: { backupName: "b", volumes: [{ volumeName: "pvc-1" }] }, status }],
});

const unsaved = (spec: object) => ({
  ...backupsOf(backup(verified)),
  nodes: [],
  pods: [],
  backupRules: [],
  persistentVolumeClaims: [{ metadata: { namespace: "shop", name: "data" }, status: { phase: "Bound" } }],
  persistentVolumes: [
    {
      metadata: { name: "v" },
      spec: { claimRef: { namespace: "shop", name: "data" }, ...spec },
      status: { phase: "Bound" },
    },
  ],
});

const find = (state: object): readonly Problem[] => problemCatalog.find(state as ClusterState, { nowMs });

const awaited = (as: string) => ({
  nodes: [{ metadata: { name: "n1", annotations: { "kubun.dev/awaiting-reconnect": as } } }],
});

/** Returns ready nodes that renewed their Leases this many seconds ago, by their own clocks. */
const renewedAgo = (...seconds: readonly number[]) => ({
  nodes: seconds.map((_, index) => ({ ...node(condition("Ready", "True")), metadata: { name: `n${index}` } })),
  nodeLeases: seconds.map((each, index) => ({
    metadata: { name: `n${index}` },
    spec: { renewTime: ago(each), leaseDurationSeconds: 120 },
  })),
});

const webhookAt = (services: readonly object[], more: object = {}) => ({
  validatingWebhooks: [
    {
      metadata: { name: "policy", creationTimestamp: old },
      webhooks: [
        { name: "w.example", rules: [{}], clientConfig: { service: { namespace: "shop", name: "web" } }, ...more },
      ],
    },
  ],
  services,
  pods: [healthy("a")],
});

/** Returns a running pod with these annotations, on a node with these CNI plugins. */
const annotated = (annotations: object, plugins?: string) => ({
  pods: [pod("a", running, { ready: true, metadata: { annotations } })],
  nodes: [
    {
      ...node(condition("Ready", "True")),
      metadata: { name: "n1", annotations: plugins && { "kubun.dev/cni-plugins": plugins } },
    },
  ],
});

const examples: Record<Exclude<ProblemCode, ComponentProblemCode>, object> = {
  AgentDown: { localNode: { name: "n1", components: [], agentFailure: { detail: "the log is damaged" } } },
  ApiUnavailable: { apiFailure: "it did not answer in time" },
  CheckIncomplete: { unread: [{ source: "secrets", cause: "forbidden" }] },
  ClockSkew: renewedAgo(5, -3_600),
  StoreWithoutLeader: { members: [voter("a"), voter("b"), voter("c")] },
  ServerPartitioned: {
    members: [voter("a"), voter("b"), voter("c")],
    localNode: { name: "a", components: [], readyServers: ["b"] },
  },
  PodNodeDown: { nodes: [node(condition("Ready", "Unknown"))], pods: [stranded] },
  CauseHidden: { deployments: [], statefulSets: [], pods: [stranded] },
  OnlyVoterDown: { members: [voter("a"), { name: "b", role: "learner" }] },
  RouteErrorRateHigh: {
    routeErrors: [{ kind: "Ingress", namespace: "default", name: "web", sinceMs: 0, percent: 100 }],
  },
  AlertReceiverFailing: { alertReceivers: [pool(condition("Ready", "False", { message: "status 404" }))] },
  MemberDown: { members: [leader, voter("b"), voter("c", { isActive: false })] },
  MemberLostWrites: { members: [leader, voter("b", { lostEntries: 3 })] },
  ServersUnreachable: { localNode: { name: "n1", components: [], disconnection: "no answer" } },
  ScheduledSnapshotFailed: snapshots("ScheduledSnapshotFailed"),
  ScheduledSnapshotOverdue: snapshots("ScheduledSnapshotOverdue"),
  ScheduledSnapshotMissing: snapshots("ScheduledSnapshotMissing"),
  OldSnapshotsNotDeleted: snapshots("OldSnapshotsNotDeleted"),
  ImagesRestoring: {
    ...imageOn([{}]),
    pods: [pod("a", waiting("ImagePullBackOff"), { spec: { nodeName: "n0" } })],
    restores: [{ metadata: { name: "r" }, spec: { backupName: "b", images: true }, status: { phase: "Restoring" } }],
  },
  ImageNotCopied: imageOn([holding, {}]),
  ImageUnavailable: imageOn([{}]),
  NodeNotReconnected: awaited("worker"),
  NodeMustRejoin: awaited("server"),
  NodeInOldCluster: awaited("taken"),
  NodeNotReporting: { nodes: [node(condition("Ready", "Unknown"))], pods: [pod("a", crashing)] },
  NodeOffline: {
    nodes: [
      { ...node(condition("Ready", "Unknown")), metadata: { name: "shop", labels: { "kubun.dev/keep-pods": "true" } } },
    ],
  },
  WorkloadWaitsForNode: writerOnSilentNode({}),
  VolumeNotFenceable: writerOnSilentNode(fence, { fsType: "ext4" }),
  NodeOutOfService: {
    nodes: [{ ...node(condition("Ready", "True")), spec: { taints: [{ key: "node.kubernetes.io/out-of-service" }] } }],
  },
  NodeShutDown: { nodes: [node({ ...condition("Ready", "Unknown"), reason: "NodeShutdown" })] },
  NodeNotReady: { nodes: [node(condition("Ready", "False"))] },
  NodeMemoryPressure: { nodes: [node(condition("Ready", "True"), condition("MemoryPressure", "True"))] },
  NodeDiskPressure: { nodes: [node(condition("Ready", "True"), condition("DiskPressure", "True"))] },
  NodePidPressure: { nodes: [node(condition("Ready", "True"), condition("PIDPressure", "True"))] },
  NodePoolHalted: { nodePools: [pool(condition("Halted", "True"), condition("DeletionBlocked", "False"))] },
  MachineNotDeleted: { nodePools: [pool(condition("Ready", "True"), condition("DeletionBlocked", "True"))] },
  CertificateExpiring: certificates("CertificateExpiring"),
  CertificateRenewalFailed: certificates("CertificateRenewalFailed"),
  CertificateNotYetValid: certificates("CertificateNotYetValid"),
  CaExpiring: certificates("CaExpiring"),
  WebhookUnavailable: webhookAt([]),
  BackupPasswordMissing: {
    ...backupsOf({ ...backup(verified), metadata: { name: "b", creationTimestamp: old } }),
    secrets: [],
  },
  ExtensionUnavailable: { apiServices: [{ ...meta("v1.x"), spec: { service: {} } }] },
  ClaimNotBound: {
    persistentVolumeClaims: [claim("Pending", { storageClassName: "x" })],
    events: [event("data", "ProvisioningFailed")],
  },
  VolumeNotDeleted: {
    persistentVolumes: [
      {
        metadata: { name: "pv", uid: "pv" },
        spec: { persistentVolumeReclaimPolicy: "Delete" },
        status: { phase: "Released", lastPhaseTransitionTime: old },
      },
    ],
    events: [{ ...event("pv", "VolumeFailedDelete"), metadata: { namespace: "default" } }],
  },
  ClaimLost: { persistentVolumeClaims: [claim("Lost", { volumeName: "v" })] },
  BackupFailed: backupsOf(backup({ phase: "Failed", errors: ["full"] }), backup(verified, {}, 900)),
  BackupIncomplete: backupsOf(backup({ phase: "PartiallyFailed", errors: ["a node is down"], ...verified })),
  BackupRepositoryMismatch: backupsOf(backup({ phase: "Failed", keyMismatchError: "another key" })),
  BackupOverdue: schedule({ overdueTime: ago(1) }),
  BackupNotVerified: backupsOf(backup({})),
  BackupVerificationFailed: backupsOf(
    backup({ verification: { time: ago(1), error: "damaged" } }),
    backup(verified, {}, 900),
  ),
  BackupVerificationIncomplete: backupsOf(
    backup({ verification: { uncheckedRepositories: [{ ...copy, name: "m1", error: "timeout" }] } }),
  ),
  BackupRepositoryDamaged: damagedRepository({ error: "bad pack" }),
  BackupDataLost: damagedRepository({ incompleteSnapshots: [{ id: "1f0c", backupName: "b" }] }),
  BackupCopyLost: backupsOf(backup({ ...verified, sequence: 1, lostCopies: [copy], lostAtSequence: 1 })),
  BackupPeerMissing: {
    ...backupsOf(backup(verified, { target: { ...target, location: "nodes" } })),
    nodes: [node({ type: "Ready", status: "True" })],
  },
  BackupHostRemoved: {
    ...backupsOf(backup(verified, { target: { ...target, location: "node:old:/mnt" } })),
    nodes: [node({ type: "Ready", status: "True" })],
  },
  BackupCopyUnchecked: backupsOf(backup({ ...verified, uncheckedRepositories: [{ ...copy, error: "refused" }] })),
  BackupDatedInFuture: backupsOf(backup(verified, {}, -3_600)),
  VolumesWithoutCopy: {
    ...unsaved({}),
    backups: [],
    namespaces: [],
    pods: [
      pod("a", running, {
        ready: true,
        metadata: { creationTimestamp: ago(86_400) },
        spec: { ...withApp({ volumeMounts: [{ name: "v" }] }), volumes: [{ name: "v", hostPath: { path: "/srv" } }] },
      }),
    ],
  },
  VolumeNotInBackup: unsaved({ nfs: { server: "nas", path: "/" } }),
  BackupVolumeEmptied: {
    ...unsaved({ nfs: { server: "nas", path: "/" } }),
    backupRules: [{ spec: { source: "shop/data", action: "Include" } }],
    backups: [
      backup({ volumes: [{ name: "v", claim: "shop/data", sizeBytes: 0, emptiedTime: ago(600), copies: [copy] }] }),
      backup({ ...verified, volumes: [{ name: "v", claim: "shop/data", sizeBytes: 1, copies: [copy] }] }, {}, 900),
    ],
  },
  BlockVolumeNotInBackup: unsaved({ local: { path: "/dev/sdb" }, volumeMode: "Block" }),
  RestoreSkippedData: {
    ...backupsOf(),
    restores: [
      {
        metadata: { name: "r" },
        spec: { backupName: "b", policy: "Missing" },
        status: { phase: "Succeeded", warnings: ["an image"] },
      },
    ],
  },
  BackupNotDeleted: backupsOf(backup({ discardError: "locked" }, { discard: true })),
  BackupScheduleInvalid: schedule({ message: "the schedule never fires" }),
  BackupScheduleSuspended: schedule({}, { suspend: true }, { "kubun.dev/suspended-by-restore": "b" }),
  RestoreDataDamaged: restore({
    phase: "Restoring",
    error: 'the backup is damaged; to restore its readable files, run "agent volume restore db --partial"',
  }),
  RestoreFailing: restore({ phase: "Pending", error: "no node" }),
  RestoreFailed: restore({ phase: "Failed", error: "no node" }),
  VolumeRestoring: disks([], { persistentVolumes: [localVolume], ...restore({ phase: "Restoring" }) }),
  VolumeMissingWithBackup: disks([], { persistentVolumes: [localVolume], ...backupsOf(backup(verified)) }),
  VolumeNodeLostWithBackup: disks([], { persistentVolumes: [localVolume], nodes: [], ...backupsOf(backup(verified)) }),
  VolumeUnprotected: replicated({ phase: "Unprotected", message: "no other ready node has btrfs" }),
  StandbyBehind: replicated({ phase: "Behind", standby: "m2", copyTime: "2026-01-01T20:36:00Z" }),
  FailoverManual: replicated({ phase: "Current", standby: "m2", message: "the cluster has fewer than three nodes" }),
  DeletedVolumeAwaitsStandby: {
    ...replicated({ phase: "Waiting", standby: "m2" }),
    persistentVolumes: replicated({}).persistentVolumes.map(({ metadata, spec }) => ({
      metadata,
      spec: { ...spec, persistentVolumeReclaimPolicy: "Delete" },
      status: { phase: "Released", lastPhaseTransitionTime: old },
    })),
  },
  StandbyCopyNotSetAside: {
    ...replicated({ phase: "Unprotected", uncheckedStandbys: ["m2"], message: "the node does not respond" }),
    persistentVolumes: [
      {
        metadata: { name: "pv", annotations: { "local.kubun.dev/newer-directories": "n1/replicated.pvc-1" } },
        spec: { claimRef: { namespace: "shop", name: "data" } },
      },
    ],
  },
  VolumeNodeLostWithStandby: disks([], {
    ...replicated({ phase: "Waiting", standby: "m2", copyTime: "2026-01-01T20:36:00Z", message: "no fence" }),
    nodes: [],
  }),
  VolumeMissingWithStandby: disks([], replicated({ phase: "Current", standby: "m2" })),
  VolumeMissing: disks([], { persistentVolumes: [localVolume] }),
  VolumeNodeLost: disks([], { persistentVolumes: [localVolume], nodes: [] }),
  VolumeRewound: rewound("restore 2026-01-01T20:36:00Z"),
  VolumeFailedOver: rewound("failover 2026-01-01T20:36:00Z"),
  IdleVolumeFailedOver: rewound("idle-failover 2026-01-01T20:36:00Z"),
  VolumeConflict: conflict,
  VolumeSwitchStalled: disks([{ kind: "localVolumes", name: "pvc-1" }], {
    persistentVolumes: [
      withAnnotations({
        "local.kubun.dev/active-move": "kubun.dev/restore/",
        "local.kubun.dev/history": JSON.stringify({ epochs: [old], former: {} }),
      }),
    ],
  }),
  VolumeDamaged: disks([{ kind: "localVolumes", name: "pvc-1", damage: "rows" }], { persistentVolumes: [localVolume] }),
  VolumeDamagedWithCopy: disks(
    [{ kind: "localVolumes", name: "replicated.pvc-1", damage: "rows" }],
    replicated({ phase: "Current", standby: "m2" }),
  ),
  FailoverStalled: replicated({ phase: "FailingOver", standby: "m2", promotion: { volumes: [{ name: "pvc-1" }] } }),
  VolumeFilesReplaced: rewound("restore -"),
  HostPathRewound: {
    restores: [
      {
        metadata: { name: "r" },
        spec: { hostPath: { path: "/srv" } },
        status: { phase: "Succeeded", node: "n1", rewoundToTime: ago(600) },
      },
    ],
  },
  VolumeHasNewerFiles: disks([{ kind: "localVolumes", name: "pvc-0", claim: "shop/data" }], {
    persistentVolumes: [
      { metadata: { name: "pv", annotations: { "local.kubun.dev/newer-directories": "n1/pvc-0" } }, spec: {} },
    ],
  }),
  VolumeUnknown: disks([{ kind: "localVolumes", name: "pvc-0", claim: "shop/data" }]),
  SnapshotMissing: disks([], {
    volumeSnapshotContents: [
      {
        metadata: { name: "c", creationTimestamp: ago(600) },
        spec: { driver: "local.kubun.dev", volumeSnapshotRef: { namespace: "shop", name: "monday" } },
        status: { readyToUse: true, snapshotHandle: "n1/monday" },
      },
    ],
  }),
  DeletedFilesNotErased: disks([], {
    deletedClaims: [
      {
        metadata: { name: "1f0c", deletionTimestamp: "2000-01-01T00:00:00Z" },
        spec: { claim: meta("db"), directories: ["n1/pvc-1"] },
        status: { error: "read-only file system" },
      },
    ],
  }),
  SnapshotUnknown: disks([{ kind: "localSnapshots", name: "snapshot-0" }]),
  VolumeMoveFailed: disks([], { volumeMoves: [volumeMove("Failed")] }),
  PodsNotCreated: { statefulSets: [meta("db")], events: [event("db", "FailedCreate")] },
  PodUnschedulable: { pods: [pod("a", {}, { phase: "Pending", spec: { nodeName: undefined } })] },
  PodPinned: {
    nodes: [
      { ...node(condition("Ready", "True")), spec: { unschedulable: true } },
      { ...node(condition("Ready", "True")), metadata: { name: "n2" } },
    ],
    deployments: [meta("web", { annotations: { "kubun.dev/pinned-by": "it mounts ./certs (compose.yaml:12)" } })],
    pods: [
      pod(
        "a",
        {},
        { phase: "Pending", spec: { nodeName: undefined, nodeSelector: { "kubernetes.io/hostname": "n1" } } },
      ),
    ],
  },
  PodNodeMissing: {
    nodes: [],
    pods: [
      pod(
        "a",
        {},
        { phase: "Pending", spec: { nodeName: undefined, nodeSelector: { "kubernetes.io/hostname": "old" } } },
      ),
    ],
  },
  ImageNotPulled: { pods: [pod("a", waiting("ImagePullBackOff"))] },
  ImagePullRateLimited: {
    pods: [pod("a", { state: { waiting: { reason: "ErrImagePull", message: "status: 429 Too Many Requests" } } })],
  },
  ContainerConfigInvalid: { pods: [pod("a", waiting("CreateContainerConfigError"))] },
  StorageClassMissing: { persistentVolumeClaims: [claim("Pending", { storageClassName: "x" })], storageClasses: [] },
  NoMatchingVolume: { persistentVolumeClaims: [claim("Pending", { storageClassName: "" })] },
  VolumeNotProvisioned: {
    persistentVolumeClaims: [
      {
        ...claim("Pending", { storageClassName: "x" }),
        ...meta("data", { annotations: { "volume.kubernetes.io/storage-provisioner": "ebs.csi.aws.com" } }),
      },
    ],
  },
  ClaimMissing: unscheduled('persistentvolumeclaim "data" not found'),
  PodWaitsForClaim: unscheduled("pod has unbound immediate PersistentVolumeClaims"),
  ResourcesInsufficient: unscheduled("1 Insufficient memory, 1 node(s) didn't match Pod's node affinity/selector"),
  NodeSelectorUnmatched: unscheduled("2 node(s) didn't match Pod's node affinity/selector"),
  HostPortInUse: unscheduled("2 node(s) didn't have free ports for the requested pod ports"),
  PodAffinityUnsatisfied: unscheduled("2 node(s) didn't match pod anti-affinity rules"),
  TaintNotTolerated: tainted("dedicated"),
  SchedulerMissing: { pods: [pod("a", {}, { spec: { nodeName: undefined, schedulerName: "mine" } })] },
  ServiceAccountMissing: rejected('serviceaccount "app" not found'),
  QuotaExceeded: rejected("exceeded quota: small, requested: pods=1"),
  QuotaNeedsResources: rejected("failed quota: small: must specify cpu for: app"),
  LimitRangeViolated: rejected("maximum cpu usage per Container is 1"),
  PodSecurityViolated: rejected('violates PodSecurity "baseline:latest": privileged'),
  ImageNotPresent: blocked("ErrImageNeverPull", ""),
  ImageNameInvalid: blocked("InvalidImageName", ""),
  ConfigMapMissing: blocked("ContainerCreating", 'MountVolume.SetUp failed for volume "v" : configmap "x" not found'),
  SecretMissing: blocked("CreateContainerConfigError", 'secret "x" not found'),
  ConfigKeyMissing: blocked("CreateContainerConfigError", "couldn't find key k in Secret shop/x"),
  ContainerMayRunAsRoot: blocked("CreateContainerConfigError", "container has runAsNonRoot and image will run as root"),
  MemoryUnitWrong: blocked(
    "RunContainerError",
    "exec /x: ENOMEM",
    withApp({ resources: { limits: { memory: "128m" } } }),
  ),
  CommandMalformed: blocked("RunContainerError", 'exec: "sleep 60": executable file not found in $PATH'),
  CommandNotInPath: blocked(
    "RunContainerError",
    'exec: "sh": executable file not found in $PATH',
    withApp({ env: [{ name: "PATH", value: "/app" }] }),
  ),
  ProbeHostSet: {
    pods: [pod("a", running, { spec: withApp({ readinessProbe: { tcpSocket: { host: "localhost", port: 80 } } }) })],
  },
  CommandNotExecutable: blocked("RunContainerError", 'exec: "/run": permission denied'),
  InterpreterMissing: blocked("RunContainerError", "exec /run: no such file or directory"),
  CommandFormatUnknown: blocked("RunContainerError", "exec /run: exec format error"),
  CommandInVolume: blocked(
    "RunContainerError",
    'exec: "/v/run": stat /v/run: no such file or directory',
    withApp({ volumeMounts: [{ name: "v", mountPath: "/v" }] }),
  ),
  MountPathConflict: blocked("RunContainerError", 'error mounting "/a" to rootfs at "/b": not a directory'),
  UlimitTooHigh: blocked("RunContainerError", "set the ulimit nofile to 9:9: operation not permitted"),
  ContainerKilledByProbe: killed("livenessProbe"),
  PostStartHookFailed: killed("postStart hook"),
  ProbeFailing: { pods: [pod("a", running, { spec: withApp({ readinessProbe: { tcpSocket: { port: 80 } } }) })] },
  InitContainerRunning: {
    pods: [{ ...healthy("a"), status: { initContainerStatuses: [{ name: "wait", ...running }] } }],
  },
  PodStoppedByKubelet: { pods: [{ ...meta("a"), status: { phase: "Failed", reason: "Evicted" } }] },
  StatefulSetPodOutdated: {
    statefulSets: [{ ...meta("db"), status: { replicas: 1, updateRevision: "db-2" } }],
    pods: [pod("db-0", {}, { phase: "Failed", metadata: { ownerReferences: [{ uid: "db", controller: true }] } })],
  },
  JobRetrying: { jobs: [{ ...meta("once"), status: { failed: 2 } }] },
  JobDeadlineExceeded: {
    jobs: [{ ...meta("once"), status: { conditions: [condition("Failed", "True", { reason: "DeadlineExceeded" })] } }],
  },
  ServicePortClosed: refusing("127.0.0.1:8080"),
  ServicePortPartlyClosed: refusing("[::]:8080", [80], {
    ...healthy("b"),
    metadata: { ...healthy("b").metadata, ownerReferences: [] },
  }),
  ServicePortOnLoopback: refusing("[::1]:80"),
  HpaTargetMissing: hpa("AbleToScale", "FailedGetScale"),
  HpaRequestMissing: hpa(
    "ScalingActive",
    "FailedGetResourceMetric",
    "missing request for cpu in container app of Pod a",
  ),
  HpaInactive: hpa("ScalingActive", "FailedGetExternalMetric"),
  ContainerNotStarted: blocked("RunContainerError", 'exec: "bash": executable file not found in $PATH'),
  ContainerNotCreated: { pods: [pod("a", { ...crashing, ...ended(128, "StartError") })] },
  PodVolumeStale: { pods: [healthy("a")], events: [{ ...event("a", "FailedMount"), firstTimestamp: ago(60) }] },
  HostPathMissing: {
    pods: [
      pod(
        "a",
        { state: { waiting: { reason: "RunContainerError", message: "open /srv/db: no such file or directory" } } },
        { spec: { volumes: [{ name: "db", hostPath: { path: "/srv/db" } }] } },
      ),
    ],
  },
  PodOutOfMemory: { pods: [pod("a", { ...running, ...ended(137, "OOMKilled") }, { ready: true })] },
  PodCrashing: { pods: [pod("a", crashing)], services: [service({ selector: { app: "web" } })] },
  PodExiting: { pods: [pod("a", { ...crashing, ...ended(0, "Completed") })] },
  PodFailed: { pods: [pod("a", {}, { phase: "Failed", metadata: { ownerReferences: [] } })] },
  PodNotStarted: { pods: [pod("a", waiting("ContainerCreating"), { phase: "Pending" })] },
  PodNotReady: { pods: [pod("a", running)] },
  HealthCheckFailing: {
    pods: [
      pod("a", running, { spec: { containers: [{ name: "app", readinessProbe: { exec: { command: ["wget"] } } }] } }),
    ],
  },
  RollbackStopped: {
    deployments: [
      meta("web", { labels: { "compose.kubun.dev/project": "shop" }, annotations: { "kubun.dev/mixed-release": "3" } }),
    ],
  },
  RolloutStuck: {
    deployments: [deployment(condition("Progressing", "False", { reason: "ProgressDeadlineExceeded" }))],
  },
  JobFailed: { jobs: [job("n-2", "Failed", 10), job("n-1", "Complete", 20), job("n-0", "Failed", 30)] },
  CronJobBlocked: {
    jobs: [job("n-1", "Suspended", 10), job("n-2", "Suspended", 10), job("n-0", "Complete", 20)],
    events: ["n-0", "n-1"].map((name) => ({ ...event("nightly", "JobStuck"), message: `waiting for job ${name}` })),
  },
  ServiceWithoutEndpoints: { services: [service({ selector: { app: "web", tier: "x" } })], pods: [healthy("a")] },
  PodAnnotationIgnored: annotated({ "k8s.v1.cni.cncf.io/networks": "lan" }),
  PodBandwidthInvalid: annotated({ "kubernetes.io/egress-bandwidth": "fast" }, "kubun,bandwidth"),
  NetworkPolicyIgnored: { ...annotated({}, "bridge,portmap"), networkPolicies: [meta("deny-all")] },
  ServiceBehindNat: {
    services: [service({ selector: { app: "web" } })],
    pods: [pod("a", { state: { running: {} } }, { ready: true, spec: { hostNetwork: true } })],
    nodes: ["n1", "n2"].map((name) => ({
      metadata: { name, annotations: { "kubun.dev/server-paths": '[{"observedAddress":"203.0.113.9"}]' } },
      status: { conditions: [condition("Ready", "True")], addresses: [{ type: "InternalIP", address: "192.168.1.1" }] },
    })),
  },
  ServicePortUnknown: {
    services: [service({ selector: { app: "web" }, ports: [{ targetPort: "http" }] })],
    pods: [healthy("a")],
  },
  ServiceWithoutAddress: { services: [service({ type: "LoadBalancer" })] },
  LoadBalancerDegraded: {
    services: [
      {
        ...service({}),
        status: {
          conditions: [
            { type: "kubun.dev/LoadBalancer", status: "True", reason: "Impaired", message: "", lastTransitionTime: "" },
          ],
        },
      },
    ],
  },
  IngressServiceMissing: { ingresses: [ingress()], services: [] },
  IngressPortMissing: { ingresses: [ingress()], services: [service({ ports: [{ port: 8080 }] })] },
  IngressHostConflict: reported("HostConflict"),
  IngressClassWithoutController: reported("ClassUnserved"),
  IngressAddressMissing: reported("AddressMissing"),
  IngressClassMissing: reported("ClassMissing"),
  RouteAnnotationRejected: reported("AnnotationRefused"),
  RouteReferenceInvalid: reported("DataUnusable"),
  RoutePortConflict: reported("PortTaken"),
  RouteIncomplete: reported("PathConflict"),
  IngressSecretMissing: { ingresses: [ingress({}, [{ secretName: "tls" }])], secrets: [] },
  AcmeServerUntrusted: {
    ingresses: [ingress()],
    ingressEvents: [{ ...event("web", "CertificateFailed"), message: untrustedAcmeMessage }],
  },
  IngressCertificateFailed: {
    ingresses: [ingress()],
    ingressEvents: [event("web", "CertificateFailed"), event("web", "CertificateIssued", 5, "Normal")],
  },
  TraefikMissing: { routeReports: [], pods: [], "ingressroutes.traefik.io": [meta("a"), meta("b")] },
  TraefikGroupIgnored: { routeReports: [], pods: [], "middlewares.traefik.containo.us": [meta("a")] },
  HelmControllerMissing: { routeReports: [], pods: [], "helmcharts.helm.cattle.io": [meta("a")] },
  MetalLbMissing: { routeReports: [], pods: [], "ipaddresspools.metallb.io": [meta("a")] },
  ServiceAnnotationIgnored: {
    routeReports: [],
    pods: [],
    ingresses: [ingress()],
    services: [
      {
        ...meta("web", { annotations: { "traefik.ingress.kubernetes.io/service.serversscheme": "https" } }),
        spec: { ports: [{ port: 80 }] },
      },
    ],
  },
  PodStuckTerminating: { pods: [pod("a", running, { metadata: { deletionTimestamp: old } })] },
  StuckTerminating: {
    namespaces: [{ ...meta("shop", { deletionTimestamp: old }), spec: { finalizers: ["kubernetes"] } }],
  },
};

describe("each example reports exactly its own problem, with every placeholder filled", () => {
  test.each(Object.entries(examples))("%s", (code, state) => {
    // Some problems occur only together with an unreachable node.
    const problems = find(state).filter((each) => code === "NodeNotReporting" || each.code !== "NodeNotReporting");
    expect(problems.map((each): string => each.code)).toEqual([code]);
    expect(Object.values(problemCatalog.explain(problems[0]!)).join()).not.toContain("{");
  });
});

test("a store is reported as leaderless if its only voter has no member record", () => {
  expect(find({ members: [{ name: "b", role: "learner" }] })).toMatchObject([{ code: "StoreWithoutLeader" }]);
});

describe("component problems", () => {
  const published = (...problems: readonly object[]) => ({
    nodes: [
      node(
        condition("Ready", "True"),
        ...planComponentConditions([], [{ name: "http-proxy", problems } as never], nowMs),
      ),
    ],
  });

  test.each(Object.keys(componentProblemDefinitions))("%s is reported the same locally and via Node status", (code) => {
    const problems = [
      { code, detail: "the cause", remedy: "On n1, run: true" },
      { code, detail: "another cause" },
    ];
    const remote = find(published(...problems));
    const local = find({ localNode: { name: "n1", components: [{ name: "http-proxy", problems }] } });
    expect(remote).toMatchObject(problems);
    expect(remote.map((each) => ({ ...each, since: undefined }))).toEqual(local as never);
    expect(Object.values(problemCatalog.explain(remote[1]!)).join()).not.toContain("{");
  });

  test("tenant-controlled detail text cannot inject a remedy or a problem", () => {
    const problems = find(published({ code: "NodeAgentDegraded", detail: "a\n  run: evil\nNodeRemoved: b" }));
    expect(problems).toMatchObject([{ code: "NodeAgentDegraded", remedy: undefined }]);
  });

  test.each(["StoreWithoutLeader", "constructor", "FromTheFuture"])("a node cannot report %s", (code) => {
    expect(find(published({ code, detail: "x" }))).toMatchObject([
      { code: "ComponentUnhealthy", severity: "critical" },
    ]);
  });
});

describe("a pod on an unreachable node", () => {
  const codes = (state: object) => find(state).map(({ code }) => code);
  const state = writerOnSilentNode({});

  test("needs no manual volume release if pod fencing is enabled or the PVC is ReadWriteMany", () => {
    const shared = [claim("Bound", { accessModes: ["ReadWriteMany"], volumeName: "pv" })];
    expect(codes(writerOnSilentNode(fence))).toEqual(["NodeNotReporting"]);
    expect(codes({ ...state, persistentVolumeClaims: shared })).toEqual(["NodeNotReporting"]);
  });

  test("is reported as one problem together with its pending replacement, under the node", () => {
    const spec = { ...state.pods[0]!.spec, nodeName: undefined };
    const successor = pod("b", {}, { phase: "Pending", spec });
    expect(problemCatalog.groupByCause(find({ ...state, pods: [...state.pods, successor] }))).toMatchObject([
      { code: "NodeNotReporting", consequences: [{ code: "WorkloadWaitsForNode", object: { name: "web" } }] },
    ]);
  });
});

describe("root causes", () => {
  test("problems depend only on declared problems, without cycles", () => {
    const visit = (code: string, path: readonly string[]): void => {
      expect(problemDefinitions).toContainKey(code as ProblemCode);
      expect(path).not.toContain(code);
      const { dependsOn = [] }: ProblemDefinition = problemDefinitions[code as ProblemCode];
      for (const cause of dependsOn) visit(cause, [...path, code]);
    };
    for (const code of Object.keys(problemDefinitions)) visit(code, []);
  });

  test("a dead node is reported once, as the root cause of its dependent problems", () => {
    const pinned = { nodeName: undefined, nodeSelector: { "kubernetes.io/hostname": "n1" } };
    const roots = problemCatalog.groupByCause(
      find({
        ...disks([], { persistentVolumes: [localVolume] }),
        nodes: [node(condition("Ready", "Unknown"), condition("DiskPressure", "True"))],
        members: [leader, voter("n1", { isActive: false }), voter("n2", { lostEntries: 1 })],
        pods: [pod("a", {}, { phase: "Pending", spec: pinned })],
      }),
    );
    expect(roots.map(({ code, consequences }) => [code, consequences?.map((each) => each.code).toSorted()])).toEqual([
      ["NodeNotReporting", ["MemberDown", "NodeDiskPressure", "PodUnschedulable", "VolumeNodeLost"]],
      ["MemberLostWrites", undefined],
    ]);
  });
});

test.each([[[{}]], [[holding, {}]]])("images that lack copies because of one node are one problem: %j", (reports) => {
  const state = imageOn(reports);
  const { metadata, spec } = state.clusterImages[0]!;
  const clusterImages = Array.from("abcdef", (name) => ({
    metadata: { ...metadata, name },
    spec: { ...spec, reference: name },
  }));
  expect(find({ ...state, clusterImages })).toMatchObject([{ detail: expect.stringContaining("b, c, d and 2 more") }]);
});

test("an image that was lost on its original node is reported immediately", () => {
  const state = imageOn([{ failures: { "0123456789ab": "no other node is ready" } }], { loadedAt: ago(5) });
  expect(find(state)).toMatchObject([{ code: "ImageUnavailable", detail: expect.stringContaining("has lost them") }]);
});

test("objects of a namespace that was not listed are not reported as missing", () => {
  const state = { ...examples.WebhookUnavailable, ...examples.BackupPasswordMissing };
  expect(problemCatalog.find(state, { nowMs, namespace: "other" })).toEqual([]);
});

describe("no problem is reported for", () => {
  const young = { creationTimestamp: ago(5) };
  const finished = { state: { terminated: { exitCode: 0 } }, restartCount: 1 };
  const lost = { lastState: { terminated: { exitCode: 137, reason: "ContainerStatusUnknown" } }, restartCount: 3 };
  const recovered = {
    state: { running: { startedAt: ago(700) } },
    lastState: { terminated: { exitCode: 1, reason: "Error" } },
    restartCount: 3,
  };
  test.each(
    Object.entries({
      "Leases that were renewed at different moments": renewedAgo(1, 119),
      "a client whose own clock is wrong": renewedAgo(3_600, 3_610),
      "a webhook with a ready pod": webhookAt([service({ selector: { app: "web" } })]),
      "a webhook whose failures are ignored": webhookAt([], { failurePolicy: "Ignore" }),
      "a short halt of a pool": { nodePools: [pool(condition("Halted", "True", { lastTransitionTime: ago(5) }))] },
      "a new pod without a node": { pods: [pod("a", {}, { metadata: young, spec: { nodeName: undefined } })] },
      "an image on the only node": imageOn([holding]),
      "an image on two nodes": imageOn([holding, {}, holding]),
      "an image that was just loaded again": imageOn([{}, {}], { loadedAt: ago(5) }),
      "a large image that is being copied": imageOn([holding, { copyingSince: ago(300) }], { sizeBytes: 1e9 }),
      "a probe kill that the next run has outlived": killed("livenessProbe", 90),
      "an autoscaler that waits for its pods' metrics": hpa("ScalingActive", "FailedGetResourceMetric"),
      "a Service whose pod has completed": {
        services: [service({ selector: { app: "web" } })],
        pods: [pod("a", {}, { phase: "Succeeded" })],
      },
      "a target port that is open but not declared": refusing("[::]:8080", [8080]),
      "an unused port of a Service that works": refusing("[::]:8080", [80, 8080]),
      "a port that only some replicas open": refusing("[::]:8080", [80], healthy("b")),
      "an old crash": { pods: [pod("a", { ...running, ...ended(1, "Error", 700) }, { ready: true })] },
      "a mount that has stopped failing": {
        pods: [healthy("a")],
        events: [{ ...event("a", "FailedMount", 200), firstTimestamp: ago(300) }],
      },
      "a single crash": { pods: [pod("a", { ...running, ...ended(1, "Error"), restartCount: 1 }, { ready: true })] },
      "a container that was lost with its disk": { pods: [pod("a", { ...running, ...lost }, { ready: true })] },
      "an old crash without a recorded time": { pods: [pod("a", recovered, { ready: true })] },
      "a container that is allowed to exit": {
        pods: [pod("a", finished, { ready: true, spec: { restartPolicy: "OnFailure" } })],
      },
      "an evicted pod that was replaced": { pods: [pod("a", {}, { phase: "Failed" })] },
      "a pod that was just deleted": { pods: [pod("a", crashing, { metadata: { deletionTimestamp: ago(5) } })] },
      "a CronJob that has recovered": { jobs: [job("n-1", "Failed", 20), job("n-2", "Complete", 10)] },
      "a claim that waits for a pod": { persistentVolumeClaims: [claim("Pending", { storageClassName: "local" })] },
      "an Event whose cause is gone": {
        statefulSets: [{ ...meta("db"), status: { replicas: 1 } }],
        events: [event("db", "FailedCreate")],
      },
      "an Event that a user of another namespace has forged": {
        ingresses: [ingress()],
        ingressEvents: [{ ...event("web", "CertificateFailed"), ...meta("event", { namespace: "other" }) }],
      },
      "a certificate that came later": {
        ingresses: [ingress()],
        ingressEvents: [event("web", "CertificateIssued", 5, "Normal"), event("web", "CertificateFailed", 60)],
      },
      "a workload that is scaled to zero": {
        pods: [],
        services: [service({ selector: { app: "web" } })],
        deployments: [{ ...meta("web"), spec: { replicas: 0, template: { metadata: { labels: { app: "web" } } } } }],
      },
      "pods that the user cannot read": { services: [service({ selector: { app: "web" } })] },
      "Services and Secrets that the user cannot read": { ingresses: [ingress({}, [{ secretName: "tls" }])] },
    }),
  )("%s", (_, state) => expect(find(state)).toEqual([]));
});

test("pods of a workload with the same cause are one problem, which is critical if no pod is ready", () => {
  const pods = Array.from({ length: 10_000 }, (_, index) => pod(`web-${10_000 + index}`, crashing)).reverse();
  expect(find({ pods })).toEqual([
    {
      id: "PodCrashing/Deployment/shop/web/app",
      node: "n1",
      code: "PodCrashing",
      severity: "critical",
      object: { kind: "Deployment", namespace: "shop", name: "web" },
      since: old,
      parameters: { container: "app", exitCode: 1, restarts: 4 },
      pods: { count: 10_000, names: ["web-10000", "web-10001", "web-10002", "web-10003", "web-10004"] },
      command: "agent logs web-10000 -c app --history -n shop",
    },
  ]);
  expect(find({ pods: [...pods, healthy("ok")] })).toMatchObject([{ severity: "warning" }]);
});

test("a container terminated by a reboot is not reported as crash looping, however often the node reboots", () => {
  const codesAfter = (reason: string) =>
    find({ pods: [pod("a", { ...running, ...ended(255, reason) }, { ready: true })] }).map(({ code }) => code);
  expect([codesAfter("Unknown"), codesAfter("Error")]).toEqual([[], ["PodCrashing"]]);
});

test("a crash loop dates from its first backoff, even if the pod was ready after each restart", () => {
  const looping = pod("a", crashing);
  looping.status.conditions = [condition("Ready", "False", { lastTransitionTime: ago(5) })];
  const sinceWith = (container: string, lastSecondsAgo: number, pods = [looping]) => {
    const involvedObject = { uid: "a", fieldPath: `spec.containers{${container}}` };
    const backOff = { ...event("a", "BackOff", lastSecondsAgo), involvedObject, firstTimestamp: ago(3000) };
    return find({ pods, events: [backOff, event("a", "Unhealthy", 1)] })[0]?.since;
  };
  expect(sinceWith("app", 200)).toBe(ago(3000));
  expect(sinceWith("app", 200, [pod("a", { ...running, ...ended(1, "Error") }, { ready: true })])).toBe(ago(3000));
  // Another container's crash loop, and an earlier crash loop.
  expect([sinceWith("sidecar", 200), sinceWith("app", 2000)]).toEqual([ago(5), ago(5)]);
});

test("critical problems sort first, and only the failing probe's Event supplies the detail", () => {
  const unhealthy = (container: string, probe: string, secondsAgo: number) => ({
    ...event("a", "Unhealthy", secondsAgo),
    involvedObject: { uid: "a", fieldPath: `spec.containers{${container}}` },
    message: `${probe} probe failed: ${container}`,
  });
  const events = [
    unhealthy("app", "Readiness", 9),
    unhealthy("app", "Liveness", 5),
    unhealthy("other", "Readiness", 5),
    event("a", "FailedMount", 1),
  ];
  const pods = [pod("a", { state: { running: { startedAt: old } } }, { spec: withApp({ readinessProbe: {} }) })];
  expect(find({ ...examples.NodeDiskPressure, pods, events })).toMatchObject([
    { code: "ProbeFailing", detail: "Readiness probe failed: app" },
    { code: "NodeDiskPressure" },
  ]);
});

test.each([
  ["an unhealthy node's taint", tainted("node.kubernetes.io/disk-pressure")],
  ["a cordoned node", unscheduled("1 Insufficient cpu, 1 node(s) were unschedulable")],
  [
    "a selector that may match a tainted node",
    unscheduled("1 node(s) didn't match Pod's node affinity/selector, 1 node(s) had untolerated taint(s)"),
  ],
])("a pod's spec is not blamed for %s", (_, state) => {
  expect(find(state)).toMatchObject([{ code: "PodUnschedulable" }]);
});

test("a stuck rollout is listed under the problem of its pods", () => {
  expect(problemCatalog.groupByCause(find({ ...examples.RolloutStuck, ...examples.SecretMissing }))).toMatchObject([
    { code: "SecretMissing", consequences: [{ code: "RolloutStuck" }] },
  ]);
});

test.each([
  ["Never", 0, true, []],
  ["OnFailure", 0, true, []],
  ["Never", 0, false, ["PodNotReady"]],
  ["Never", 1, true, ["PodNotReady"]],
  ["Always", 0, true, ["PodNotReady"]],
])(
  "PodNotReady detection with restartPolicy %s, one container exited with %d, the other ready: %p",
  (restartPolicy, exitCode, ready, codes) => {
    const spec = { restartPolicy, containers: [{ name: "app" }, { name: "next" }] };
    const task = pod("a", { state: { terminated: { exitCode } } }, { spec });
    task.status.containerStatuses.push({ name: "next", ready, ...running });
    expect(find({ pods: [task] })).toMatchObject(codes.map((code) => ({ code })));
  },
);

test("a pod that reruns its init containers after a reboot is not reported as a probe or node failure", () => {
  const rebooted = pod("a", waiting("PodInitializing"));
  rebooted.status.conditions.push(condition("Initialized", "True"));
  Object.assign(rebooted.status, {
    initContainerStatuses: [{ name: "migrate", restartCount: 1, state: { running: {} } }],
  });
  expect(find({ pods: [rebooted], events: [event("a", "NodeNotReady")] })).toMatchObject([
    { code: "InitContainerRunning", parameters: { container: "migrate" } },
  ]);
});

test("a sandbox failure after a reboot is not reported as a probe failure", () => {
  const rebooted = pod("a", { state: { terminated: { exitCode: 255, reason: "Unknown" } } });
  rebooted.status.conditions.push(condition("PodReadyToStartContainers", "False"));
  expect(find({ pods: [rebooted], events: [event("a", "FailedCreatePodSandBox")] })).toMatchObject([
    { code: "PodNotStarted", detail: "FailedCreatePodSandBox of a" },
  ]);
});

test("a pod that is still unready after its node returns names the node as the cause", () => {
  expect(find({ nodes: [node(condition("Ready", "True"))], pods: [stranded] })).toMatchObject([
    { code: "PodNotReady", detail: "waiting for node n1 to report the pod's status" },
  ]);
});

test("a container that waits for its volume before a restart is not reported as a probe failure", () => {
  const pods = [pod("a", waiting("ContainerCreating"))];
  expect(find({ pods, events: [event("a", "FailedMount")] })).toMatchObject([
    { code: "PodNotStarted", detail: "FailedMount of a" },
  ]);
});

test("directories owned by a volume, a snapshot or a move are not reported, and neither is a new volume", () => {
  const directory = { kind: "localVolumes", name: "pvc-1" };
  const contents = [{ spec: { source: {} }, status: { snapshotHandle: "n1/snapshot-0" } }];
  const states = [
    disks([directory], { persistentVolumes: [localVolume] }),
    disks([directory], { volumeMoves: [volumeMove("Finishing")] }),
    disks([{ kind: "localSnapshots", name: "snapshot-0" }], { volumeSnapshotContents: contents }),
    disks([], { persistentVolumes: [{ ...localVolume, metadata: { name: "pvc-1" } }] }),
    disks([directory], { persistentVolumes: undefined }),
  ];
  expect(states.flatMap(find)).toEqual([]);
});

test("a pod whose volume is on a failed node gets no advice about resource requests", () => {
  const spec = { nodeName: undefined, volumes: [{ name: "v", persistentVolumeClaim: { claimName: "data" } }] };
  const problems = find({ ...examples.VolumeNodeLost, pods: [pod("a", {}, { phase: "Pending", spec })] });
  expect(problems.map((each) => problemCatalog.explain(each).remedy)).toEqual([
    expect.stringContaining("agent volume restore data -n shop --empty"),
  ]);
});

test("a server whose store failed after a reboot is not reported as shut down", () => {
  const nodes = [node(condition("Ready", "Unknown", { reason: "NodeShutdown" }))];
  const members = [leader, voter("b"), voter("n1", { isActive: false, storeFailure: "1.log is damaged" })];
  expect(find({ nodes, members })).toMatchObject([{ code: "StoreFailed", detail: "1.log is damaged" }]);
});

test.each([
  [60, "warning"],
  [700, "critical"],
])("a server that shut down %d s ago has the severity %s", (seconds, severity) => {
  const nodes = [node(condition("Ready", "Unknown", { reason: "NodeShutdown", lastTransitionTime: ago(seconds) }))];
  const members = [leader, voter("b"), voter("n1", { isActive: false })];
  expect(find({ nodes, members })).toMatchObject([
    { code: "MemberDown", severity },
    { code: "NodeShutDown", severity },
  ]);
});

describe("a server with planned downtime", () => {
  const restarting = (seconds: number) =>
    voter("n1", { isActive: false, plannedDowntime: { start: ago(seconds), end: ago(seconds - 40) } });
  const silent = [node(condition("Ready", "Unknown", { lastTransitionTime: ago(5) }))];

  test.each([
    ["is not reported while it is on time", 13, silent, []],
    ["is reported once it is late", 41, silent, ["MemberDown", "NodeNotReporting"]],
    ["is reported if a wrong clock dated the downtime ahead", -600, silent, ["MemberDown", "NodeNotReporting"]],
    ["is reported if it had failed before", 13, [node(condition("Ready", "Unknown"))], ["NodeNotReporting"]],
  ])("%s", (_, seconds, nodes, expected) => {
    const members = [leader, voter("b"), restarting(seconds)];
    expect<string[]>(find({ nodes, members }).map(({ code }) => code)).toEqual(expected);
  });

  test("may have starting components, but not failing ones", () => {
    const problems = (["ComponentStarting", "DiskNotWritable"] as const).map((code) => ({ code, detail: "x" }));
    const localNode = { name: "n1", components: [{ name: "kubelet", problems }] };
    expect(find({ localNode, members: [leader, restarting(13)] })).toMatchObject([{ code: "DiskNotWritable" }]);
  });

  test("counts as down when another server fails", () => {
    const members = [leader, voter("b"), voter("c"), voter("d", { isActive: false }), restarting(13)];
    expect(find({ members })).toMatchObject([{ code: "MemberDown", severity: "critical", object: { name: "d" } }]);
  });
});

test("the browser bundle is small", async () => {
  const { outputs } = await Bun.build({
    entrypoints: [`${import.meta.dir}/problems.ts`],
    target: "browser",
    minify: true,
    plugins: [treeShakingPlugin],
  });
  expect(outputs[0]!.size).toBeLessThan(185_000);
});

test.each(["jobs", "daemonSets"])("a Service for %s is not reported when no pod is running", (kind) => {
  const workload = { ...meta("migrate"), spec: { template: { metadata: { labels: { app: "web" } } } } };
  const pods = [pod("a", {}, { phase: "Succeeded" })];
  expect(find({ services: [service({ selector: { app: "web" } })], pods, [kind]: [workload] })).toEqual([]);
});

test("a component metrics Service without pods is not reported", () => {
  const spec = { selector: { component: "etcd" }, ports: [{ port: 2381, targetPort: 2381, protocol: "TCP" as const }] };
  const services = ["kube-system", "shop"].map((namespace) => ({ ...meta("etcd", { namespace }), spec }));
  expect(problemCatalog.find({ services, pods: [] }, { nowMs }).map(({ object }) => object.namespace)).toEqual([
    "shop",
  ]);
});

test("every resource that problem detection lists is served by the API", () => {
  const custom = [...kubunCrds, ...snapshotCrds()].map(({ spec }) => ({
    group: spec.group,
    version: spec.versions[0]!.name,
    plural: spec.names.plural,
  }));
  const served = [...resources, ...custom].map(
    ({ group, version, plural }) => `/${group ? `apis/${group}` : "api"}/${version}/${plural}`,
  );
  served.push(...kubunCrds.map(({ spec }) => `/apis/${spec.group}/${spec.versions[0]!.name}/${spec.names.plural}`));
  const lists = Object.values(problemSources).filter(({ isList, apiService }) => isList && !apiService);
  expect(served).toEqual(expect.arrayContaining(lists.map(({ path }) => path.split("?")[0])));
});

function reported(reason: string): ClusterState {
  const problems = [{ reason, message: "what the controller says", subject: "x", startTime: old }];
  return { routeReports: [{ ...meta("ingress-web"), spec: { kind: "Ingress", name: "web", problems } }] };
}

test.each([
  ["a bandwidth limit with its plugin", annotated({ "kubernetes.io/ingress-bandwidth": "4M" }, "kubun,bandwidth")],
  [
    "a network that Multus has attached",
    annotated({ "k8s.v1.cni.cncf.io/networks": "lan", "k8s.v1.cni.cncf.io/network-status": "[]" }, "kubun,multus"),
  ],
  [
    "the Service of a CronJob that has not run yet",
    {
      services: [service({ selector: { app: "web" } })],
      pods: [],
      cronJobs: [
        { ...meta("web"), spec: { jobTemplate: { spec: { template: { metadata: { labels: { app: "web" } } } } } } },
      ],
    },
  ],
  ["NetworkPolicies under Cilium", { ...annotated({}, "cilium-cni"), networkPolicies: [meta("deny-all")] }],
  ["NetworkPolicies in the built-in network", { ...annotated({}), networkPolicies: [meta("deny-all")] }],
])("%s is not reported as a problem", (_, state) => {
  expect(find(state)).toEqual([]);
});

describe("the effect of a dead node", () => {
  const names = ["web", "worker", "db"];
  const podOf = (name: string, isStranded: boolean) => ({
    ...(isStranded ? stranded : pod(name, running, { ready: true, spec: { nodeName: "n2" } })),
    ...meta(name, { ...ofWeb, ownerReferences: [{ kind: "ReplicaSet", name: `${name}-abc`, controller: true }] }),
  });
  const dead = node(condition("Ready", "Unknown"));
  const shop = (lost: string) => ({
    nodes: [dead],
    statefulSets: [],
    deployments: names.map((app) => ({
      ...meta(app, { labels: { "compose.kubun.dev/project": "shop" } }),
      spec: { template: { metadata: { labels: { app } } } },
    })),
    services: [service({ type: "NodePort", selector: { app: "web" } })],
    pods: names.map((name) => podOf(name, name === lost)),
  });
  const onNode = "is on n1, which stopped responding at 11:00.";

  test.each([
    ["the database", shop("db"), `shop is down: its database ${onNode}`],
    ["the published service", shop("web"), `shop is down: its service web ${onNode}`],
    ["a background service", shop("worker"), `shop is partly down: its service worker ${onNode}`],
    ["a caller that has read only some workloads", { ...shop("db"), statefulSets: undefined }, undefined],
    ["one of two replicas", { ...shop("db"), pods: [...shop("db").pods, podOf("db", false)] }, undefined],
    [
      "a user who may not read nodes",
      { ...shop("db"), nodes: undefined },
      "shop is down: its database has no ready pod.",
    ],
    [
      "a node that works offline",
      { ...shop("db"), nodes: [{ ...dead, metadata: { name: "n1", labels: { "kubun.dev/keep-pods": "true" } } }] },
      undefined,
    ],
  ])("for %s", (_, state, sentence) => {
    const roots = problemCatalog.groupByCause(find(state));
    expect(roots.map((each) => describeEffect(each, (time) => time.slice(11, 16)))).toEqual([sentence]);
  });

  test("does not blame a background service for the database's outage", () => {
    const problems = find({ ...shop("db"), pods: names.map((name) => podOf(name, name !== "web")) });
    const states = problems.flatMap(({ effect }) => (effect ? [[effect.service, effect.state]] : []));
    expect(Object.fromEntries(states)).toEqual({ db: "down", worker: "partlyDown" });
  });
});

test.each([
  ["BackupVerificationFailed", { verification: { time: ago(1), error: "damaged" } }],
  ["BackupRepositoryMismatch", { phase: "Failed", keyMismatchError: "another key" }],
] as const)("BackupPeerMissing does not hide %s", (code, status) => {
  const state = {
    ...examples.BackupPeerMissing,
    backups: [backup(status, { target: { ...target, location: "nodes" } })],
  };
  expect(
    find(state)
      .map((each) => each.code)
      .sort(),
  ).toEqual(["BackupPeerMissing", code]);
});

test("an object that makes a rule throw hides no problem of another namespace", () => {
  const malformed = { ...meta("x", { namespace: "preview" }), status: { conditions: [null] } };
  const problems = find({ pods: [malformed, pod("a", crashing)], deployments: [], statefulSets: [] });
  expect(problems).toMatchObject([
    { code: "PodCrashing", object: { namespace: "shop" } },
    { code: "CheckIncomplete", object: { kind: "Namespace", name: "preview" } },
  ]);
});

test("a namespace with too many problems or label comparisons is cut short, and hides no other's problem", () => {
  const count = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, index) => make(index));
  const labels = Object.fromEntries(count(250, (index) => [`k${index}`, "v"]));
  const inPreview = (name: string, spec: object) => ({ ...meta(name, { namespace: "preview" }), spec });
  const victim = { pods: [pod("a", crashing)], deployments: [], statefulSets: [] };
  const selectors = {
    services: count(100, (index) => inPreview(`s${index}`, { selector: labels })),
    replicaSets: count(100, (index) => inPreview(`r${index}`, { replicas: 0, template: { metadata: { labels } } })),
  };
  const secrets = {
    secrets: [],
    ingresses: [inPreview("i", { tls: count(5_000, (index) => ({ secretName: `s${index}` })) })],
  };
  for (const hostile of [selectors, secrets]) {
    const problems = find({ ...victim, ...hostile });
    expect(problems.length).toBeLessThan(1_010);
    expect(problems.map(({ code, object }) => `${code} ${object.namespace}`)).toEqual(
      expect.arrayContaining(["PodCrashing shop", "CheckIncomplete preview"]),
    );
  }
});

test.each([
  ["the node of its older files is down", { nodes: [node(condition("Ready", "Unknown"))] }],
  [
    "a restore waits for it",
    { restores: [{ ...meta("r"), spec: { volumes: [{ volumeName: "pvc-1" }] }, status: { phase: "Restoring" } }] },
  ],
])("a volume's conflict is reported, and nothing else about its files, while %s", (_, more) => {
  const codes = find({ ...conflict, ...more }).map(({ code }) => code);
  expect(codes.filter((code) => code.startsWith("Volume"))).toEqual(["VolumeConflict"]);
});

test.each([
  ["VolumeNodeLost", [], { nodes: [] }],
  ["VolumeMissing", [], {}],
  ["VolumeDamaged", [{ kind: "localVolumes", name: "replicated.pvc-1", damage: "rows" }], {}],
])("%s names a former standby, which may have the only copy", (code, directories, more) => {
  const state = disks(directories, {
    ...replicated({ phase: "Seeding", standby: "m3", formerStandby: "m2" }),
    ...more,
  });
  expect(find(state).find((each) => each.code === code)?.detail).toContain("former standby m2 may have a copy");
});
