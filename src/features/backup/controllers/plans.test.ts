import { describe, expect, test } from "bun:test";
import {
  type ClusterImage,
  volumeNodeAffinityFor,
  formatTime,
  type KubeObject,
  localVolumeDriver,
  serverLabel,
} from "#api/index.ts";
import { nodePoolLabel } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { Backup, BackupSchedule, BackedUpVolume } from "../api/kinds/backup.ts";
import {
  type BackupInput,
  fitSkippedInStatus,
  fitVolumesInStatus,
  groupBackupSources,
  planBackup,
  planImageBackup,
} from "./backup/plan.ts";
import { planNamespaceRestore } from "../api/restore/namespace-plan.ts";
import { planBackupSchedule, type BackupScheduleInput } from "./schedule/plan.ts";

const target = { location: "nodes", secretName: "s" };
const hourMs = 3_600_000;
const nowMs = Date.parse("2026-12-26T12:00:00Z");

function backup(hoursAgo: number, status: object = {}): Backup {
  const time = formatTime(nowMs - hoursAgo * hourMs);
  return {
    metadata: liveMeta({ name: `${hoursAgo}h` }),
    spec: { target },
    status: { phase: "Completed", startTime: time, completionTime: time, ...status },
  };
}

describe("a backup", () => {
  const node = (name: string, ready = "True"): Node => ({
    metadata: liveMeta({ name, labels: name.startsWith("s") ? { [serverLabel]: "" } : {} }),
    status: { conditions: [{ type: "Ready", status: ready }] },
  });
  const volume = (
    name: string,
    nodeName: string,
    annotations: object = { "local.kubun.dev/first-used-at": "once" },
  ) => ({
    metadata: { name, annotations },
    spec: {
      csi: { driver: localVolumeDriver, volumeHandle: name },
      claimRef: { namespace: "n", name },
      nodeAffinity: volumeNodeAffinityFor(nodeName),
    },
    status: { phase: "Bound" },
  });
  const plan = (input: object) =>
    planBackup({
      target,
      leader: "s1",
      nodes: [node("s1"), node("s2"), node("s3"), node("a")],
      volumes: [],
      claims: [],
      pods: [],
      earlier: [],
      rules: [],
      restores: [],
      ...input,
    } as BackupInput);

  test("includes an image that a ready node has loaded, but not reported yet", () => {
    const imageOn = (nodeName: string) =>
      ({
        metadata: { name: nodeName },
        spec: { reference: `example.com/${nodeName}:1`, architecture: "amd64", nodeName },
      }) as ClusterImage;
    const fresh = imageOn("a");
    const unreachable = imageOn("b");
    const nodes = [node("a"), node("b", "False")];
    expect(planImageBackup([fresh, unreachable], { nodes, architecture: "amd64" })).toEqual({
      saved: [fresh],
      errors: [expect.stringContaining("example.com/b:1 was not saved: no ready node has it")],
    });
  });

  test("is stored on other nodes, servers first, and reuses existing repositories", () => {
    const placesOf = (input: object) =>
      plan({ volumes: [volume("v", "s2")], ...input }).nodes[0]!.repositories.map(({ location }) => location);
    expect(placesOf({})).toEqual(["node:s3", "node:s1"]);
    const earlier = [backup(1, { volumes: [{ node: "s2", copies: [{ location: "node:a" }] }] })];
    expect(placesOf({ earlier })).toEqual(["node:a", "node:s3"]);
    expect(placesOf({ earlier, nodes: [node("s2"), node("s3"), node("a", "Unknown")] })).toEqual(["node:s3"]);
    const pooled = { ...node("a"), metadata: { name: "a", labels: { [nodePoolLabel]: "pool" } } };
    expect(placesOf({ earlier, nodes: [node("s2"), node("s3"), pooled, node("b")] })).toEqual(["node:s3", "node:b"]);
  });

  test("groups the volumes of a pod, skips unused and excluded volumes, and reports those it cannot save", () => {
    const uses = ["data", "wal"].map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
    const { nodes, errors } = plan({
      volumes: [
        volume("data", "a"),
        volume("other", "a"),
        volume("wal", "a"),
        volume("new", "a", {}),
        volume("cache", "a"),
        volume("far", "gone"),
      ],
      claims: [{ metadata: { namespace: "n", name: "cache", labels: { "velero.io/exclude-from-backup": "true" } } }],
      pods: [{ metadata: { namespace: "n", name: "db" }, spec: { volumes: uses } }],
    });
    expect(groupBackupSources(nodes[0]!.sources).map(({ sources }) => sources.map(({ name }) => name))).toEqual([
      ["data", "wal"],
      ["other"],
    ]);
    expect(errors).toEqual(["n/far was not saved: its node gone is no longer in the cluster"]);
  });
});

describe("a backup schedule", () => {
  const none = { last: 1, daily: 0, weekly: 0, monthly: 0 };
  const plan = (
    backups: readonly Backup[],
    spec: Partial<BackupSchedule["spec"]> = {},
    more: Partial<BackupScheduleInput> = {},
  ) => {
    const schedule = {
      metadata: liveMeta({ creationTimestamp: formatTime(nowMs - hourMs) }),
      spec: { schedule: "0 3 * * *", target, ...spec },
    };
    return planBackupSchedule({ schedule, backups, volumeNames: new Set(), inUse: new Set(), nowMs, ...more });
  };
  const discarded = (...parameters: Parameters<typeof plan>) =>
    plan(...parameters).discard.map(({ metadata }) => metadata.name);

  test("is due immediately, then on schedule, soon after a failure, and never twice", () => {
    const cases = [
      [],
      [backup(9)],
      [backup(10)],
      [backup(0.2, { phase: "Failed" })],
      [backup(0.3, { phase: "Failed" })],
      [backup(30, { phase: "Running" })],
    ];
    expect(cases.map((each) => plan(each).isDue)).toEqual([true, false, true, false, true, false]);
  });

  test("is overdue ten minutes after the first scheduled time since its last complete backup", () => {
    expect(plan([backup(1, { phase: "PartiallyFailed" }), backup(33)]).status.overdueTime).toBe("2026-12-26T03:10:00Z");
  });

  test("verifies its first backup, and then one each week", () => {
    const verifiedAt = (hoursAgo: number) =>
      backup(hoursAgo, { verification: { time: formatTime(nowMs - hoursAgo * hourMs) } });
    const cases = [
      [backup(1)],
      [backup(1), verifiedAt(100)],
      [backup(1), verifiedAt(170)],
      [backup(1, { phase: "Failed" })],
    ];
    expect(cases.map((each) => plan(each).verify?.metadata.name)).toEqual(["1h", undefined, "1h", undefined]);
  });

  test("keeps the most recent backups and the newest daily, weekly and monthly ones", () => {
    const all = Array.from({ length: 200 }, (_, index) => backup(12 * index + 1));
    const gone = discarded(all, { keep: { last: 2, daily: 3, weekly: 2, monthly: 3 } });
    expect(
      all.filter(({ metadata }) => !gone.includes(metadata.name)).map(({ status }) => status!.startTime!.slice(5, 13)),
    ).toEqual(["12-26T11", "12-25T23", "12-24T23", "12-20T23", "11-30T23", "10-31T23"]);
  });

  test("never prunes a complete backup in favor of a failed or incomplete one", () => {
    const failed = { phase: "Failed" };
    const partial = { phase: "PartiallyFailed" };
    const all = [
      backup(1, failed),
      backup(2, failed),
      backup(3, partial),
      backup(4, partial),
      backup(5),
      backup(6, partial),
      backup(7),
    ];
    expect(discarded(all, { keep: none })).toEqual(["2h", "4h", "6h", "7h"]);
  });

  test("keeps the last copy of an existing volume, and backups that a restore is reading", () => {
    const all = [
      backup(1),
      backup(2, { volumes: [{ name: "v", copies: [{}] }] }),
      backup(3),
      backup(4, { volumes: [{ name: "deleted", copies: [{}] }] }),
    ];
    expect(discarded(all, { keep: none }, { volumeNames: new Set(["v"]), inUse: new Set(["3h"]) })).toEqual(["4h"]);
  });

  test("ignores a future timestamp, and is due at its next scheduled time", () => {
    const ahead = backup(-30 * 24, { sequence: 1 });
    const wrong = { lastScheduleTime: ahead.status!.startTime, overdueTime: ahead.status!.startTime };
    const at = (hours: number, status: object) => {
      const schedule = { metadata: liveMeta(), spec: { schedule: "0 3 * * *", target }, status };
      return plan([ahead], {}, { schedule, nowMs: nowMs + hours * hourMs });
    };
    const { status, isDue } = at(0, wrong);
    expect([isDue, status.overdueTime]).toEqual([false, "2026-12-27T03:10:00Z"]);
    expect([at(14, status).isDue, at(15, status).isDue]).toEqual([false, true]);
    expect(at(16, status).status.overdueTime).toBe(status.overdueTime);
  });

  test("keeps the backups with the highest sequence numbers, regardless of timestamps", () => {
    const all = [backup(-700, { sequence: 1 }), backup(2, { sequence: 2 }), backup(9000, { sequence: 3 })];
    expect(discarded(all, { keep: { ...none, last: 2 } })).toEqual(["-700h"]);
  });

  test("never prunes an intact backup in favor of one whose data is missing", () => {
    const state = [{ location: "node:a", snapshotId: "1" }];
    expect(discarded([backup(1, { state, lostCopies: state }), backup(2), backup(3)], { keep: none })).toEqual(["3h"]);
  });

  test("keeps backups with missing data and the newest intact copy, because a disk may come back online", () => {
    const copies = [{ location: "node:a", snapshotId: "1" }];
    const volumes = [
      { name: "other", copies },
      { name: "v", copies },
    ];
    const all = [backup(1), backup(2, { volumes, lostCopies: copies }), backup(3, { volumes }), backup(4, { volumes })];
    expect(discarded(all, { keep: none }, { volumeNames: new Set(["v"]) })).toEqual(["4h"]);
  });

  describe("after verifications", () => {
    const state = [{ location: "node:a", snapshotId: "1" }];
    const passed = { state, verification: { time: formatTime(nowMs) } };
    const inconclusive = { state, verification: { uncheckedRepositories: [{ ...state[0], name: "_cluster" }] } };
    const failed = { state, verification: { time: formatTime(nowMs), error: "bad key" } };
    const damaged = { ...passed, damagedCopies: state };
    const partial = { phase: "PartiallyFailed" };
    const volumes = [{ name: "v", copies: state }];

    test.each<[string, object[], string[]]>([
      ["keeps the newest verified backup", [{}, {}, passed, passed], ["2h", "4h"]],
      ["counts no inconclusive attempt", [{}, inconclusive, passed], ["2h"]],
      ["counts no failed attempt", [{}, failed, passed], ["2h"]],
      ["counts no backup that was damaged since", [{}, damaged, passed], ["2h"]],
      ["counts no backup that was lost since", [{}, { ...passed, lostCopies: state }, passed], ["2h"]],
      ["also keeps a complete verified backup", [{}, { ...passed, ...partial }, passed, passed], ["4h"]],
      ["keeps an intact backup beside damaged ones", [damaged, failed, {}, {}], ["2h", "4h"]],
      ["keeps an intact incomplete backup too", [{ ...damaged, ...partial }, partial, partial], ["3h"]],
      ["keeps an intact copy of a volume", [{}, { ...damaged, volumes }, { volumes }, { volumes }], ["4h"]],
    ])("%s", (_, statuses, expected) => {
      const all = statuses.map((status, index) => backup(index + 1, status));
      expect(discarded(all, { keep: none }, { volumeNames: new Set(["v"]) })).toEqual(expected);
    });

    test("verifies the next backup after an inconclusive attempt, which the backup controller retries", () => {
      expect(plan([backup(2, inconclusive)]).verify).toBeUndefined();
      expect(plan([backup(1), backup(2, inconclusive)])).toMatchObject({
        verify: { metadata: { name: "1h" } },
        status: { lastVerificationTime: undefined },
      });
    });
  });

  test("keeps the history of the days on which one namespace made every backup incomplete", () => {
    const incomplete = [3, 4, 5, 24, 25, 48].map((hours) => backup(hours, { phase: "PartiallyFailed" }));
    expect(discarded([backup(1), backup(2, { phase: "Failed" }), ...incomplete])).toEqual(["2h", "5h", "25h"]);
  });

  test("keeps an incomplete and a failed backup if none is complete", () => {
    expect(
      discarded([backup(1, { phase: "Failed" }), backup(2, { phase: "PartiallyFailed" })], { keep: none }),
    ).toEqual([]);
  });

  test("neither deletes a backup that is being verified, nor starts a second verification", () => {
    const verifying = { ...backup(2), spec: { target, verificationRequest: "now" } };
    expect(plan([backup(1), verifying], { keep: none })).toMatchObject({ verify: undefined, discard: [] });
  });

  test("counts only the newest successful verification, and verifies no backup twice", () => {
    const verified = (hours: number, error?: string) =>
      backup(hours, { verification: { time: formatTime(nowMs - hours * hourMs), error } });
    const cases = [
      [backup(1), verified(48)],
      [backup(1), verified(47), verified(90), verified(100)],
      [backup(1), verified(2, "damaged")],
      [verified(1, "damaged")],
    ];
    expect(cases.map((each) => plan(each, { verificationIntervalDays: 2 }).verify?.metadata.name)).toEqual([
      "1h",
      undefined,
      "1h",
      undefined,
    ]);
  });

  test.each<[string, Backup[], object]>([
    [
      "no backup",
      [],
      {
        lastScheduleTime: "2026-12-26T12:00:00Z",
        nextScheduleTime: "2026-12-27T03:00:00Z",
        overdueTime: "2026-12-27T11:00:00Z",
      },
    ],
    ["an incomplete backup", [backup(0.5, { phase: "PartiallyFailed" })], { nextScheduleTime: "2026-12-26T12:30:00Z" }],
    ["a failure dated in the future", [backup(-50, { phase: "Failed" })], { nextScheduleTime: "2026-12-26T12:15:00Z" }],
    [
      "a slow failure",
      [backup(2, { phase: "Failed", completionTime: formatTime(nowMs) })],
      { nextScheduleTime: "2026-12-26T12:15:00Z" },
    ],
    ["a slow backup", [backup(2, { completionTime: formatTime(nowMs) })], { overdueTime: "2026-12-27T07:00:00Z" }],
    ["several backups", [backup(30), backup(1), backup(50)], { lastScheduleTime: "2026-12-26T11:00:00Z" }],
    [
      "a canceled backup",
      [{ ...backup(30, { phase: "Running" }), spec: { target, discard: true } }],
      { lastScheduleTime: "2026-12-26T12:00:00Z" },
    ],
  ])("computes its status timestamps after %s", (_, backups, status) => {
    expect(plan(backups).status).toMatchObject(status);
  });

  test("keeps its status timestamps after its backups are deleted, and reports an invalid schedule", () => {
    const time = formatTime(nowMs - hourMs);
    const status = { lastScheduleTime: time, lastSuccessfulTime: time, lastVerificationTime: time };
    const statusOf = (schedule: string) =>
      plan([], {}, { schedule: { metadata: liveMeta(), spec: { schedule, target }, status } }).status;
    expect(statusOf("0 3 * * *")).toMatchObject(status);
    expect(statusOf("0 0 31 2 *")).toEqual({ ...status, message: "the schedule never fires" });
    expect(statusOf("often").message).toContain("often");
  });

  test.each([{ suspend: true }, { schedule: "often" }, { schedule: "0 0 31 2 *" }])("does nothing with %j", (spec) => {
    expect(plan([backup(50), backup(60)], { keep: none, ...spec })).toMatchObject({ isDue: false, discard: [] });
  });
});

describe("a namespace restore", () => {
  const object = (kind: string, more: object = {}, metadata: object = {}) =>
    ({
      apiVersion: "v1",
      kind,
      metadata: { namespace: "shop", name: "x", uid: "1", resourceVersion: "2", ...metadata },
      ...more,
    }) as KubeObject;
  const plan = (...objects: KubeObject[]) =>
    planNamespaceRestore({
      source: "shop",
      name: "copy",
      objects,
      volumes: [{ name: "pvc-1", claim: "shop/x", claimUid: "1" } as BackedUpVolume],
      rules: [],
      unique: "u",
    });
  const owned = { ownerReferences: [{ kind: "Database", controller: true }] };

  test("creates pod dependencies first, and skips finished and controller-generated objects", () => {
    const finished = { status: { conditions: [{ type: "Complete", status: "True" }] } };
    const objects = [
      object("Deployment", { spec: { template: {} } }),
      object("ResourceQuota"),
      object("Pod", {}, owned),
      object("Job", finished),
      object("Secret", {}, owned),
      object("Namespace"),
    ];
    expect(plan(...objects).map(({ wanted }) => wanted.kind)).toEqual([
      "Namespace",
      "Secret",
      "ResourceQuota",
      "Deployment",
    ]);
  });

  test("creates kinds in dependency order", () => {
    const kinds =
      "Namespace LimitRange NetworkPolicy ServiceAccount Role RoleBinding Secret ConfigMap PersistentVolumeClaim Service Pod ResourceQuota".split(
        " ",
      );
    expect(
      plan(...kinds.toReversed().map((kind) => object(kind, { spec: {} }))).map(({ wanted }) => wanted.kind),
    ).toEqual(kinds);
  });

  const condition = (type: string, status: string) => ({
    conditions: [
      { type: "Other", status: "True" },
      { type, status },
    ],
  });
  test.each<[string, object | undefined, object, boolean]>([
    ["ConfigMap", undefined, { deletionTimestamp: "now" }, false],
    ["ReplicaSet", undefined, owned, false],
    ["EndpointSlice", undefined, owned, false],
    ["ResourceClaim", undefined, owned, false],
    ["Job", undefined, owned, false],
    ["Job", {}, {}, true],
    ["Job", condition("Failed", "True"), {}, false],
    ["Job", condition("Failed", "False"), {}, true],
    ["Pod", { phase: "Running" }, {}, true],
    ["Pod", { phase: "Succeeded" }, {}, false],
    ["Pod", { phase: "Failed" }, {}, false],
    ["Pod", undefined, { annotations: { "kubernetes.io/config.mirror": "hash" } }, false],
    ["PersistentVolumeClaim", undefined, owned, true],
    ["PersistentVolumeClaim", undefined, { ownerReferences: [{ kind: "Pod", controller: true }] }, false],
  ])("restores a %s with the status %j and the metadata %j: %p", (kind, status, metadata, isRestored) => {
    expect(plan(object(kind, { spec: { template: {} }, status }, metadata))).toHaveLength(Number(isRestored));
  });

  test("restores Endpoints only for Services without a selector", () => {
    const selecting = { spec: { selector: { app: "x" } } };
    const others = [
      object("Service", selecting),
      object("Service", selecting, { name: "y" }),
      object("Service"),
      object("Deployment", selecting),
    ];
    expect(others.map((other) => plan(other, object("Endpoints")).length)).toEqual([1, 2, 2, 2]);
  });

  const token = { type: "kubernetes.io/service-account-token" };
  const labels = { app: "x", "controller-uid": "1", "batch.kubernetes.io/controller-uid": "1" };
  const job = { selector: {}, template: { metadata: { labels } } };
  const metadata = { namespace: "copy", name: "x", labels: {}, annotations: {} };

  test.each<[string, object, object, object]>([
    ["Namespace", { status: {} }, {}, { metadata: { name: "copy", labels: {}, annotations: {} } }],
    ["Pod", { spec: { nodeName: "m1", ephemeralContainers: [], hostname: "h" } }, {}, { spec: { hostname: "h" } }],
    [
      "Secret",
      { ...token, data: { token: "old" } },
      { annotations: { "kubernetes.io/service-account.uid": "1" } },
      token,
    ],
    [
      "Job",
      { spec: job },
      { labels: { "controller-uid": "1" } },
      { spec: { template: { metadata: { labels: { app: "x" } } } } },
    ],
    ["Service", { spec: { clusterIPs: ["10.43.0.9"] } }, {}, { spec: {} }],
    [
      "PersistentVolumeClaim",
      { spec: { volumeName: "pvc-1", dataSource: {}, dataSourceRef: {} } },
      {},
      { spec: { volumeName: "pvc-1-u" } },
    ],
    [
      "RoleBinding",
      { apiVersion: "rbac.authorization.k8s.io/v1", subjects: [{ namespace: "shop" }] },
      {},
      { apiVersion: "rbac.authorization.k8s.io/v1", subjects: [{ namespace: "copy" }] },
    ],
  ])("strips instance-specific fields from a %s", (kind, saved, savedMetadata, expected) => {
    expect(plan(object(kind, saved, savedMetadata))[0]!.wanted).toEqual({
      apiVersion: "v1",
      kind,
      metadata,
      ...expected,
    });
  });

  test.each<[string, object]>([
    ["Secret", { data: { password: "sesame" } }],
    ["Job", { spec: { ...job, manualSelector: true } }],
    ["Service", { spec: { clusterIP: "None" } }],
    ["Service", { apiVersion: "serving.knative.dev/v1", spec: { clusterIP: "10.43.0.9" } }],
    ["PersistentVolumeClaim", { spec: { dataSource: { name: "snapshot" } } }],
  ])("leaves a %s with %j unchanged", (kind, fields) => {
    const saved = object(kind, fields);
    expect(plan(saved)).toEqual([{ saved, wanted: { ...saved, metadata } }]);
  });

  test("keeps node ports and storage classes in the original namespace, and does not stack PV name suffixes", () => {
    const name = "pvc-".padEnd(40, "0");
    const annotations = { "volume.beta.kubernetes.io/storage-class": "fast", "my-pv.kubernetes.io/note": "" };
    const spec = { ports: [{ nodePort: 30080 }] };
    const objects = [
      object(
        "PersistentVolumeClaim",
        { spec: { volumeName: `${name}-old` } },
        { annotations: { ...annotations, "volume.beta.kubernetes.io/storage-provisioner": "x" } },
      ),
      object("Service", { spec }),
    ];
    const planned = planNamespaceRestore({
      source: "shop",
      name: "shop",
      objects,
      volumes: [{ name: `${name}-old`, claim: "shop/x" } as BackedUpVolume],
      rules: [],
      unique: "u",
    });
    expect(planned).toMatchObject([{ wanted: { spec: { volumeName: `${name}-u` } } }, { wanted: { spec } }]);
    expect(planned[0]!.wanted.metadata.annotations).toEqual(annotations);
  });

  test.each([{ claim: "victim/x" }, { claimUid: "2" }, { released: true }])(
    "a PVC receives only the volume that was bound to it: %j",
    (other) => {
      const objects = [object("PersistentVolumeClaim", { spec: { volumeName: "pv" } })];
      const own = { name: "pv", claim: "shop/x", claimUid: "1" } as BackedUpVolume;
      const received = (volume: BackedUpVolume) =>
        planNamespaceRestore({ source: "shop", name: "shop", objects, volumes: [volume], rules: [], unique: "u" })[0]!
          .volume;
      expect([received({ ...own, ...other }), received(own)]).toEqual([undefined, own]);
    },
  );

  test("warns about host paths that pods write to", () => {
    const pod = (readOnly: boolean) => ({
      spec: {
        volumes: [{ name: "v", hostPath: { path: "/srv" } }],
        containers: [{ volumeMounts: [{ name: "v", readOnly }] }],
      },
    });
    const planned = plan(
      object("Pod", pod(false)),
      object("Deployment", { spec: { template: pod(false) } }),
      object("CronJob", { spec: { jobTemplate: { spec: { template: pod(false) } } } }),
      object("Pod", pod(true)),
    );
    const text =
      'x writes to the host path /srv, which was not restored; use "agent volume restore" to restore its files';
    expect(planned.map(({ warning }) => warning)).toEqual([
      `Pod ${text}`,
      undefined,
      `Deployment ${text}`,
      `CronJob ${text}`,
    ]);
  });

  test("gives a PVC a new volume, but never an empty one if its files are not in the backup", () => {
    const annotations = {
      "pv.kubernetes.io/bind-completed": "yes",
      "volume.kubernetes.io/selected-node": "m1",
      own: "kept",
    };
    const [saved, lacking] = plan(
      ...["pvc-1", "nfs"].map((volumeName) =>
        object("PersistentVolumeClaim", { spec: { volumeName } }, { annotations }),
      ),
    );
    expect(saved!.wanted).toMatchObject({ spec: { volumeName: "pvc-1-u" } });
    expect(saved!.wanted.metadata).toEqual({ namespace: "copy", name: "x", labels: {}, annotations: { own: "kept" } });
    expect(lacking).toMatchObject({
      wanted: { spec: { volumeName: "nfs" } },
      warning: expect.stringContaining("has no files"),
    });
  });

  test("does not reuse the source namespace's cluster IPs or permissions", () => {
    const subjects = [{ namespace: "shop" }, { namespace: "monitoring" }];
    const [binding, service] = plan(
      object("Service", { spec: { clusterIP: "10.43.0.9", ports: [{ port: 80 }] } }),
      object("RoleBinding", { subjects }),
    );
    expect(service!.wanted).toHaveProperty("spec", { ports: [{ port: 80 }] });
    expect(binding!.wanted).toHaveProperty("subjects", [{ namespace: "copy" }, { namespace: "monitoring" }]);
  });
});

test("a namespace with too many volumes loses only its own from a backup", () => {
  const volume = (claim: string) => ({ name: "v", claim }) as BackedUpVolume;
  const flood = Array.from({ length: 5_000 }, () => volume(`a/${"x".repeat(253)}`));
  const { volumes, errors } = fitVolumesInStatus([...flood, volume("shop/db")]);
  expect(volumes).toContainEqual(volume("shop/db"));
  expect([volumes.length < 4_000, volumes.length + errors.length]).toEqual([true, 5_001]);
});

test("long share names neither overflow a Backup's status nor displace other skipped sources", () => {
  const skipped = (source: string) => ({ source, reason: "Undecided" }) as const;
  const flood = Array.from({ length: 600 }, (_, index) => skipped(`nfs://a/ns/n${index}/${"\0".repeat(20_000)}`));
  const kept = fitSkippedInStatus([...flood, skipped("shop/db")], (source) => source.split("/").at(-2));
  expect(kept).toContainEqual(skipped("shop/db"));
  expect(JSON.stringify(kept).length).toBeLessThan(110_000);
});
