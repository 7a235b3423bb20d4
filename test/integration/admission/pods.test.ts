/** The built-in plugins that default and check pods. */
import { describe, expect, test } from "bun:test";
import { isDefaultToleration, kinds, mirrorAnnotation } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import {
  admitted,
  type PartialObject,
  mutatedBy,
  withDefaultMetadata,
  admissionRequestOf,
  runAdmissionPlugin,
  type AdmissionTestSetup,
  startPlugin,
  type SeededObject,
  admissionResultOf,
  type AdmissionTestRequest,
} from "./harness.ts";

const forbidden = (why: string) => `403 pods "x" is forbidden: ${why}`;
const controlled = { ownerReferences: [{ kind: "ReplicaSet", name: "web", uid: "uid-web", controller: true }] };

test.each([
  "ServiceAccount",
  "Priority",
  "RuntimeClass",
  "DefaultTolerationSeconds",
  "AlwaysPullImages",
  "PodSecurity",
  "LimitRanger",
])("%s skips a pod without a spec, so that validation rejects it", async (plugin) => {
  const stored: SeededObject[] = [
    [kinds.limitRanges, "a"],
    [kinds.limitRanges, "b", { spec: { limits: [{ type: "Container" }] } }],
  ];
  expect(await mutatedBy(plugin, { stored, object: {} })).toEqual(withDefaultMetadata({}));
  expect(await mutatedBy(plugin, { stored, object: {}, old: { spec: { priority: 1 } } })).toEqual(
    withDefaultMetadata({}),
  );
});

describe("ServiceAccount", () => {
  const mountPath = "/var/run/secrets/kubernetes.io/serviceaccount";
  const mount = { name: "kube-api-access-12345", readOnly: true, mountPath };
  const volume = {
    name: mount.name,
    projected: {
      defaultMode: 0o644,
      sources: [
        { serviceAccountToken: { expirationSeconds: 3607, path: "token" } },
        { configMap: { name: "kube-root-ca.crt", items: [{ key: "ca.crt", path: "ca.crt" }] } },
        {
          downwardAPI: {
            items: [{ path: "namespace", fieldRef: { apiVersion: "v1", fieldPath: "metadata.namespace" } }],
          },
        },
      ],
    },
  };
  const data = { mountPath: "/data" };
  const automount = (automountServiceAccountToken: boolean) => ({ automountServiceAccountToken });
  const pulling = (name: string) => ({ imagePullSecrets: [{ name }] });

  test.each<[string, PartialObject, object, object]>([
    [
      "mounts the token in all containers",
      {},
      { initContainers: [{}], containers: [{ volumeMounts: [data] }], volumes: [{}] },
      {
        initContainers: [{ volumeMounts: [mount] }],
        containers: [{ volumeMounts: [data, mount] }],
        volumes: [{}, volume],
      },
    ],
    ["keeps a container's own token mount", {}, { containers: [{ volumeMounts: [data, { mountPath }] }] }, {}],
    [
      "reuses a token volume",
      {},
      { containers: [{}], volumes: [{ name: "kube-api-access-a" }] },
      { containers: [{ volumeMounts: [{ ...mount, name: "kube-api-access-a" }] }] },
    ],
    ["lets the account opt out", automount(false), { containers: [{}] }, {}],
    ["lets the pod opt out", automount(true), { containers: [{}], ...automount(false) }, {}],
    [
      "lets the pod opt in",
      automount(false),
      { containers: [{}], ...automount(true) },
      { containers: [{ volumeMounts: [mount] }], volumes: [volume] },
    ],
    ["copies pull secrets", pulling("a"), {}, pulling("a")],
    ["keeps the pod's pull secrets", pulling("a"), pulling("b"), {}],
  ])("%s", async (_, account, spec, changes) => {
    const stored: SeededObject[] = [[kinds.serviceAccounts, "default", { metadata: { uid: "a-12345" }, ...account }]];
    expect(await mutatedBy("ServiceAccount", { stored, object: { spec } })).toStrictEqual(
      withDefaultMetadata({ spec: { ...spec, serviceAccount: "default", serviceAccountName: "default", ...changes } }),
    );
  });

  test.each<object>([{ serviceAccount: "a" }, { serviceAccountName: "a", serviceAccount: "b" }])(
    "requires the ServiceAccount named by %j, except for a mirror pod",
    async (spec) => {
      expect(await admissionResultOf("ServiceAccount", { object: { spec } })).toBe(
        forbidden('error looking up service account shop/a: serviceaccount "a" not found'),
      );
      const object = { metadata: { annotations: { [mirrorAnnotation]: "" } }, spec: {} };
      expect(await mutatedBy("ServiceAccount", { object })).toEqual(withDefaultMetadata(object));
    },
  );

  test.each([
    [1_999, admitted],
    [2_000, "not found"],
  ])("with a default account that appears after %d ms: %s", async (delayMs, why) => {
    const plugin = await startPlugin("ServiceAccount");
    const result = plugin.review({ object: { spec: {} } });
    await plugin.world.advance(delayMs);
    await plugin.store([kinds.serviceAccounts, "default"]);
    await plugin.world.advance(100);
    expect((await result).verdict).toEndWith(why);
  });
});

describe("Priority", () => {
  const stored: SeededObject[] = [
    [kinds.priorityClasses, "a", { value: 9, globalDefault: true }],
    [kinds.priorityClasses, "b", { value: 5, globalDefault: true, preemptionPolicy: "Never" }],
    [kinds.priorityClasses, "c", { value: 7, globalDefault: true }],
    [kinds.priorityClasses, "zero"],
  ];
  const ofB = { priorityClassName: "b", priority: 5, preemptionPolicy: "Never" };
  test.each<[object, object]>([
    [{}, ofB],
    [ofB, {}],
    [{ priorityClassName: "zero" }, { priority: 0 }],
    [{ priorityClassName: "system-node-critical" }, { priority: 2_000_001_000 }],
    [{ priorityClassName: "system-cluster-critical" }, { priority: 2_000_000_000 }],
  ])("defaults %j with %j", async (spec, added) => {
    expect(await mutatedBy("Priority", { stored, object: { spec } })).toEqual(
      withDefaultMetadata({ spec: { preemptionPolicy: "PreemptLowerPriority", ...spec, ...added } }),
    );
  });
  test.each<[object, string]>([
    [{ priorityClassName: "a" }, "no PriorityClass with name a was found"],
    [
      { priority: 1 },
      "the integer value of priority (1) must not be provided in pod spec; priority admission controller computed 0",
    ],
    [{ preemptionPolicy: "Never" }, "the string value of PreemptionPolicy (Never)"],
  ])("denies %j if no PriorityClass matches", async (spec, why) => {
    expect(await admissionResultOf("Priority", { object: { spec } })).toStartWith(forbidden(why));
  });
  test("restores only the fields that an update omits", async () => {
    const old = { spec: { priority: 3, preemptionPolicy: "Other" } };
    expect(await mutatedBy("Priority", { object: { spec: {} }, old })).toEqual(withDefaultMetadata(old));
    expect(await mutatedBy("Priority", { object: { spec: ofB }, old })).toEqual(withDefaultMetadata({ spec: ofB }));
  });
  test("allows only one globalDefault PriorityClass", async () => {
    const write = { definition: kinds.priorityClasses, object: { globalDefault: true }, stored };
    expect(await admissionResultOf("Priority", write)).toContain("PriorityClass b is already marked as default");
    for (const changes of [{ name: "b" }, { object: {} }, { stored: [] }])
      expect(await admissionResultOf("Priority", { ...write, ...changes })).toBe(admitted);
  });
});

describe("RuntimeClass", () => {
  const scheduling = { nodeSelector: { a: "1" }, tolerations: [{ key: "a" }, { key: "b" }] };
  const overhead = { cpu: "1" };
  const stored: SeededObject[] = [
    [kinds.runtimeClasses, "vm", { overhead: { podFixed: overhead }, scheduling }],
    [kinds.runtimeClasses, "plain"],
    [kinds.runtimeClasses, "empty", { scheduling: {} }],
  ];
  test.each<[string, object, object]>([
    ["plain", {}, {}],
    ["empty", {}, {}],
    ["vm", {}, { overhead, ...scheduling }],
    [
      "vm",
      { overhead, nodeSelector: { a: "1", b: "2" }, tolerations: [{ key: "c" }, { key: "a" }] },
      { tolerations: [{ key: "c" }, ...scheduling.tolerations] },
    ],
  ])("%s is merged into %j", async (runtimeClassName, own, added) => {
    const spec = { runtimeClassName, ...own };
    expect(await mutatedBy("RuntimeClass", { stored, object: { spec } })).toEqual(
      withDefaultMetadata({ spec: { ...spec, ...added } }),
    );
  });
  test.each<[object, string]>([
    [{ runtimeClassName: "a" }, 'pod rejected: RuntimeClass "a" not found'],
    [{ overhead }, "pod rejected: Pod Overhead set without"],
    [{ runtimeClassName: "plain", overhead }, "pod rejected: Pod Overhead set without"],
    [{ runtimeClassName: "vm", overhead: { cpu: "2" } }, "pod rejected: Pod's Overhead doesn't match"],
    [
      { runtimeClassName: "vm", nodeSelector: { a: "2" } },
      "conflict: runtimeClass.scheduling.nodeSelector[a] = 1; pod.spec.nodeSelector[a] = 2",
    ],
  ])("denies %j", async (spec, why) => {
    expect(await admissionResultOf("RuntimeClass", { stored, object: { spec } })).toStartWith(forbidden(why));
  });
});

describe("DefaultTolerationSeconds", () => {
  const notReady = "node.kubernetes.io/not-ready";
  const unreachable = "node.kubernetes.io/unreachable";
  const annotation = "kubun.dev/default-tolerations";
  const toleration = (key: string, tolerationSeconds?: number) => ({
    key,
    operator: "Exists",
    effect: "NoExecute",
    tolerationSeconds,
  });
  const both = (first?: number, second = first) => [toleration(notReady, first), toleration(unreachable, second)];
  const admit = (write: AdmissionTestRequest & AdmissionTestSetup) => mutatedBy("DefaultTolerationSeconds", write);

  test.each<[string, object, object, PartialObject | undefined, number | undefined]>([
    ["a bare pod", {}, { nodeName: "n1" }, undefined, 300],
    ["a fenced pod", { annotations: { "kubun.dev/fence-after": "10s" } }, {}, undefined, 5],
    ["a controller's pod", controlled, {}, undefined, 5],
    ["a pod that its controller pinned", controlled, { nodeName: "n1" }, undefined, undefined],
    ["a scheduled pod", controlled, { nodeName: "n1" }, {}, 5],
  ])("sets tolerationSeconds for %s", async (_, metadata, spec, old, seconds) => {
    const expected = (tolerations: object[]) => withDefaultMetadata({ metadata, spec: { ...spec, tolerations } });
    expect(await admit({ object: { metadata, spec }, old })).toEqual(expected(both(seconds)));
    expect(
      await admit({
        object: { metadata, spec },
        old,
        context: { defaultTolerationSeconds: { notReady: 0, unreachable: 2 } },
      }),
    ).toEqual(expected(seconds ? both(0, 2) : both()));
  });

  test.each<[object, object[]]>([
    [{ operator: "Exists" }, []],
    [toleration(notReady), [toleration(unreachable, 300)]],
    [{ key: notReady, effect: "NoSchedule" }, both(300)],
    [{ operator: "Equal" }, both(300)],
  ])("adds only the tolerations missing from %j", async (own, added) => {
    const tolerations = [{ key: "a" }, own];
    expect(await admit({ object: { spec: { tolerations } } })).toEqual(
      withDefaultMetadata({ spec: { tolerations: [...tolerations, ...added] } }),
    );
  });

  const nodeSelector = { a: "b" };
  const listed = `${notReady}=5,${unreachable}=5`;
  const complete = { spec: { nodeSelector, tolerations: both(9) } };
  test.each<[AdmissionTestRequest, string | undefined]>([
    [{ object: { metadata: controlled, spec: { nodeSelector } }, old: {} }, listed],
    [{ object: { metadata: controlled, spec: { volumes: [{}, { persistentVolumeClaim: {} }] } } }, listed],
    [
      {
        object: {
          metadata: controlled,
          spec: { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } } },
        },
      },
      listed,
    ],
    [{ object: { metadata: controlled, spec: { volumes: [{}], affinity: {} } } }, undefined],
    [{ object: { spec: { nodeSelector, tolerations: both() } } }, undefined],
    [
      {
        object: {
          metadata: controlled,
          spec: { nodeSelector, nodeName: "n1", tolerations: [toleration(notReady, 9)] },
        },
      },
      "",
    ],
    [{ object: complete }, ""],
    [{ object: complete, old: {} }, undefined],
    [{ object: { ...complete, metadata: { annotations: { [annotation]: "copied" } } } }, "copied"],
  ])("records default tolerations in an annotation if the pod may be pinned to a node (%#)", async (write, value) => {
    expect<unknown>((await admit(write))!.metadata.annotations?.[annotation]).toBe(value);
  });
});

describe("AlwaysPullImages", () => {
  const pod = (policy?: string) => {
    const containers = (image: string) => [{ image, imagePullPolicy: policy }];
    return {
      spec: {
        initContainers: containers("a"),
        containers: containers("b"),
        ephemeralContainers: containers("c"),
        volumes: [{}, { image: { reference: "d", pullPolicy: policy } }],
      },
    };
  };
  test.each(["initContainers", "containers", "ephemeralContainers", "volumes"])(
    "applies to an update only if it adds an image, such as in %s",
    async (field) => {
      expect(
        await mutatedBy("AlwaysPullImages", { object: pod("Never"), old: { spec: { ...pod().spec, [field]: [] } } }),
      ).toEqual(withDefaultMetadata(pod("Always")));
      expect(await mutatedBy("AlwaysPullImages", { object: pod("Never"), old: pod() })).toEqual(
        withDefaultMetadata(pod("Never")),
      );
    },
  );
  test("ignores an update that only removes images", async () => {
    const object = { spec: { containers: [{ image: "b" }] } };
    expect(await mutatedBy("AlwaysPullImages", { object, old: pod() })).toEqual(withDefaultMetadata(object));
  });
  test("denies an imagePullPolicy that a webhook changed", async () => {
    const { chain } = await startPlugin("AlwaysPullImages");
    await expect(chain.validate(admissionRequestOf({ object: pod("Never") }))).rejects.toThrow(
      /^Pod "x" is invalid: \[spec.initContainers\[0].imagePullPolicy: Unsupported value: "Never": supported values: "Always".*spec.volumes\[1].image.pullPolicy/,
    );
  });
});

test("PodTopologyLabels copies only the zone and region of the pod's node", async () => {
  const zone = { "topology.kubernetes.io/zone": "z" };
  const region = { "topology.kubernetes.io/region": "r" };
  const stored: SeededObject[] = [
    [kinds.nodes, "n1", { metadata: { labels: { ...zone, ...region, other: "o" } } }],
    [kinds.nodes, "bare"],
  ];
  const labelsOf = async (object: PartialObject, subresource = "") =>
    (await mutatedBy("PodTopologyLabels", { stored, object, subresource }))!.metadata.labels;
  expect(await labelsOf({ metadata: { labels: { a: "b" } }, spec: { nodeName: "n1" } })).toEqual({
    a: "b",
    ...zone,
    ...region,
  });
  expect(await labelsOf({ target: { kind: "Node", name: "n1" } }, "binding")).toEqual({ ...zone, ...region });
  for (const nodeName of ["bare", "missing"]) expect(await labelsOf({ spec: { nodeName } })).toBeUndefined();
  for (const target of [undefined, { kind: "Other", name: "n1" }])
    expect(await labelsOf({ target }, "binding")).toBeUndefined();
});

test("PodResizeValidator denies a resize that exceeds node allocatable", async () => {
  const stored: SeededObject[] = [
    [kinds.nodes, "n1", { status: { allocatable: { cpu: "1", memory: "1Ki" } } }],
    [kinds.nodes, "new"],
    [kinds.nodes, "starting", { status: {} }],
  ];
  const resize = (nodeName: string, requests: object, generation = 2) =>
    runAdmissionPlugin("PodResizeValidator", {
      stored,
      subresource: "resize",
      old: { metadata: { generation: 1 } },
      object: { metadata: { generation }, spec: { nodeName, containers: [{ resources: { requests } }] } },
    });
  const large = { cpu: "2", memory: "2Ki" };
  expect(await resize("n1", large)).toMatchObject({
    verdict: forbidden(
      "node didn't have enough allocatable resources: cpu, requested: 2000, allocatable: 1000; memory, requested: 2048, allocatable: 1024",
    ),
    status: { details: { name: "x", causes: [{ reason: "NodeCapacity" }] } },
  });
  for (const result of [resize("n1", { cpu: "1" }), resize("", large), resize("n1", large, 1)])
    expect((await result).verdict).toBe(admitted);
  for (const node of ["new", "starting"]) expect((await resize(node, large)).verdict).toEndWith("allocatable: 0");
  expect((await resize("gone", {})).verdict).toBe(forbidden('node "gone" not found'));
});

describe("ReplaceBeforeEviction", () => {
  const pod = (name: string, nodeName: string, changes: PartialObject = {}): SeededObject => [
    kinds.pods,
    name,
    {
      metadata: controlled,
      spec: { nodeName },
      status: { conditions: [{ type: "Ready", status: "True" }] },
      ...changes,
    },
  ];
  const metadata = { annotations: { "kubun.dev/replace-before-eviction": "true" } };
  const ownedBy = (changes: object) => ({
    metadata: { ownerReferences: [{ ...controlled.ownerReferences[0], ...changes }] },
  });
  const base: SeededObject[] = [
    [kinds.nodes, "cordoned", { spec: { unschedulable: true } }],
    [kinds.nodes, "free"],
    [kinds.replicaSets, "web", { metadata }],
    pod("x", "cordoned"),
  ];
  const waits = "429 Cannot evict pod before its replacement on another node is ready.";
  test.each<[string, SeededObject[], string]>([
    ["no replacement", [], waits],
    ["a ready replacement", [pod("y", "free")], admitted],
    [
      "too few replacements",
      [pod("y", "free"), [kinds.replicaSets, "web", { metadata, spec: { replicas: 2 } }]],
      waits,
    ],
    ["an unready replacement", [pod("y", "free", { status: undefined })], waits],
    [
      "a terminating replacement",
      [pod("y", "free", { metadata: { ...controlled, deletionTimestamp: "2026-01-01T00:00:00Z" } })],
      waits,
    ],
    ["other owners' pods", [pod("y", "free", ownedBy({ uid: "other" })), pod("z", "free", { metadata: {} })], waits],
    [
      "a node that is not cordoned",
      [pod("x", "gone"), [kinds.replicaSets, "web", { metadata, spec: { replicas: 2 } }]],
      admitted,
    ],
    ["an unready pod", [pod("x", "cordoned", { status: {} })], admitted],
    ["a bare pod", [pod("x", "cordoned", { metadata: {} })], admitted],
    ["a Job's pod", [pod("x", "cordoned", ownedBy({ kind: "Job" }))], admitted],
    ["a deleted ReplicaSet", [pod("x", "cordoned", ownedBy({ name: "gone" }))], admitted],
    ["no annotation", [[kinds.replicaSets, "web"]], admitted],
  ])("allows or denies an eviction with %s", async (_, changed, verdict) => {
    expect(
      await admissionResultOf("ReplaceBeforeEviction", {
        subresource: "eviction",
        object: {},
        stored: [...base, ...changed],
      }),
    ).toBe(verdict);
  });
});

describe("LimitRanger", () => {
  const ranges = (...limits: object[]): SeededObject[] => [
    [kinds.limitRanges, "empty"],
    [kinds.limitRanges, "range", { spec: { limits } }],
  ];
  const using = (request?: string, limit?: string) => ({
    spec: {
      initContainers: [{ resources: { requests: request && { cpu: request }, limits: limit && { cpu: limit } } }],
    },
  });
  test.each<[string, string | undefined, string | undefined, string]>([
    ["min", "2", "2", admitted],
    ["min", "2", undefined, admitted],
    ["min", "2", "1", "but limit is 1"],
    ["max", "2", "2", admitted],
    ["max", undefined, "2", admitted],
    ["max", "3", "2", "but request is 3"],
    ["maxLimitRequestRatio", "2", "4", admitted],
    ["maxLimitRequestRatio", undefined, "1", "or request is 0"],
    ["maxLimitRequestRatio", "1", undefined, "or limit is 0"],
  ])("with a %s of 2, a request of %p and a limit of %p: %s", async (bound, request, limit, why) => {
    expect(
      await admissionResultOf("LimitRanger", {
        stored: ranges({ type: "Container", [bound]: { cpu: "2" } }),
        object: using(request, limit),
      }),
    ).toEndWith(why);
  });

  test("sets defaults, checks a resize, and does not check terminating pods", async () => {
    const amounts = { memory: "1", cpu: "1" };
    const write = {
      stored: ranges({ type: "Container", default: amounts, max: amounts }, { type: "Pod", default: { a: "1" } }),
      object: { metadata: { annotations: { a: "b" } }, spec: { containers: [{ name: "c" }] } },
    };
    expect((await mutatedBy("LimitRanger", write))!.metadata.annotations).toEqual({
      a: "b",
      "kubernetes.io/limit-ranger": "LimitRanger plugin set: cpu, memory limit for container c",
    });
    const resize = { ...write, stored: ranges({ type: "Container", max: amounts }), subresource: "resize", old: {} };
    expect(await admissionResultOf("LimitRanger", resize)).toBe(
      forbidden(
        "[maximum cpu usage per Container is 1.  No limit is specified, maximum memory usage per Container is 1.  No limit is specified]",
      ),
    );
    const terminating = { ...write.object, metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } };
    expect(await admissionResultOf("LimitRanger", { ...resize, object: terminating, old: terminating })).toBe(admitted);
  });

  test("checks a PVC only against the limits for PVCs", async () => {
    const stored = ranges(
      { type: "PersistentVolumeClaim", max: { storage: "2" } },
      { type: "Pod", max: { storage: "1" } },
    );
    const claim = (spec?: object) =>
      admissionResultOf("LimitRanger", { stored, definition: kinds.persistentVolumeClaims, object: { spec } });
    expect(await claim({ resources: { requests: { storage: "2" } } })).toBe(admitted);
    expect(
      await admissionResultOf("LimitRanger", {
        stored,
        definition: kinds.persistentVolumeClaims,
        subresource: "status",
        object: {},
        old: {},
      }),
    ).toBe(admitted);
    for (const spec of [undefined, {}]) expect(await claim(spec)).toEndWith("No request is specified");
  });
});

test.each<[string, object]>([
  ["reference service accounts", { serviceAccountName: "a" }],
  ["reference secrets", { imagePullSecrets: [{ name: "a" }] }],
  [
    "use ServiceAccountToken volume projections",
    { volumes: [{ projected: { sources: [{ serviceAccountToken: {} }] } }] },
  ],
])("a mirror pod may not %s, regardless of the user", async (what, spec) => {
  const object = { metadata: { annotations: { [mirrorAnnotation]: "a" } }, spec };
  expect(await admissionResultOf("ServiceAccount", { object })).toBe(forbidden(`a mirror pod may not ${what}`));
});

test.each<[string, object, string]>([
  ["ServiceAccount", {}, "no service account specified"],
  ["ServiceAccount", { serviceAccountName: "gone" }, "not found"],
  ["RuntimeClass", { runtimeClassName: "vm" }, "Overhead doesn't match"],
])("%s rejects the spec %j after the last webhook", async (plugin, spec, why) => {
  const { chain } = await startPlugin(plugin, {
    stored: [[kinds.runtimeClasses, "vm", { overhead: { podFixed: { cpu: "1" } } }]],
  });
  await expect(chain.validate(admissionRequestOf({ object: { spec } }))).rejects.toThrow(why);
});

test("a RuntimeClass's toleration replaces the narrower tolerations of its pods", async () => {
  const forever = { key: "a", operator: "Exists", effect: "NoExecute" };
  const other = { key: "b", operator: "Exists" };
  const pod = await mutatedBy("RuntimeClass", {
    stored: [[kinds.runtimeClasses, "vm", { scheduling: { tolerations: [forever, { key: "b", value: "c" }] } }]],
    object: { spec: { runtimeClassName: "vm", tolerations: [{ ...forever, tolerationSeconds: 5 }, other] } },
  });
  expect(pod).toMatchObject({ spec: { tolerations: [other, forever] } });
});

test("LimitRanger sets defaults on a resize, and does not count the overhead", async () => {
  const limits = [
    { type: "Container", default: { cpu: "1" } },
    { type: "Pod", max: { cpu: "1" } },
  ];
  const old = { spec: { containers: [{ name: "a" }], overhead: { cpu: "1" } } };
  const pod = await mutatedBy("LimitRanger", {
    stored: [[kinds.limitRanges, "a", { spec: { limits } }]],
    subresource: "resize",
    object: old,
    old,
  });
  expect(pod).toMatchObject({ spec: { containers: [{ resources: { limits: { cpu: "1" } } }] } });
});

test("a bare pod's default tolerations need no annotation, which OpenTofu would report as drift", async () => {
  const pod = (await mutatedBy("DefaultTolerationSeconds", { object: { spec: { nodeSelector: { a: "b" } } } })) as Pod;
  expect(pod.metadata.annotations).toBeUndefined();
  expect(pod.spec.tolerations!.map((each) => isDefaultToleration(pod, each))).toEqual([true, true]);
});

test.each([
  ["a Job's pod", "batch/v1", "Job", {}, 300],
  ["a Job's fenced pod", "batch/v1", "Job", { "kubun.dev/fence-after": "10s" }, 5],
  ["a ReplicaSet's pod", "apps/v1", "ReplicaSet", {}, 5],
  ["an operator's pod", "argoproj.io/v1alpha1", "Workflow", {}, 300],
])("%s gets the default toleration for a lost node", async (_, apiVersion, kind, annotations, seconds) => {
  const metadata = { annotations, ownerReferences: [{ apiVersion, kind, name: "a", uid: "1", controller: true }] };
  const spec = { restartPolicy: kind === "ReplicaSet" ? "Always" : "Never" };
  const pod = (await mutatedBy("DefaultTolerationSeconds", { object: { metadata, spec } })) as Pod;
  expect(pod.spec.tolerations!.map((each) => each.tolerationSeconds)).toEqual([seconds, seconds]);
});
