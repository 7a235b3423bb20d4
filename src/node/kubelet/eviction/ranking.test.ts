import { describe, expect, test } from "bun:test";
import type { Pod, PodSpec } from "#api/types/core.v1.ts";
import type { EvictionSignal } from "#node/runtime/index.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { type EvictionCandidate, evictionMessage, rankForEviction } from "./ranking.ts";
import { exceededStorageLimit, hasStorageLimit } from "./storage-limits.ts";
import type { Threshold } from "./thresholds.ts";
import type { ContainerEvictionStats, PodUsage } from "./usage.ts";

const mebibyte = 2 ** 20;
const nothing = { bytes: 0, inodes: 0 };

const pod = (name: string, spec: Partial<PodSpec> = {}): Pod => ({
  metadata: namespacedMeta({ name, namespace: "default" }),
  spec: { containers: [{ name: "app" }], ...spec },
});

const requesting = (requests: Record<string, string>): Partial<PodSpec> => ({
  containers: [{ name: "app", resources: { requests } }],
});

const using = (usage: Partial<ContainerEvictionStats>, volumes: PodUsage["volumes"] = new Map()): PodUsage => ({
  containers: [{ name: "app", memoryBytes: 0, processes: 0, layer: nothing, logs: nothing, ...usage }],
  volumes,
});

const order = (signal: EvictionSignal, candidates: readonly EvictionCandidate[], hasDedicatedImageFs = false) =>
  rankForEviction(candidates, { signal, hasDedicatedImageFs }).map((each) => each.pod.metadata.name);

describe("eviction order", () => {
  test("memory: pods above their request come first, then low priority, then the largest excess; critical pods are exempt", () => {
    const memory = (mebibytes: number) => using({ memoryBytes: mebibytes * mebibyte });
    const candidates = [
      { pod: pod("critical", { priority: 2_000_001_000 }), usage: memory(4000) },
      { pod: pod("huge within its request", requesting({ memory: "4Gi" })), usage: memory(3000) },
      { pod: pod("important", { priority: 10 }), usage: memory(2000) },
      { pod: pod("100 above", requesting({ memory: "900Mi" })), usage: memory(1000) },
      { pod: pod("500 above"), usage: memory(500) },
      { pod: pod("unimportant within", { priority: -5, ...requesting({ memory: "1Gi" }) }), usage: memory(10) },
      { pod: pod("not measured", { priority: 10 }), usage: undefined },
    ];
    expect(order("memory.available", candidates)).toEqual([
      "not measured",
      "500 above",
      "100 above",
      "important",
      "unimportant within",
      "huge within its request",
    ]);
  });

  test("disks: a pod with unaccounted writes ranks first, unless measured usage explains the pressure", () => {
    const wrote = (writtenBytes: number, bytes: number) => ({
      ...using({ layer: { bytes, inodes: 1 } }),
      writtenBytes,
    });
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }];
    const candidates = [
      { pod: pod("database", { volumes }), usage: wrote(9000 * mebibyte, 1024) },
      { pod: pod("innocent"), usage: wrote(8192, 4096) },
      { pod: pod("hider", { priority: 1 }), usage: wrote(500 * mebibyte, 0) },
    ];
    const orderAt = (deficit: number) =>
      rankForEviction(candidates, { signal: "nodefs.available", hasDedicatedImageFs: false, deficit }).map(
        (each) => each.pod.metadata.name,
      );
    expect(orderAt(100 * mebibyte)).toEqual(["hider", "innocent", "database"]);
    expect(orderAt(4096)).toEqual(["innocent", "database", "hider"]);
  });

  test("PIDs: low-priority pods come first, then pods with the most processes", () => {
    const candidates = [
      { pod: pod("important bomb", { priority: 1 }), usage: using({ processes: 9000 }) },
      { pod: pod("few"), usage: using({ processes: 0 }) },
      { pod: pod("many"), usage: using({ processes: 30 }) },
    ];
    expect(order("pid.available", candidates)).toEqual(["many", "few", "important bomb"]);
  });

  test("disks: writable layers, logs and emptyDirs count together, unless images have their own disk", () => {
    const disk = (bytes: number) => ({ bytes, inodes: 1000 - bytes });
    const candidates = [
      { pod: pod("files"), usage: using({ layer: disk(50) }) },
      { pod: pod("logs"), usage: using({ logs: disk(40), layer: disk(30) }) },
      { pod: pod("volume"), usage: using({}, new Map([["data", disk(60)]])) },
    ];
    expect(order("nodefs.available", candidates)).toEqual(["logs", "volume", "files"]);
    expect(order("imagefs.available", candidates)).toEqual(["logs", "volume", "files"]);
    expect(order("nodefs.inodesFree", candidates)).toEqual(["logs", "files", "volume"]);
    expect(order("nodefs.available", candidates, true)).toEqual(["volume", "logs", "files"]);
    expect(order("imagefs.available", candidates, true)).toEqual(["files", "logs", "volume"]);
  });
});

describe("messages", () => {
  test.each<[EvictionSignal, Partial<ContainerEvictionStats>, string]>([
    [
      "memory.available",
      { memoryBytes: 1000 * mebibyte },
      "The node was low on resource: memory. Threshold quantity: 100Mi, available: 52Mi. Container app was using 1000Mi, request is 512Mi, has larger consumption of memory. ",
    ],
    [
      "memory.available",
      { memoryBytes: 512 * mebibyte },
      "The node was low on resource: memory. Threshold quantity: 100Mi, available: 52Mi. ",
    ],
    [
      "nodefs.available",
      { layer: { bytes: 4096, inodes: 1 }, logs: { bytes: 4096, inodes: 1 } },
      "The node was low on resource: ephemeral-storage. Threshold quantity: 100Mi, available: 52Mi. Container app was using 8Ki, request is 0, has larger consumption of ephemeral-storage. ",
    ],
    ["pid.available", {}, "The node was low on resource: pids. Threshold quantity: 100Mi, available: 52Mi. "],
    ["nodefs.inodesFree", {}, "The node was low on resource: inodes. Threshold quantity: 100Mi, available: 52Mi. "],
  ])("explain an eviction for the signal %s", (signal, usage, message) => {
    const threshold: Threshold = { signal, value: { type: "amount", amount: 100 * mebibyte }, gracePeriodMs: 0 };
    const candidate = { pod: pod("web", requesting({ memory: "512Mi" })), usage: using(usage) };
    const supplies = { [signal]: { available: 52 * mebibyte, capacity: 1000 * mebibyte } };
    expect(evictionMessage(candidate, threshold, supplies)).toBe(message);
  });
});

describe("ephemeral storage limits", () => {
  const limited = (limit: string, more: Partial<PodSpec> = {}) =>
    pod("web", { containers: [{ name: "app", resources: { limits: { "ephemeral-storage": limit } } }], ...more });
  const bytes = (amount: number) => ({ bytes: amount, inodes: 1 });
  const volumes = (sizeLimit: string, medium?: string) => [{ name: "data", emptyDir: { sizeLimit, medium } }];

  test.each<[string, Pod, PodUsage, string | undefined]>([
    ["at the limit", limited("1Mi"), using({ layer: bytes(mebibyte) }), undefined],
    [
      "changed files and logs",
      limited("1Mi"),
      using({ layer: bytes(mebibyte), logs: bytes(1) }),
      "Pod ephemeral local storage usage exceeds the total limit of containers 1Mi. ",
    ],
    [
      "one container of several",
      pod("web", {
        containers: [
          { name: "app", resources: { limits: { "ephemeral-storage": "1Mi" } } },
          { name: "other", resources: { limits: { "ephemeral-storage": "1Gi" } } },
        ],
      }),
      using({ layer: bytes(2 * mebibyte) }),
      'Container app exceeded its local ephemeral storage limit "1Mi". ',
    ],
    [
      "an emptyDir",
      pod("web", { volumes: volumes("1M") }),
      using({}, new Map([["data", bytes(1_000_001)]])),
      'Usage of EmptyDir volume "data" exceeds the limit "1M". ',
    ],
    ["no limit", pod("web"), using({ layer: bytes(1e12) }), undefined],
  ])("are checked against usage: %s", (_, of, usage, message) => {
    expect(exceededStorageLimit(of, usage)).toBe(message);
  });

  test("only pods with ephemeral storage limits are measured", () => {
    expect(hasStorageLimit(pod("web", { volumes: volumes("1Mi", "Disk") }))).toBe(true);
    expect(hasStorageLimit(limited("1Mi"))).toBe(true);
    expect(hasStorageLimit(pod("web", { volumes: volumes("1Mi") }))).toBe(true);
    expect(hasStorageLimit(pod("web", { volumes: volumes("1Mi", "Memory") }))).toBe(false);
    expect(hasStorageLimit(pod("web", requesting({ "ephemeral-storage": "1Mi" })))).toBe(false);
  });
});

test("a storage request does not put a namespace behind those whose files are negligible beside its own", () => {
  const using = (namespace: string, bytes: number, request = "0", priority = 0) => ({
    pod: {
      metadata: namespacedMeta({ namespace, name: "app" }),
      spec: { priority, containers: [{ name: "app", resources: { requests: { "ephemeral-storage": request } } }] },
    },
    usage: { containers: [], volumes: new Map([["cache", { bytes, inodes: 1 }]]) },
  });
  const candidates = [
    using("shop", 2 ** 20),
    using("preview", 3 * 2 ** 30, "4Gi"),
    using("logs", 2 ** 28),
    using("batch", 1, "0", -1),
  ];
  const ranked = rankForEviction(candidates, { signal: "nodefs.available", hasDedicatedImageFs: false, deficit: 1 });
  expect(ranked.map(({ pod }) => pod.metadata.namespace)).toEqual(["batch", "logs", "preview", "shop"]);
});
