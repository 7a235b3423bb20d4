import { describe, expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { LimitRange, LimitRangeItem, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { applyLimitDefaults, pvcLimitViolations, podLimitViolations } from "./limit-ranges.ts";

const range = (...limits: LimitRangeItem[]): Draft<LimitRange> => ({ metadata: { name: "r" }, spec: { limits } });
const container = (name: string, requests?: object, limits?: object) => ({
  name,
  resources: { ...(requests ? { requests } : {}), ...(limits ? { limits } : {}) },
});
const pod = (...containers: object[]): Draft<Pod> => ({ metadata: { name: "p" }, spec: { containers } }) as Draft<Pod>;

test("missing requests and limits get the defaults, and an annotation lists them", () => {
  const subject = pod(container("a", { cpu: "50m" }), container("b", { cpu: "1", memory: "1Gi" }, { cpu: "2" }));
  subject.spec!.initContainers = [{ name: "i" }];
  const item = { type: "Container", default: { cpu: "500m" }, defaultRequest: { cpu: "100m", memory: "64Mi" } };
  applyLimitDefaults(subject, range({ type: "Pod", default: { cpu: "9" } }, item));
  expect(subject.spec!.containers.map(({ resources }) => resources)).toEqual([
    { requests: { cpu: "50m", memory: "64Mi" }, limits: { cpu: "500m" } },
    { requests: { cpu: "1", memory: "1Gi" }, limits: { cpu: "2" } },
  ]);
  expect(subject.spec!.initContainers[0]!.resources).toEqual({
    requests: { cpu: "100m", memory: "64Mi" },
    limits: { cpu: "500m" },
  });
  expect(subject.metadata.annotations).toEqual({
    "kubernetes.io/limit-ranger":
      "LimitRanger plugin set: memory request for container a; cpu limit for container a; cpu, memory request for init container i; cpu limit for init container i",
  });
});

test("a pod with all requests and limits is not mutated", () => {
  const subject = pod(container("a", { cpu: "50m" }));
  applyLimitDefaults(subject, range({ type: "Container", defaultRequest: { cpu: "1" } }));
  expect(subject).toEqual(pod(container("a", { cpu: "50m" })));
});

describe("LimitRange violations", () => {
  const both = pod(container("a", { cpu: "100m" }, { cpu: "1" }), container("b", { cpu: "400m" }, { cpu: "500m" }));

  test.each<[LimitRangeItem, Draft<Pod>, string[]]>([
    [
      { type: "Container", min: { cpu: "200m" } },
      both,
      ["minimum cpu usage per Container is 200m, but request is 100m"],
    ],
    [
      { type: "Container", min: { memory: "1Gi" } },
      pod(container("a")),
      ["minimum memory usage per Container is 1Gi.  No request is specified"],
    ],
    [{ type: "Container", max: { cpu: "600m" } }, both, ["maximum cpu usage per Container is 600m, but limit is 1"]],
    [
      { type: "Container", max: { memory: "1Gi" } },
      pod(container("a", { memory: "2Gi" })),
      ["maximum memory usage per Container is 1Gi.  No limit is specified"],
    ],
    [
      { type: "Container", maxLimitRequestRatio: { cpu: "4" } },
      both,
      ["cpu max limit to request ratio per Container is 4, but provided ratio is 10.000000"],
    ],
    [{ type: "Pod", min: { cpu: "600m" } }, both, ["minimum cpu usage per Pod is 600m, but request is 500m"]],
    [{ type: "Pod", max: { cpu: "1" } }, both, ["maximum cpu usage per Pod is 1, but limit is 1500m"]],
    [{ type: "Pod", maxLimitRequestRatio: { cpu: "3" } }, both, []],
    [{ type: "PersistentVolumeClaim", max: { cpu: "1m" } }, both, []],
    [
      { type: "Container", min: { cpu: "300m" }, max: { cpu: "400m" } },
      both,
      [
        "minimum cpu usage per Container is 300m, but request is 100m",
        "maximum cpu usage per Container is 400m, but limit is 1",
        "maximum cpu usage per Container is 400m, but limit is 500m",
      ],
    ],
  ])("are reported for a pod under the limit %p", (item, subject, expected) => {
    expect(podLimitViolations(subject, range(item))).toEqual(expected);
  });

  test("are reported for a PVC", () => {
    const claim = (storage: string): Draft<PersistentVolumeClaim> =>
      ({ metadata: { name: "v" }, spec: { resources: { requests: { storage } } } }) as Draft<PersistentVolumeClaim>;
    const limits = range({ type: "PersistentVolumeClaim", min: { storage: "2Gi" }, max: { storage: "4Gi" } });
    expect(pvcLimitViolations(claim("3Gi"), limits)).toEqual([]);
    expect(pvcLimitViolations(claim("1Gi"), limits)).toEqual([
      "minimum storage usage per PersistentVolumeClaim is 2Gi, but request is 1Gi",
    ]);
    expect(pvcLimitViolations(claim("5Gi"), limits)).toEqual([
      "maximum storage usage per PersistentVolumeClaim is 4Gi, but request is 5Gi",
    ]);
  });
});
