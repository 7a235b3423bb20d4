import { describe, expect, test } from "bun:test";
import type { Draft } from "#api/meta/object.ts";
import type { PersistentVolumeClaim, Pod, ResourceQuota, ResourceQuotaSpec, Service } from "../types/core.v1.ts";
import type { ResourceClaim } from "../types/resource.v1.ts";
import { checkQuota, appliesToKind, formatAmounts, usageInQuota, objectUsageOf, type CountedObject } from "./index.ts";

const nowMs = Date.UTC(2026, 0, 1);
const pod = (spec: object = {}, rest: object = {}): CountedObject => ({
  group: "",
  plural: "pods",
  object: { metadata: { name: "p" }, spec: { containers: [{ name: "c" }], ...spec }, ...rest } as Draft<Pod>,
});
const asking = (requests: object, limits: object = {}) => ({
  containers: [{ name: "c", resources: { requests, limits } }],
});
const service = (spec: object): CountedObject => ({
  group: "",
  plural: "services",
  object: { metadata: { name: "s" }, spec } as Draft<Service>,
});
const claim = (spec: object, status?: object): CountedObject => ({
  group: "",
  plural: "persistentvolumeclaims",
  object: { metadata: { name: "v" }, spec, status } as Draft<PersistentVolumeClaim>,
});
/** Returns a ResourceClaim with one request per argument. A request with several options uses `firstAvailable`. */
const devices = (...requests: readonly (readonly object[])[]): CountedObject => ({
  group: "resource.k8s.io",
  plural: "resourceclaims",
  object: {
    metadata: { name: "c" },
    spec: {
      devices: {
        requests: requests.map((each) => (each.length === 1 ? { exactly: each[0] } : { firstAvailable: each })),
      },
    },
  } as Draft<ResourceClaim>,
});
/** Returns a pod with one container per desired amount of CPU. */
const resizing = (desired: string[], actual: string[], reason?: string) => {
  const containers = (amounts: string[]) =>
    amounts.map((cpu, index) => ({ name: `c${index}`, resources: { requests: { cpu } } }));
  const status = { containerStatuses: containers(actual), conditions: [{ type: "PodResizePending", reason }] };
  return pod({ containers: containers(desired) }, { status });
};
const oneByte = { resources: { requests: { storage: "1" } } };
const ports = [{ port: 1 }, { port: 2, nodePort: 30002 }];

describe("quota usage", () => {
  test.each<[string, CountedObject, Record<string, string>]>([
    ["a pod without requests", pod(), { "count/pods": "1", pods: "1" }],
    [
      "requests, limits, extended resources, huge pages",
      pod(
        asking(
          { cpu: "250m", memory: "64Mi", "example.com/gpu": "2", "hugepages-2Mi": "4Mi" },
          { cpu: "1", "example.com/gpu": "2" },
        ),
      ),
      {
        "count/pods": "1",
        cpu: "250m",
        "hugepages-2Mi": "4Mi",
        "limits.cpu": "1",
        memory: "64Mi",
        pods: "1",
        "requests.cpu": "250m",
        "requests.example.com/gpu": "2",
        "requests.hugepages-2Mi": "4Mi",
        "requests.memory": "64Mi",
      },
    ],
    [
      "the larger of init containers and the others, with overhead",
      pod({
        ...asking({ cpu: "100m" }),
        initContainers: [{ name: "i", resources: { requests: { cpu: "300m" } } }],
        overhead: { cpu: "50m" },
      }),
      { "count/pods": "1", cpu: "350m", pods: "1", "requests.cpu": "350m" },
    ],
    ["a pod that has ended", pod(asking({ cpu: "1" }), { status: { phase: "Succeeded" } }), { "count/pods": "1" }],
    [
      "a pod after its grace period",
      pod({}, { metadata: { deletionTimestamp: "2025-12-31T23:00:00Z", deletionGracePeriodSeconds: 30 } }),
      { "count/pods": "1" },
    ],
    ["a plain service", service({ type: "ClusterIP", ports }), { "count/services": "1", services: "1" }],
    [
      "node ports",
      service({ type: "NodePort", ports }),
      { "count/services": "1", services: "1", "services.nodeports": "2" },
    ],
    [
      "a load balancer without node ports of its own",
      service({ type: "LoadBalancer", ports, allocateLoadBalancerNodePorts: false }),
      { "count/services": "1", services: "1", "services.loadbalancers": "1", "services.nodeports": "1" },
    ],
    [
      "a claim with a storage class",
      claim({ storageClassName: "gold", resources: { requests: { storage: "5Gi" } } }),
      {
        "count/persistentvolumeclaims": "1",
        "gold.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
        "gold.storageclass.storage.k8s.io/requests.storage": "5Gi",
        persistentvolumeclaims: "1",
        "requests.storage": "5Gi",
      },
    ],
    [
      "a device claim",
      devices(
        [{ deviceClassName: "gpu", count: 2 }],
        [{ deviceClassName: "gpu", allocationMode: "All" }],
        [
          { deviceClassName: "gpu", count: 1 },
          { deviceClassName: "gpu", count: 3 },
          { deviceClassName: "nic", count: 1 },
        ],
      ),
      {
        "count/resourceclaims.resource.k8s.io": "1",
        "gpu.deviceclass.resource.k8s.io/devices": "37",
        "nic.deviceclass.resource.k8s.io/devices": "1",
      },
    ],
    [
      "other kinds",
      { group: "apps", plural: "deployments", object: { metadata: {} } },
      { "count/deployments.apps": "1" },
    ],
  ])("is computed for %s", (_, counted, expected) => {
    expect(formatAmounts(objectUsageOf(counted, nowMs))).toEqual(expected);
  });

  test("appliesToKind is consistent with the usage", () => {
    const all = [
      pod(asking({ cpu: "1", memory: "1", "example.com/gpu": "1" }, { cpu: "1", memory: "1" })),
      service({ type: "LoadBalancer", ports }),
      claim({ storageClassName: "gold", resources: { requests: { storage: "5Gi" } } }),
      { group: "", plural: "secrets", object: { metadata: {} } },
      devices([{ deviceClassName: "gpu", count: 2 }]),
    ];
    for (const counted of all) {
      for (const name of objectUsageOf(counted, nowMs).keys())
        expect([name, appliesToKind(counted, name)]).toEqual([name, true]);
      expect(appliesToKind(counted, "count/widgets.example.com")).toBe(false);
    }
  });
});

describe("quota scopes", () => {
  const besteffort = pod();
  const burstable = pod(asking({ cpu: "1" }));
  const withDeadline = pod({ activeDeadlineSeconds: 5 });
  const high = pod({ priorityClassName: "high" });
  const selector = (operator: string, ...values: string[]): ResourceQuotaSpec =>
    ({ scopeSelector: { matchExpressions: [{ scopeName: "PriorityClass", operator, values }] } }) as ResourceQuotaSpec;

  test.each<[ResourceQuotaSpec, CountedObject, boolean]>([
    [{ scopes: ["BestEffort"] }, besteffort, true],
    [{ scopes: ["BestEffort"] }, burstable, false],
    [{ scopes: ["NotBestEffort"] }, burstable, true],
    [{ scopes: ["Terminating"] }, withDeadline, true],
    [{ scopes: ["Terminating"] }, besteffort, false],
    [{ scopes: ["NotTerminating", "BestEffort"] }, besteffort, true],
    [{ scopes: ["NotTerminating"] }, withDeadline, false],
    [{ scopes: ["PriorityClass"] }, high, true],
    [{ scopes: ["PriorityClass"] }, besteffort, false],
    [selector("In", "high"), high, true],
    [selector("In", "low"), high, false],
    [selector("NotIn", "low"), high, true],
    [selector("DoesNotExist"), besteffort, true],
    [{ scopes: ["BestEffort"] }, service({ type: "ClusterIP" }), false],
  ])("%p counts only matching objects", (spec, counted, expected) => {
    const hard = { pods: "9", services: "9" };
    expect(usageInQuota({ metadata: {}, spec: { ...spec, hard } }, counted, nowMs).size > 0).toBe(expected);
  });
});

describe("a quota", () => {
  const quota = (
    hard: Record<string, string>,
    used: Record<string, string>,
    spec: object = {},
  ): Draft<ResourceQuota> => ({
    metadata: { name: "q" },
    spec: { hard, ...spec },
    status: { hard, used },
  });
  const ask = (of: Draft<ResourceQuota>, counted: CountedObject, old?: CountedObject) => {
    const answer = checkQuota(of, { counted, old: old?.object, nowMs });
    return answer.type === "fits" ? formatAmounts(answer.used) : answer.type === "refused" ? answer.why : answer.type;
  };

  test.each<[string, ReturnType<typeof ask>, unknown]>([
    ["with capacity left admits the request", ask(quota({ pods: "2" }, { pods: "1" }), pod()), { pods: "2" }],
    [
      "that is full rejects the request",
      ask(quota({ pods: "2", cpu: "1" }, { pods: "2", cpu: "750m" }), pod(asking({ cpu: "500m" }))),
      "exceeded quota: q, requested: cpu=500m,pods=1, used: cpu=750m,pods=2, limited: cpu=1,pods=2",
    ],
    [
      "requires amounts for each container",
      ask(
        quota({ "limits.memory": "1Gi", "requests.cpu": "1" }, { "limits.memory": "0", "requests.cpu": "0" }),
        pod({ containers: [{ name: "b" }, { name: "a", resources: { requests: { cpu: "1" } } }] }),
      ),
      "failed quota: q: must specify limits.memory for: a,b; requests.cpu for: b",
    ],
    [
      "that was not counted yet rejects the request",
      ask(quota({ pods: "2" }, {}), pod()),
      "status unknown for quota: q, resources: pods",
    ],
    ["for other kinds is ignored", ask(quota({ services: "1" }, { services: "1" }), pod()), "notApplicable"],
    [
      "accepts a pod with any pod-level amount",
      ask(
        quota({ cpu: "1", "limits.memory": "1" }, { cpu: "0", "limits.memory": "0" }),
        pod({ resources: { requests: { cpu: "1" } } }),
      ),
      { cpu: "1", "limits.memory": "0" },
    ],
    [
      "requires amounts of a pod that enters its scope",
      ask(quota({ cpu: "1" }, { cpu: "0" }, { scopes: ["Terminating"] }), pod({ activeDeadlineSeconds: 1 }), pod()),
      "failed quota: q: must specify cpu for: c",
    ],
    [
      "that was not counted yet lets a pod finish",
      ask(quota({ pods: "2" }, {}), pod({}, { status: { phase: "Failed" } }), pod()),
      "notApplicable",
    ],
    [
      "that is full allows opposite resizes",
      ask(quota({ cpu: "3" }, { cpu: "3" }), resizing(["2", "1"], ["1", "2"]), resizing(["1", "2"], ["1", "2"])),
      "notApplicable",
    ],
    [
      "is not charged for an infeasible resize",
      ask(quota({ cpu: "9" }, { cpu: "9" }), resizing(["9"], ["1"], "Infeasible"), resizing(["9"], ["1"])),
      { cpu: "1" },
    ],
    [
      "is charged for the resize after an infeasible one",
      ask(
        quota({ cpu: "2" }, { cpu: "1" }),
        resizing(["3"], ["1"], "Infeasible"),
        resizing(["9"], ["1"], "Infeasible"),
      ),
      expect.stringContaining("exceeded quota"),
    ],
    [
      "that is full still counts allocated storage, in whole bytes",
      ask(
        quota({ "requests.storage": "1" }, { "requests.storage": "1" }),
        claim(oneByte, { allocatedResources: { storage: "2500m" } }),
        claim(oneByte),
      ),
      { "requests.storage": "3" },
    ],

    [
      "without a status is ignored",
      ask({ metadata: { name: "q" }, spec: { hard: { pods: "0" } } }, pod()),
      "notApplicable",
    ],
    [
      "counts node ports that an update adds to a Service",
      ask(
        quota({ "services.nodeports": "1" }, { "services.nodeports": "0" }),
        service({ type: "NodePort", ports }),
        service({ type: "ClusterIP", ports }),
      ),
      "exceeded quota: q, requested: services.nodeports=2, used: services.nodeports=0, limited: services.nodeports=1",
    ],
    [
      "that is exceeded allows smaller requests",
      ask(
        quota({ "services.nodeports": "1", services: "1" }, { "services.nodeports": "4", services: "2" }),
        service({ type: "ClusterIP", ports }),
        service({ type: "NodePort", ports }),
      ),
      { services: "2", "services.nodeports": "2" },
    ],
    [
      "is not charged for an update that changes no amount",
      ask(quota({ services: "1" }, { services: "1" }), service({ ports }), service({})),
      "notApplicable",
    ],
  ])("%s", (_, answer, expected) => {
    expect(answer).toEqual(expected as never);
  });
});

test.each([
  ["In", claim({}, { modifyVolumeStatus: { targetVolumeAttributesClassName: "fast" } }), 1],
  ["NotIn", claim({ volumeAttributesClassName: "fast" }), 0],
  ["DoesNotExist", claim({ volumeAttributesClassName: "fast" }), 0],
  ["DoesNotExist", claim({}), 1],
] as const)("the VolumeAttributesClass scope operator %s uses only a PVC's classes", (operator, counted, count) => {
  const matchExpressions = [{ scopeName: "VolumeAttributesClass" as const, operator, values: ["fast"] }];
  expect(
    usageInQuota(
      { metadata: {}, spec: { hard: { persistentvolumeclaims: "1" }, scopeSelector: { matchExpressions } } },
      counted,
      nowMs,
    ).size,
  ).toBe(count);
});

test("devices count as their class's extended resource, unless their pod is already charged for them", () => {
  const owner = pod(asking({ "a.b/gpu": "2" }), { metadata: { name: "p", uid: "u" } }).object as Draft<Pod>;
  const counted = devices([{ deviceClassName: "gpu", count: 3 }]);
  const generated = {
    annotations: { "resource.kubernetes.io/extended-resource-claim": "true" },
    ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "p", uid: "u", controller: true }],
  };
  const claims = [{ name: "a" }, { name: "b", ...generated }, { name: "c", ...generated }].map(
    (metadata) => ({ ...counted.object, metadata }) as Draft<ResourceClaim>,
  );
  const lookup = {
    classes: () => [{ metadata: { name: "gpu" }, spec: { extendedResourceName: "a.b/gpu" } }],
    claims: () => claims,
    pod: () => owner,
  };
  const used = claims.map(
    (object) => formatAmounts(objectUsageOf({ ...counted, object, lookup }, nowMs))["requests.a.b/gpu"],
  );
  expect(used).toEqual(["3", "1", "3"]);
});
