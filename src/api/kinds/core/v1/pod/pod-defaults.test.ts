import { describe, expect, test } from "bun:test";
import { KindTester, nowMs } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { pods } from "../pod.ts";
import { defaultPullPolicy } from "./defaults.ts";
import { qosClass } from "./resources.ts";

const check = new KindTester(pods, {
  metadata: { name: "web", namespace: "default" },
  spec: { containers: [{ name: "a", image: "nginx" }] },
});
const created = (change: (pod: UntypedJson) => void = () => {}): UntypedJson => check.created(change);

test("a minimal pod gets the same defaults as upstream", () => {
  expect(created()).toEqual({
    metadata: { name: "web", namespace: "default", uid: "uid-1", resourceVersion: "1" },
    spec: {
      containers: [
        {
          name: "a",
          image: "nginx",
          imagePullPolicy: "Always",
          resources: {},
          terminationMessagePath: "/dev/termination-log",
          terminationMessagePolicy: "File",
        },
      ],
      dnsPolicy: "ClusterFirst",
      enableServiceLinks: true,
      restartPolicy: "Always",
      schedulerName: "default-scheduler",
      securityContext: {},
      terminationGracePeriodSeconds: 30,
    },
    status: { phase: "Pending", qosClass: "BestEffort" },
  });
  expect(check.create()).toEqual([]);
});

test.each([
  ["nginx", "Always"],
  ["nginx:latest", "Always"],
  ["nginx:1.27", "IfNotPresent"],
  ["registry.example.com:5000/team/app", "Always"],
  ["registry.example.com:5000/team/app:v1", "IfNotPresent"],
  ["app@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", "IfNotPresent"],
  ["app:latest@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", "Always"],
  ["", "IfNotPresent"],
])("the pull policy of image %p is %s", (image, policy) => {
  expect(defaultPullPolicy(image)).toBe(policy as ReturnType<typeof defaultPullPolicy>);
});

test("defaulting keeps explicit zero values", () => {
  const pod = created((each) => {
    each.spec.terminationGracePeriodSeconds = 0;
    each.spec.enableServiceLinks = false;
    each.spec.volumes = [{ name: "v", secret: { secretName: "s", defaultMode: 0 } }];
    each.spec.containers[0].livenessProbe = { tcpSocket: { port: 1 }, failureThreshold: 0 };
  });
  expect(pod.spec).toMatchObject({
    terminationGracePeriodSeconds: 0,
    enableServiceLinks: false,
    volumes: [{ secret: { defaultMode: 0 } }],
    containers: [{ livenessProbe: { failureThreshold: 3, periodSeconds: 10, successThreshold: 1, timeoutSeconds: 1 } }],
  });
});

test("quantities are canonicalized, and requests default to limits", () => {
  const pod = created((each) => {
    each.spec.containers[0].resources = {
      limits: { cpu: "0.5", memory: "1024Mi", "example.com/gpu": 2 },
      requests: { cpu: "100.5m" },
    };
    each.spec.initContainers = [{ name: "i", image: "x:1", resources: { limits: { cpu: 1 } } }];
  });
  expect(pod.spec.containers[0].resources).toEqual({
    limits: { cpu: "500m", memory: "1Gi", "example.com/gpu": "2" },
    requests: { cpu: "101m", memory: "1Gi", "example.com/gpu": "2" },
  });
  expect(pod.spec.initContainers[0].resources).toEqual({ limits: { cpu: "1" }, requests: { cpu: "1" } });
});

test("volumes get default modes and types", () => {
  const pod = created((each) => {
    each.spec.volumes = [
      { name: "nothing" },
      { name: "config", configMap: { name: "c" } },
      { name: "host", hostPath: { path: "/x" } },
      {
        name: "all",
        projected: {
          sources: [
            { serviceAccountToken: { path: "token" } },
            {
              downwardAPI: {
                items: [
                  { path: "cpu", resourceFieldRef: { containerName: "a", resource: "limits.cpu" } },
                  { path: "l", fieldRef: { fieldPath: "metadata.labels" } },
                ],
              },
            },
          ],
        },
      },
      { name: "tmp", emptyDir: { sizeLimit: "1024Ki" } },
    ];
  });
  expect(pod.spec.volumes).toEqual([
    { name: "nothing", emptyDir: {} },
    { name: "config", configMap: { name: "c", defaultMode: 420 } },
    { name: "host", hostPath: { path: "/x", type: "" } },
    {
      name: "all",
      projected: {
        defaultMode: 420,
        sources: [
          { serviceAccountToken: { path: "token", expirationSeconds: 3600 } },
          {
            downwardAPI: {
              items: [
                { path: "cpu", resourceFieldRef: { containerName: "a", resource: "limits.cpu", divisor: "0" } },
                { path: "l", fieldRef: { apiVersion: "v1", fieldPath: "metadata.labels" } },
              ],
            },
          },
        ],
      },
    },
    { name: "tmp", emptyDir: { sizeLimit: "1Mi" } },
  ]);
});

test("hostNetwork defaults hostPort, and serviceAccount mirrors serviceAccountName", () => {
  const pod = created((each) => {
    each.spec.hostNetwork = true;
    each.spec.containers[0].ports = [{ containerPort: 80 }];
    each.spec.serviceAccount = "robot";
  });
  expect(pod.spec.containers[0].ports).toEqual([{ containerPort: 80, hostPort: 80, protocol: "TCP" }]);
  expect(pod.spec).toMatchObject({ serviceAccountName: "robot", serviceAccount: "robot" });
});

test("pod-level requests default to the containers' requests, then to the pod's limits", () => {
  const pod = created((each) => {
    each.spec.resources = { limits: { cpu: "2", memory: "1Gi" } };
    each.spec.containers = [
      { name: "a", image: "x:1", resources: { requests: { cpu: "300m" } } },
      { name: "b", image: "x:1", resources: { requests: { cpu: "200m" } } },
    ];
    each.spec.initContainers = [{ name: "i", image: "x:1", resources: { requests: { cpu: "400m" } } }];
  });
  expect(pod.spec.resources.requests).toEqual({ cpu: "500m", memory: "1Gi" });
});

describe("QoS class", () => {
  const of = (...resources: object[]): string =>
    qosClass({ containers: resources.map((each, index) => ({ name: `c${index}`, resources: each })) } as never);
  const full = { requests: { cpu: "1", memory: "1Gi" }, limits: { cpu: "1", memory: "1Gi" } };
  test.each([
    ["BestEffort", [{}]],
    ["BestEffort", [{ requests: { "example.com/gpu": "1" } }]],
    ["BestEffort", [{ requests: { cpu: "0" } }]],
    ["Guaranteed", [full]],
    ["Guaranteed", [full, full]],
    ["Burstable", [full, {}]],
    ["Burstable", [{ requests: { cpu: "1" } }]],
    ["Burstable", [{ ...full, requests: { cpu: "500m", memory: "1Gi" } }]],
    ["Burstable", [{ limits: { cpu: "1" }, requests: { cpu: "1" } }]],
  ])("is %s for the matching requests and limits", (expected, resources) => expect(of(...resources)).toBe(expected));
});

test("a new pod with scheduling gates gets the SchedulingGated condition", () => {
  const pod = created((each) => (each.spec.schedulingGates = [{ name: "example.com/wait" }]));
  expect(pod.status.conditions).toEqual([
    {
      type: "PodScheduled",
      status: "False",
      reason: "SchedulingGated",
      message: "Scheduling is blocked due to non-empty scheduling gates",
      lastTransitionTime: new Date(nowMs).toISOString().replace(".000", ""),
    },
  ]);
});

test("creation ignores the status", () => {
  expect(created((each) => (each.status = { phase: "Running" })).status.phase).toBe("Pending");
});

test.each([
  ["unscheduled", {}, undefined, 0],
  ["unscheduled, 60 asked", {}, 60, 0],
  ["running", { spec: { nodeName: "n", terminationGracePeriodSeconds: 30 } }, undefined, 30],
  ["running, 5 asked", { spec: { nodeName: "n", terminationGracePeriodSeconds: 30 } }, 5, 5],
  ["running, forced", { spec: { nodeName: "n", terminationGracePeriodSeconds: 30 } }, 0, 0],
  ["running, negative", { spec: { nodeName: "n", terminationGracePeriodSeconds: -5 } }, undefined, 1],
  [
    "finished",
    { spec: { nodeName: "n", terminationGracePeriodSeconds: 30 }, status: { phase: "Succeeded" } },
    undefined,
    0,
  ],
])("computes the deletion grace period of a pod that is %s", (_, pod, requested, seconds) => {
  expect(pods.deletionGraceSeconds?.({ metadata: {}, ...pod }, requested)).toBe(seconds);
});
