import { describe, expect, test } from "bun:test";
import type { KubeObject } from "#api/index.ts";
import { describeObject } from "./describe.ts";
import { formatProbe, containerStateLines } from "./pod-spec.ts";
import { annotationLines, renderDescription, fieldNameToTitle } from "./text.ts";

const nowMs = Date.parse("2026-01-01T00:10:00Z");
const created = "2026-01-01T00:00:00Z";
const metadata = { name: "web", namespace: "default", creationTimestamp: created, uid: "1" };

function update(object: object, related: object = {}, events: readonly object[] = []): string {
  return describeObject(object as KubeObject, related, events as never, nowMs);
}

describe("layout", () => {
  test("values are aligned, lists use one line for each item, empty lists are <none>, missing values are not printed", () => {
    expect(
      renderDescription([
        ["Name", "web"],
        ["Long Name", ["a", "b"]],
        ["Empty", []],
        ["Absent", undefined],
        ["Block", { type: "fields", lines: [["Inner", "x"]] }],
        ["Text", { type: "text", text: "one\ntwo\n" }],
        ["Table", { type: "table", head: ["A"], rows: [] }],
      ]),
    ).toBe(
      [
        "Name:       web",
        "Long Name:  a",
        "            b",
        "Empty:      <none>",
        "Block:",
        "  Inner:  x",
        "Text:",
        "  one",
        "  two",
        "Table:      <none>",
        "",
      ].join("\n"),
    );
  });
  test("field names become title-case headings", () =>
    expect(["minReadySeconds", "type", "podIPs"].map(fieldNameToTitle)).toEqual([
      "Min Ready Seconds",
      "Type",
      "Pod IPs",
    ]));
  test("annotations are shortened to one line; machine-only ones are not printed", () => {
    expect(
      annotationLines({
        b: "x".repeat(300),
        a: "1\n  2",
        "kubectl.kubernetes.io/last-applied-configuration": "{}",
      }),
    ).toEqual(["a: 1 2", `b: ${"x".repeat(136)}…`]);
  });
});

test("describes a pod", () => {
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...metadata, labels: { app: "web" } },
    spec: {
      nodeName: "n1",
      serviceAccountName: "default",
      containers: [
        {
          name: "main",
          image: "example.com/web:1",
          ports: [{ containerPort: 80, name: "http" }],
          env: [
            { name: "A", value: "1" },
            { name: "B", valueFrom: { secretKeyRef: { name: "s", key: "k" } } },
          ],
          resources: { requests: { cpu: "0.01" } },
        },
      ],
    },
    status: {
      phase: "Running",
      podIPs: [{ ip: "10.42.0.2" }],
      hostIP: "10.0.0.1",
      qosClass: "Burstable",
      conditions: [{ type: "Ready", status: "True", lastTransitionTime: "2026-01-01T00:09:00Z" }],
      containerStatuses: [
        {
          name: "main",
          ready: true,
          restartCount: 1,
          state: { running: { startedAt: "2026-01-01T00:08:00Z" } },
          lastState: {
            terminated: { exitCode: 137, reason: "OOMKilled", startedAt: created, finishedAt: "2026-01-01T00:07:59Z" },
          },
        },
      ],
    },
  };
  const event = {
    metadata: {},
    type: "Warning",
    reason: "BackOff",
    count: 3,
    firstTimestamp: "2026-01-01T00:05:00Z",
    lastTimestamp: "2026-01-01T00:09:30Z",
    source: { component: "kubelet" },
    message: "Back-off restarting\n",
  };
  expect(update(pod, {}, [event])).toBe(`Name:               web
Namespace:          default
Labels:             app=web
Annotations:        <none>
CreationTimestamp:  2026-01-01T00:00:00Z (10m ago)
Status:             Running (1/1 ready, 1 restart)
Node:               n1 (10.0.0.1)
IP:                 10.42.0.2
Service Account:    default
QoS Class:          Burstable
Containers:
  main:
    Image:          example.com/web:1
    Port:           80/TCP (http)
    State:          Running since 2026-01-01T00:08:00Z (2m ago)
    Last State:     Terminated
                    Reason: OOMKilled
                    Exit Code: 137
                    finished 2026-01-01T00:07:59Z (2m1s ago), ran 479s
    Ready:          True
    Restart Count:  1
    Requests:       cpu: 10m
    Environment:    A: 1
                    B: <key k of secret s>
Volumes:            <none>
Conditions:
  TYPE    STATUS   SINCE   REASON   MESSAGE
  Ready   True     60s
Node-Selectors:     <none>
Tolerations:        <none>
Events:
  TYPE      REASON    AGE                FROM      MESSAGE
  Warning   BackOff   30s (x3 over 5m)   kubelet   Back-off restarting
`);
});

test("a Secret shows only the lengths of its values", () => {
  const text = update({
    apiVersion: "v1",
    kind: "Secret",
    metadata,
    type: "Opaque",
    data: { key: btoa("hidden"), one: btoa("x") },
  });
  expect(text).toMatch(/key: +6 bytes\n +one: +1 byte\n/);
  expect(text).not.toContain(btoa("hidden"));
});

test("a ConfigMap shows its values", () => {
  const text = update({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata,
    data: { short: "x", long: "a\nb\n" },
    binaryData: { b: btoa("xyz") },
  });
  expect(text).toContain("  short:  x\n  long:\n    a\n    b\n");
  expect(text).toMatch(/Binary Data:\n {2}b: +3 bytes/);
});

test("a node shows its resources and the requests of its pods", () => {
  const node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "n1", labels: { "node-role.kubernetes.io/control-plane": "" }, creationTimestamp: created },
    spec: { taints: [{ key: "k", value: "v", effect: "NoSchedule" }], unschedulable: true },
    status: { capacity: { cpu: "2", pods: "10" }, allocatable: { cpu: "2", pods: "10" } },
  };
  const pod = (name: string, phase: string) => ({
    metadata: { ...metadata, name },
    spec: { containers: [{ name: "c", resources: { requests: { cpu: "500m" }, limits: { cpu: "1" } } }] },
    status: { phase },
  });
  const text = update(node, { pods: [pod("a", "Running"), pod("done", "Succeeded")] });
  expect(text).toMatch(/Roles: +control-plane/);
  expect(text).toMatch(/Taints: +k=v:NoSchedule/);
  expect(text).toMatch(/Unschedulable: +true/);
  expect(text).toMatch(/Requests +Limits\n +cpu +500m \(25%\) +1 \(50%\)/);
  expect(text).not.toContain("done");
});

test("a Service and its Ingress show the endpoints", () => {
  const slice = {
    metadata: {},
    ports: [{ port: 8080, protocol: "TCP" }],
    endpoints: [
      {
        addresses: ["10.42.0.10"],
        conditions: { ready: false },
        targetRef: { kind: "Pod", name: "b" },
        nodeName: "n1",
      },
      { addresses: ["10.42.0.9"], conditions: { ready: true }, targetRef: { kind: "Pod", name: "a" } },
    ],
  };
  const service = {
    apiVersion: "v1",
    kind: "Service",
    metadata,
    spec: { type: "NodePort", clusterIP: "10.43.0.5", ports: [{ port: 80, targetPort: "http", nodePort: 30_080 }] },
  };
  const defaultBackend = { service: { name: "web", port: { number: 80 } } };
  const related = {
    services: [service],
    endpointSlices: [{ ...slice, metadata: { labels: { "kubernetes.io/service-name": "web" } } }],
  };
  expect(update({ kind: "Ingress", metadata, spec: { defaultBackend } }, related)).toContain("web:80 (10.42.0.9:8080)");
  expect(update(service, { endpointSlices: [slice] })).toMatch(/^Endpoints: +10\.42\.0\.9:8080$/m);
  expect(update(service, { endpointSlices: [slice] })).toMatch(
    /10\.42\.0\.9 +8080\/TCP +yes +pod\/a +<none>\n +10\.42\.0\.10 +8080\/TCP +no +pod\/b +n1\n/,
  );
});

test("other kinds are described by their fields", () => {
  const text = update({
    apiVersion: "x.dev/v1",
    kind: "Widget",
    metadata,
    spec: { sizeCm: 3, parts: [{ name: "a" }], tags: ["x", "y"] },
  });
  expect(text).toContain("Spec:\n  Size Cm:  3\n  Parts:\n    1:\n      Name:  a\n  Tags:     x\n            y\n");
});

test("label keys keep their spelling, and an empty selector is shown", () => {
  const spec = { podSelector: {}, selector: { matchLabels: { "job-name": "a" } } };
  expect(update({ kind: "Widget", metadata, spec })).toMatch(/Pod Selector: +\{\}[^]*Match Labels: +job-name=a/);
});

describe("container states", () => {
  test("shows a waiting container's reason", () => {
    expect(containerStateLines({ waiting: { reason: "ErrImagePull", message: "no such image\n" } }, nowMs)).toEqual([
      "Waiting",
      "Reason: ErrImagePull",
      "no such image",
    ]);
  });
  test("describes a container killed by a signal", () => {
    const terminated = { exitCode: 143, signal: 15, reason: "Error", startedAt: created, finishedAt: created };
    expect(containerStateLines({ terminated }, nowMs)).toContain("Exit Code: 143 (signal 15)");
  });
  test("describes an empty container state", () =>
    expect(containerStateLines({}, nowMs)).toEqual(["Waiting: not started yet"]));
});

test("probes are printed with their default values", () => {
  const ends = "delay=0s timeout=1s period=10s #success=1 #failure=3";
  expect(formatProbe({ httpGet: { path: "/x", port: "http" } })).toBe(`http-get http://:http/x ${ends}`);
  expect(formatProbe({ tcpSocket: { port: 80 } })).toBe(`tcp-socket :80 ${ends}`);
  expect(formatProbe({ exec: { command: ["a", "b"] } })).toBe(`exec [a b] ${ends}`);
  expect(formatProbe({ grpc: { port: 1 }, periodSeconds: 2 })).toBe(
    "grpc :1 delay=0s timeout=1s period=2s #success=1 #failure=3",
  );
});
